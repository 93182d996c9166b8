package plainfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Open opens a regular file for reading; symbolic links are followed.
func Open(path string) (*os.File, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return reopen(fd, path, os.O_RDONLY)
}

// Folder is an open directory.
type Folder struct{ fd int }

// Close closes the descriptor.
func (f Folder) Close() error { return unix.Close(f.fd) }

// Open opens a regular file in the directory. The flag parameter is os.O_RDONLY or os.O_RDWR. With os.O_RDWR, the file
// must have no other hard link.
func (f Folder) Open(name string, flag int) (*os.File, error) {
	fd, err := unix.Openat(f.fd, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return reopen(fd, name, flag)
}

// Create creates a file with mode 0600. It returns EEXIST if the name is taken.
func (f Folder) Create(name string) (*os.File, error) {
	fd, err := unix.Openat(f.fd, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, newFileMode)
	if err != nil {
		return nil, &os.PathError{Op: "create", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// Rename renames a file within the directory, replacing any file of the new name.
func (f Folder) Rename(from, to string) error {
	if err := unix.Renameat(f.fd, from, f.fd, to); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return nil
}

// Remove removes a file.
func (f Folder) Remove(name string) error {
	if err := unix.Unlinkat(f.fd, name, 0); err != nil {
		return &os.PathError{Op: "remove", Path: name, Err: err}
	}
	return nil
}

// reopen opens the file behind an O_PATH descriptor if it is a regular file, and closes the descriptor.
func reopen(fd int, path string, flag int) (*os.File, error) {
	defer unix.Close(fd) //nolint:errcheck // nothing is written
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return nil, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	switch kind := stat.Mode & unix.S_IFMT; {
	case kind == unix.S_IFLNK:
		return nil, &os.PathError{Op: "open", Path: path, Err: ErrLink}
	case kind != unix.S_IFREG:
		return nil, &os.PathError{Op: "open", Path: path, Err: ErrNotRegular}
	case flag != os.O_RDONLY && stat.Nlink > 1:
		return nil, &os.PathError{Op: "open", Path: path, Err: ErrNames}
	}
	// O_NONBLOCK makes the open fail instead of blocking if another process holds a lease on the file. It has no effect
	// on reads and writes of a regular file.
	file, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", fd), flag|unix.O_NONBLOCK, 0)
	switch {
	case errors.Is(err, unix.EAGAIN):
		return nil, &os.PathError{Op: "open", Path: path, Err: ErrLeased}
	case err != nil:
		return nil, &os.PathError{Op: "open", Path: path, Err: errors.Unwrap(err)}
	}
	return file, nil
}

// OpenFolder opens the directory at an absolute path that contains no symbolic link. If the "missing" parameter is
// true, it creates the directories that do not exist yet.
func OpenFolder(path string, missing bool) (Folder, error) {
	if fd, err := openStraight(path); err == nil {
		return Folder{fd}, nil
	}
	path = filepath.Join("/", path)
	if path == "/" { // reached only on a kernel without openat2
		fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return Folder{}, &os.PathError{Op: "open", Path: path, Err: err}
		}
		return Folder{fd}, nil
	}
	above, err := OpenFolder(filepath.Dir(path), missing)
	if err != nil {
		return Folder{}, err
	}
	defer above.Close() //nolint:errcheck // a folder
	fd, err := enter(above.fd, filepath.Base(path), missing)
	if err != nil {
		return Folder{}, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return Folder{fd}, nil
}

// openStraight opens a directory with one openat2 call, refusing symbolic links. Kernels before 5.6 return ENOSYS.
func openStraight(path string) (int, error) {
	return unix.Openat2(unix.AT_FDCWD, "/"+path, &unix.OpenHow{
		Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS,
	})
}

// Straight reports whether a directory's absolute path is free of symbolic links. Components that do not exist yet are
// ignored. It returns false if the path cannot be checked.
func Straight(path string) bool {
	fd, err := openStraight(path)
	if err == nil {
		_ = unix.Close(fd) // nothing was written
	}
	return err == nil || errors.Is(err, unix.ENOENT)
}

// enter opens a subdirectory without following a symbolic link. If the "missing" parameter is true, it creates the
// subdirectory if needed.
func enter(folder int, name string, missing bool) (int, error) {
	const flags = unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC
	fd, err := unix.Openat(folder, name, flags, 0)
	if missing && errors.Is(err, unix.ENOENT) {
		if err := unix.Mkdirat(folder, name, folderMode); err != nil && !errors.Is(err, unix.EEXIST) {
			return -1, err
		}
		fd, err = unix.Openat(folder, name, flags, 0)
	}
	if err != nil {
		return -1, err
	}
	var stat unix.Stat_t
	err = unix.Fstat(fd, &stat)
	switch {
	case err != nil:
	case stat.Mode&unix.S_IFMT == unix.S_IFLNK:
		err = ErrLink
	case stat.Mode&unix.S_IFMT != unix.S_IFDIR:
		err = unix.ENOTDIR
	}
	if err != nil {
		return -1, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}
