package filelock

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
)

// Lock is a held file lock. It lasts until Release is called or the process exits.
type Lock struct{ file *os.File }

// Acquire waits for the lock on the file at path, which it creates with mode 0600 if needed. If ctx is done first, it
// returns a Timeout error.
//
// A blocked flock call cannot be cancelled. After a timeout a goroutine keeps waiting, at most until the process exits,
// and releases the lock as soon as it gets it.
func Acquire(ctx context.Context, path string) (*Lock, error) {
	op := fmt.Sprintf("lock %q", path)
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, errno.Wrap("lock", err)
	}
	err = flock(file, unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return &Lock{file}, nil
	}
	if !errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errno.Wrap(op, errors.Join(err, file.Close()))
	}
	acquired := make(chan error) // unbuffered, so that the lock is either received or released
	go func() {
		err := flock(file, unix.LOCK_EX)
		select {
		case acquired <- err:
		case <-ctx.Done():
			_ = file.Close() // nothing was written
		}
	}()
	select {
	case err := <-acquired:
		if err != nil {
			return nil, errno.Wrap(op, errors.Join(err, file.Close()))
		}
		return &Lock{file}, nil
	case <-ctx.Done():
		return nil, cnm.E(op, cnm.Timeout, fmt.Errorf("held by another process: %w", ctx.Err()))
	}
}

// TryName takes a named lock that is shared by all users of the machine, and returns a Conflict error if it is already held.
// It locks one byte of the directory, at an offset derived from the name, so it creates no file and needs only permission to
// read the directory.
func TryName(directory, name string) (*Lock, error) {
	op := fmt.Sprintf("lock %q", name)
	file, err := os.Open(directory)
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(name)) // it cannot fail
	// A directory cannot be opened for writing, which a write lock requires. So each process takes a read lock, and then
	// checks whether another process also holds one.
	own := unix.Flock_t{Type: unix.F_RDLCK, Start: int64(sum.Sum64() >> 2), Len: 1}
	other := own
	other.Type = unix.F_WRLCK
	if err := errors.Join(unix.FcntlFlock(file.Fd(), unix.F_OFD_SETLK, &own), unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &other)); err != nil {
		return nil, errno.Wrap(op, errors.Join(err, file.Close()))
	}
	if other.Type != unix.F_UNLCK {
		return nil, cnm.E(op, cnm.Conflict, errors.Join(errors.New("held by another process"), file.Close()))
	}
	return &Lock{file}, nil
}

func flock(file *os.File, how int) error {
	for {
		err := unix.Flock(int(file.Fd()), how)
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}

// Release releases the lock.
func (l *Lock) Release() error { return errno.Wrap("release lock", l.file.Close()) }
