package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

const (
	// DiskTime is how long a test write may take before the disk counts as hanging.
	DiskTime = 5 * time.Second
	// pageSize is the size of the test write in bytes. A file system may keep a shorter file in its inode.
	pageSize = 4096
)

// ErrDiskHangs means that a test write has not finished in time.
var ErrDiskHangs = errors.New("its disk hangs")

// DiskProbe tests a disk by writing a file. A write to a hanging disk cannot be cancelled, so callers share the write that is
// under way, and at most one thread is stuck. The zero value is ready for use.
type DiskProbe struct {
	mu   sync.Mutex // guards last
	last *diskWrite
}

// diskWrite is one test write. Its err is valid once done is closed.
type diskWrite struct {
	began time.Time
	done  chan struct{}
	err   error
}

// Test writes and syncs a file in a directory. If that takes longer than the limit, the error matches ErrDiskHangs.
func (d *DiskProbe) Test(ctx context.Context, dir string, limit time.Duration) error {
	w := d.begin(func() error { return writeAndSync(dir) })
	return w.wait(ctx, limit)
}

// begin starts a write, unless one is under way.
func (d *DiskProbe) begin(write func() error) *diskWrite {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.last == nil || d.last.finished() {
		w := &diskWrite{began: time.Now(), done: make(chan struct{})}
		d.last = w
		go func() {
			defer close(w.done)
			w.err = write()
		}()
	}
	return d.last
}

func (w *diskWrite) finished() bool {
	select {
	case <-w.done:
		return true
	default:
		return false
	}
}

func (w *diskWrite) wait(ctx context.Context, limit time.Duration) error {
	select {
	case <-w.done:
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(limit - time.Since(w.began)):
	}
	if !w.finished() {
		return fmt.Errorf("%w: a test write has not finished in %s", ErrDiskHangs, time.Since(w.began).Round(time.Second))
	}
	return w.err
}

func writeAndSync(dir string) error {
	file, err := os.CreateTemp(dir, ".doctor")
	if errors.Is(err, os.ErrNotExist) { // an engine whose store is elsewhere has no data directory
		return nil
	}
	if err != nil {
		return err
	}
	if _, err = file.Write(make([]byte, pageSize)); err == nil {
		err = file.Sync()
	}
	closeErr, removeErr := file.Close(), os.Remove(file.Name())
	return cmp.Or(err, closeErr, removeErr)
}
