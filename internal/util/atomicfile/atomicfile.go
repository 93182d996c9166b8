// Package atomicfile reads and writes the small text files that containers read.
//
// The usual recipe, a temporary file and a rename, is right only for a file that
// no container has yet. The hosts file and the resolv.conf of a container are bind-mounted
// into it, and a mount holds an inode, not a name: after a rename the container
// would read the old file for the rest of its life. So there are two ways:
//
//   - A file that does not exist is made under another name and renamed. Readers
//     find no file or the whole file.
//   - A file that exists is rewritten in place and keeps its inode, mode, owner
//     and security label. The content is complete in memory before one write
//     starts; blank lines cover what is left of a longer old content, and are
//     then cut off. So the file is never empty on the way, and a crash between
//     the two steps leaves the new content with blank lines behind it. A reader
//     that comes during the write may meet the beginning of the new content and
//     the end of the old, as the kernel promises no more.
//
// Nothing is synced to the disk. These files are made again from records after a
// restart, and a sync would cost more than the rest of attaching a container.
//
// The folder of such a file may be the container's own, which can put links there that
// lead root to files of the host. So no function follows a symbolic link to the file
// itself, and only [Resolve], and with it [Write], follows those among its folders. A path
// that is kept is resolved once, when the user names it.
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

// ErrTooLarge is what errors wrap about a file that has more than the limit.
var ErrTooLarge = errors.New("is too large")

// Write makes the file hold the content, which is text in lines where blank lines
// mean nothing. The mode, not narrowed by the umask, is that of a new file; one that
// exists keeps its own. A missing folder is made with mode 0755.
//
// The error is Forbidden for lack of rights or a read-only file system, Exhausted for
// lack of room, Invalid if the path cannot be a file's, Unavailable while a process has a
// lease on the file, and otherwise Internal.
func Write(path string, content []byte, mode fs.FileMode) error {
	real, err := Resolve(path)
	if err != nil {
		return err
	}
	return WriteResolved(real, content, mode)
}

// WriteResolved is Write for a path that Resolve returned: a symbolic link on it is Invalid.
func WriteResolved(path string, content []byte, mode fs.FileMode) error {
	op := fmt.Sprintf("write file %q", path)
	folder, file, err := open(path, os.O_RDWR)
	if err != nil {
		return wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if file == nil {
		return wrap(op, create(folder, filepath.Base(path), content, mode))
	}
	info, err := file.Stat()
	if err != nil {
		return wrap(op, errors.Join(err, file.Close()))
	}
	return wrap(op, errors.Join(overwrite(file, content, info.Size()), file.Close()))
}

// Edit replaces the content of a file by the result of a function, which gets the old
// content, or nil if there is no file. The result is written only if it differs; an error
// of the function is returned as it is. A file of more than limit bytes is left alone: the
// error is Invalid, and wraps [ErrTooLarge]. The path is one that Resolve returned;
// otherwise it is like Write.
func Edit(path string, limit int, mode fs.FileMode, edit func(content []byte) ([]byte, error)) error {
	op := fmt.Sprintf("edit file %q", path)
	folder, file, err := open(path, os.O_RDWR)
	refusal := err
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		folder, file, err = open(path, os.O_RDONLY) // it may be right as it is
	}
	if err != nil {
		return wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	if file == nil {
		content, err := edit(nil)
		if err != nil {
			return err
		}
		return wrap(op, create(folder, filepath.Base(path), content, mode))
	}
	old, err := readAll(file, limit)
	if err != nil {
		return wrap(op, errors.Join(err, file.Close()))
	}
	content, err := edit(old)
	if err != nil || bytes.Equal(content, old) {
		return errors.Join(err, file.Close())
	}
	if refusal != nil {
		return wrap(op, errors.Join(refusal, file.Close()))
	}
	return wrap(op, errors.Join(overwrite(file, content, int64(len(old))), file.Close()))
}

// Read returns the content of a file of at most limit bytes, by a path that Resolve
// returned. A missing file is NotFound; the other errors are those of Edit.
func Read(path string, limit int) ([]byte, error) {
	op := fmt.Sprintf("read file %q", path)
	folder, err := plainfile.OpenFolder(filepath.Dir(path), false)
	if err != nil {
		return nil, wrap(op, err)
	}
	defer folder.Close() //nolint:errcheck // a folder
	file, err := folder.Open(filepath.Base(path), os.O_RDONLY)
	if err != nil {
		return nil, wrap(op, err)
	}
	defer file.Close() //nolint:errcheck // read only
	content, err := readAll(file, limit)
	return content, wrap(op, err)
}

// ReadLinked is Read for a path that was not resolved: symbolic links are followed, to the
// file too.
func ReadLinked(path string, limit int) ([]byte, error) {
	op := fmt.Sprintf("read file %q", path)
	file, err := plainfile.Open(path)
	if err != nil {
		return nil, wrap(op, err)
	}
	defer file.Close() //nolint:errcheck // read only
	content, err := readAll(file, limit)
	return content, wrap(op, err)
}

func wrap(op string, err error) error {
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

// open opens a file and its folder, which is made if it is missing. The file is nil if there
// is none.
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
	if content.Len() > limit { // it has become longer since
		return nil, tooLarge
	}
	return content.Bytes(), nil
}

// mostCovered bounds how many blank lines are written, in bytes: a container can make its
// file as long as the file system allows, without any room on the disk.
const mostCovered = 1 << 20

func overwrite(file *os.File, content []byte, size int64) error {
	if _, err := file.WriteAt(cover(content, min(size, mostCovered)), 0); err != nil {
		return err
	}
	return file.Truncate(int64(len(content)))
}

// cover returns the content with as many line ends as are needed to overwrite an old
// content of the given size.
func cover(content []byte, size int64) []byte {
	rest := size - int64(len(content))
	if rest <= 0 {
		return content
	}
	return bytes.Join([][]byte{content, bytes.Repeat([]byte("\n"), int(rest))}, nil)
}

// create makes a file under a name that cannot be guessed, and renames it.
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
