package plugin

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// A plugin decides what containers are connected to. Its socket or spec file is therefore trusted only if no user
// except root and our own can replace it. A user could replace the file by writing to it, by writing to a directory in
// its path, or through a symbolic link.

// maxLinks is the maximum number of symbolic links followed in a path.
const maxLinks = 16

func untrusted(path, format string, values ...any) error {
	return cnm.E("", cnm.Forbidden, fmt.Errorf("file %q: %s", path, fmt.Sprintf(format, values...)))
}

// trusted checks that only trusted users can replace the file at path. It also checks the file's type against the want
// parameter, which is fs.ModeSocket, or 0 for a regular file. It returns the path with symbolic links resolved. The
// caller must open that path, to be sure of using the file that was checked. The error is NotFound if the file does not
// exist.
func trusted(path string, want fs.FileMode) (string, fs.FileInfo, error) {
	if !filepath.IsAbs(path) {
		return "", nil, cnm.E("", cnm.Invalid, fmt.Errorf("file %q: is not an absolute path", path))
	}
	w := walk{given: path, at: rootOf(path), ahead: split(path)}
	for len(w.ahead) > 1 {
		if err := w.step(); err != nil {
			return "", nil, err
		}
	}
	return w.finish(want)
}

// walk resolves a path one directory at a time.
type walk struct {
	given string
	at    string   // the directory reached, without links
	ahead []string // the remaining path elements, ending with the file
	links int
}

// rootOf returns the root directory of an absolute path, with its drive on Windows.
func rootOf(path string) string { return filepath.VolumeName(path) + string(filepath.Separator) }

func split(path string) []string {
	path = path[len(filepath.VolumeName(path)):]
	return slices.DeleteFunc(strings.Split(filepath.ToSlash(path), "/"), func(name string) bool { return name == "" || name == "." })
}

// step enters the next directory, or follows a symbolic link to one.
func (w *walk) step() error {
	name := w.ahead[0]
	w.ahead = w.ahead[1:]
	if name == ".." {
		w.at = filepath.Dir(w.at)
		return nil
	}
	if err := w.checkFolder(false); err != nil {
		return err
	}
	path := filepath.Join(w.at, name)
	info, err := lstat(path)
	if err != nil {
		return err
	}
	if info.Mode()&fs.ModeSymlink == 0 {
		w.at = path
		return nil
	}
	if err := checkOwner(path, info); err != nil {
		return err
	}
	target, err := os.Readlink(path)
	if err != nil {
		return cnm.E("", cnm.Internal, err)
	}
	if w.links++; w.links > maxLinks {
		return untrusted(w.given, "leads through more than %d symbolic links", maxLinks)
	}
	if filepath.IsAbs(target) {
		w.at = rootOf(target)
	}
	w.ahead = slices.Concat(split(target), w.ahead)
	return nil
}

// checkFolder checks the permissions of the directory that the walk has reached. The "last" parameter is true if that
// directory holds the plugin's file. A sticky directory such as /tmp is accepted earlier in the path, because other
// users cannot delete our files there. The plugin's file must not be directly in such a directory, because any user
// could create a file of that name first.
func (w *walk) checkFolder(last bool) error {
	info, err := lstat(w.at)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return cnm.E("", cnm.NotFound, fmt.Errorf("file %q: %q is not a directory", w.given, w.at))
	}
	if !last && info.Mode()&fs.ModeSticky != 0 {
		return checkOwner(w.at, info)
	}
	return checkWriters(w.at, info, true)
}

func (w *walk) finish(want fs.FileMode) (string, fs.FileInfo, error) {
	if len(w.ahead) != 1 || w.ahead[0] == ".." {
		return "", nil, cnm.E("", cnm.Invalid, fmt.Errorf("file %q: is a directory", w.given))
	}
	if err := w.checkFolder(true); err != nil {
		return "", nil, err
	}
	path := filepath.Join(w.at, w.ahead[0])
	info, err := lstat(path)
	if err != nil {
		return "", nil, err
	}
	switch {
	case info.Mode()&fs.ModeSymlink != 0:
		return "", nil, untrusted(w.given, "is a symbolic link; put the file itself there")
	case info.Mode().Type() != want && want == fs.ModeSocket:
		return "", nil, cnm.E("", cnm.Invalid, fmt.Errorf("file %q: is not a socket", w.given))
	case info.Mode().Type() != want:
		return "", nil, cnm.E("", cnm.Invalid, fmt.Errorf("file %q: is not a regular file", w.given))
	}
	// A socket may be group-writable, as many are. Write access lets a user connect to the socket, but not replace it.
	return path, info, checkWriters(path, info, want != fs.ModeSocket)
}

func lstat(path string) (fs.FileInfo, error) {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, cnm.E("", cnm.NotFound, err)
	case err != nil:
		return nil, cnm.E("", cnm.Internal, err)
	}
	return info, nil
}
