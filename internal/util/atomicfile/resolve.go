package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/internal/kernel/plainfile"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// maxLinks is the maximum number of symbolic links followed in a path, as in the kernel (MAXSYMLINKS in
// include/linux/namei.h).
const maxLinks = 40

// Resolve returns the absolute path of a file, which need not exist yet. It resolves symbolic links in the directory
// part of the path, such as /var/run. It returns Invalid if such a link is owned by neither root nor the calling user.
func Resolve(path string) (string, error) {
	op := fmt.Sprintf("resolve the directory of %q", path)
	absolute, err := filepath.Abs(path)
	if err != nil {
		return "", Wrap(op, err)
	}
	if plainfile.Straight(filepath.Dir(absolute)) {
		return absolute, nil
	}
	real, err := resolve(absolute)
	if err != nil {
		return "", Wrap(op, err)
	}
	// Check that the resolved path leads to the same directory as the original path. They can differ if the path has a
	// magic link such as /proc/PID/root, whose real target is not the path that readlink returns.
	given, err := os.Stat(filepath.Dir(absolute))
	if errors.Is(err, fs.ErrNotExist) {
		return real, nil
	}
	if err != nil {
		return "", Wrap(op, err)
	}
	if found, err := os.Stat(filepath.Dir(real)); err != nil || !os.SameFile(given, found) {
		return "", Wrap(op, fmt.Errorf("%w: it resolves outside this process's file system; use a directory on the host", syscall.EINVAL))
	}
	return real, nil
}

// ResolveLinked returns the absolute path with all symbolic links resolved. Unlike [Resolve], it also resolves the last
// element.
func ResolveLinked(path string) (string, error) {
	below, err := Resolve(filepath.Join(path, "file")) // append a dummy name, because Resolve does not resolve the last element
	if err != nil {
		return "", err
	}
	return filepath.Dir(below), nil
}

func resolve(path string) (string, error) {
	root := filepath.VolumeName(path) + string(filepath.Separator)
	at, ahead := root, names(path)
	for links := 0; len(ahead) > 1; {
		next := filepath.Join(at, ahead[0]) // Join also resolves ".."
		ahead = ahead[1:]
		info, err := os.Lstat(next)
		if errors.Is(err, fs.ErrNotExist) {
			return filepath.Join(append([]string{next}, ahead...)...), nil
		}
		if err != nil {
			return "", err
		}
		if info.Mode()&fs.ModeSymlink == 0 {
			at = next
			continue
		}
		if uid, _, known := fileowner.Of(info); known && uid != 0 && uid != os.Geteuid() {
			return "", fmt.Errorf("%q belongs to user %d: %w", next, uid, plainfile.ErrLink)
		}
		if links++; links > maxLinks {
			return "", &os.PathError{Op: "resolve", Path: path, Err: syscall.ELOOP}
		}
		target, err := os.Readlink(next)
		if err != nil {
			return "", err
		}
		if filepath.IsAbs(target) {
			at = root
		}
		ahead = slices.Concat(names(target), ahead)
	}
	return filepath.Join(append([]string{at}, ahead...)...), nil
}

func names(path string) []string {
	return strings.FieldsFunc(path[len(filepath.VolumeName(path)):], func(r rune) bool { return r < 0x80 && os.IsPathSeparator(uint8(r)) })
}
