//go:build !linux

package plainfile

import (
	"io/fs"
	"os"
)

// Systems other than Linux have no containers that could change a path between checking and opening it.

// Open opens a regular file for reading; symbolic links are followed.
func Open(path string) (*os.File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, &os.PathError{Op: "open", Path: path, Err: ErrNotRegular}
	}
	return os.Open(path)
}

// Folder is an open directory.
type Folder struct{ *os.Root }

// Open opens a regular file in the directory.
func (f Folder) Open(name string, flag int) (*os.File, error) {
	info, err := f.Lstat(name)
	if err != nil {
		return nil, err
	}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		return nil, &os.PathError{Op: "open", Path: name, Err: ErrLink}
	case !info.Mode().IsRegular():
		return nil, &os.PathError{Op: "open", Path: name, Err: ErrNotRegular}
	}
	return f.OpenFile(name, flag, 0)
}

// Create creates a file with mode 0600.
func (f Folder) Create(name string) (*os.File, error) {
	return f.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, newFileMode)
}

// OpenFolder opens the directory at an absolute path. If the "missing" parameter is true, it creates the directories
// that do not exist yet.
func OpenFolder(path string, missing bool) (Folder, error) {
	if missing {
		if err := os.MkdirAll(path, folderMode); err != nil {
			return Folder{}, err
		}
	}
	root, err := os.OpenRoot(path)
	return Folder{root}, err
}

// Straight reports whether a path is known to be free of symbolic links. It always returns false on systems other than
// Linux.
func Straight(string) bool { return false }
