// Package atomicfile reads and writes the small text files that containers read.
//
// The usual temporary file and rename works only for a file that no container has yet. A container's hosts and
// resolv.conf are bind-mounted into it, and a mount refers to an inode, not a name: after a rename the container would
// keep reading the old file. So there are two cases:
//
//   - A new file is created under another name and renamed. Readers see no file or the whole file.
//   - An existing file is rewritten in place, and keeps its inode, mode, owner and security label. The new content goes
//     out in one write, padded with blank lines to cover a longer old content, and the padding is then truncated. So
//     the file is never empty, and a crash between the two steps leaves only trailing blank lines. A concurrent reader
//     may still see the start of the new content and the end of the old, as the kernel promises no more.
//
// Nothing is synced to disk. These files are re-created from the records after a restart, and a sync would cost more
// than the rest of attaching a container.
//
// A container may control such a file's directory, and put symbolic links there that lead root to host files. So the
// file itself is never reached through a link, and only [Resolve], and with it [Write], follows links among its
// directories. Callers that store a path resolve it only once, when the user supplies it.
package atomicfile

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/plainfile"
)

// ErrTooLarge is wrapped by the error for a file that exceeds the size limit.
var ErrTooLarge = errors.New("is too large")

// Write replaces a file's contents. The file's format must ignore blank lines, because Write may briefly pad the
// contents with newlines. A new file gets exactly the given mode, regardless of the umask; an existing file keeps its
// mode. Missing directories are created with mode 0755.
//
// The error is Forbidden for missing permission or a read-only file system, Exhausted for lack of space, Invalid if the
// path cannot be a file, Unavailable while a process has a lease on the file, and otherwise Internal.
func Write(path string, content []byte, mode fs.FileMode) error {
	real, err := Resolve(path)
	if err != nil {
		return err
	}
	return WriteResolved(real, content, mode)
}

// WriteResolved replaces a file's contents as [Write] does, for a path that [Resolve] returned. It returns Invalid if
// the path contains a symbolic link.
func WriteResolved(path string, content []byte, mode fs.FileMode) error {
	op := fmt.Sprintf("write file %q", path)
	folder, file, err := open(path, os.O_RDWR)
	if err != nil {
		return Wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if file == nil {
		return Wrap(op, create(folder, filepath.Base(path), content, mode))
	}
	info, err := file.Stat()
	if err != nil {
		return Wrap(op, errors.Join(err, file.Close()))
	}
	return Wrap(op, errors.Join(overwrite(file, content, info.Size()), file.Close()))
}

// Edit rewrites a file with the contents that the edit callback returns. The callback gets the old contents, or nil if
// the file is missing. Nothing is written if the contents stay the same, and an error from the callback is returned
// unchanged. A file longer than limit bytes is left alone, with an Invalid error that wraps [ErrTooLarge]. The path
// must come from [Resolve]. In other respects Edit behaves like [Write].
func Edit(path string, limit int, mode fs.FileMode, edit func(content []byte) ([]byte, error)) error {
	op := fmt.Sprintf("edit file %q", path)
	folder, file, err := open(path, os.O_RDWR)
	refusal := err
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		folder, file, err = open(path, os.O_RDONLY) // the edit can still succeed on a read-only file, if it changes nothing
	}
	if err != nil {
		return Wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if file == nil {
		content, err := edit(nil)
		if err != nil {
			return err
		}
		return Wrap(op, create(folder, filepath.Base(path), content, mode))
	}
	old, err := readAll(file, limit)
	if err != nil {
		return Wrap(op, errors.Join(err, file.Close()))
	}
	content, err := edit(old)
	if err != nil || bytes.Equal(content, old) {
		return errors.Join(err, file.Close())
	}
	if refusal != nil {
		return Wrap(op, errors.Join(refusal, file.Close()))
	}
	return Wrap(op, errors.Join(overwrite(file, content, int64(len(old))), file.Close()))
}

// Read returns the contents of a file. The limit is the maximum file size in bytes. The path must come from Resolve.
// Read returns NotFound for a missing file, and otherwise the same errors as Edit.
func Read(path string, limit int) ([]byte, error) {
	op := fmt.Sprintf("read file %q", path)
	folder, err := plainfile.OpenFolder(filepath.Dir(path), false)
	if err != nil {
		return nil, Wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	file, err := folder.Open(filepath.Base(path), os.O_RDONLY)
	if err != nil {
		return nil, Wrap(op, err)
	}
	defer file.Close() //nolint:errcheck // read only
	content, err := readAll(file, limit)
	return content, Wrap(op, err)
}

// ReadLinked returns the contents of a file of at most limit bytes. Unlike [Read], it follows all symbolic links in the
// path, including the last element.
func ReadLinked(path string, limit int) ([]byte, error) {
	op := fmt.Sprintf("read file %q", path)
	file, err := plainfile.Open(path)
	if err != nil {
		return nil, Wrap(op, err)
	}
	defer file.Close() //nolint:errcheck // read only
	content, err := readAll(file, limit)
	return content, Wrap(op, err)
}

// Wrap gives an error of the file system the kind that [Write] describes. It returns nil for nil.
func Wrap(op string, err error) error {
	if err == nil {
		return nil
	}
	return cnm.E(op, kindOf(err), err)
}

func kindOf(err error) cnm.Kind {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cnm.NotFound
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return cnm.Forbidden
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return cnm.Exhausted
	case errors.Is(err, syscall.EAGAIN):
		return cnm.Unavailable
	case errors.Is(err, ErrTooLarge), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.EISDIR),
		errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.ELOOP), errors.Is(err, syscall.EINVAL):
		return cnm.Invalid
	default:
		return cnm.Internal
	}
}

// open opens a file and its parent directory. It creates the directory if needed, but not the file. The returned
// *os.File is nil if the file does not exist.
func open(path string, flag int) (plainfile.Folder, *os.File, error) {
	folder, err := plainfile.OpenFolder(filepath.Dir(path), true)
	if err != nil {
		return folder, nil, err
	}
	file, err := folder.Open(filepath.Base(path), flag)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return folder, nil, errors.Join(err, folder.Close())
	}
	return folder, file, nil
}

func readAll(file *os.File, limit int) ([]byte, error) {
	tooLarge := fmt.Errorf("%w: it has more than %d bytes; make it smaller", ErrTooLarge, limit)
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() > int64(limit) {
		return nil, tooLarge
	}
	content := bytes.NewBuffer(make([]byte, 0, info.Size()+bytes.MinRead))
	if _, err := content.ReadFrom(io.LimitReader(file, int64(limit)+1)); err != nil {
		return nil, err
	}
	if content.Len() > limit { // the file has grown since Stat
		return nil, tooLarge
	}
	return content.Bytes(), nil
}

// maxCovered is the maximum number of bytes of a file's old contents that a rewrite overwrites with newlines before
// truncating the file. A limit is needed because a container can turn its file into a sparse file of any length.
const maxCovered = 1 << 20

func overwrite(file *os.File, content []byte, size int64) error {
	if _, err := file.WriteAt(cover(content, min(size, maxCovered)), 0); err != nil {
		return err
	}
	return file.Truncate(int64(len(content)))
}

// cover pads content with newlines to the given size, so that it overwrites all of the old contents.
func cover(content []byte, size int64) []byte {
	rest := size - int64(len(content))
	if rest <= 0 {
		return content
	}
	return bytes.Join([][]byte{content, bytes.Repeat([]byte("\n"), int(rest))}, nil)
}

// create writes a new file under an unguessable name, and renames it into place.
func create(folder plainfile.Folder, name string, content []byte, mode fs.FileMode) (err error) {
	unfinished := "." + name + "-" + rand.Text()
	file, err := folder.Create(unfinished)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, folder.Remove(unfinished))
		}
	}()
	_, writeErr := file.Write(content)
	if err := errors.Join(writeErr, file.Chmod(mode), file.Close()); err != nil {
		return err
	}
	return folder.Rename(unfinished, name)
}
