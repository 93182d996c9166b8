package diag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/survey"
)

const (
	// diskTime is how long a test write may take before the disk counts as hanging.
	diskTime = 5 * time.Second
	// pageSize is the size of the test write in bytes. A file system may keep a shorter file in its inode.
	pageSize = 4096
)

// Thresholds for reporting a nearly full file system. The first two are in free bytes, and littleFile is in free inodes.
// The thresholds can be low, because a record takes only a few KiB and the store is rewritten page by page.
const (
	lowDiskBytes      = 64 << 20
	criticalDiskBytes = 4 << 20
	littleFile        = 256
)

var errDiskHangs = errors.New("its disk hangs")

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

// test writes and syncs a file in a directory. If that takes longer than the limit, the error matches errDiskHangs.
func (d *DiskProbe) test(ctx context.Context, dir string, limit time.Duration) error {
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
		return fmt.Errorf("%w: a test write has not finished in %s", errDiskHangs, time.Since(w.began).Round(time.Second))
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

func (x *examination) checkDisk() (out []complaint) {
	explained := false // whether the file system's state says why the test write has failed
	for _, f := range x.machine.Folders {
		out = append(out, spaceIn(f)...)
		explained = explained || (f.Path == x.dataDir && (f.ReadOnly || f.Available < criticalDiskBytes))
	}
	if x.diskErr == nil || (explained && !errors.Is(x.diskErr, errDiskHangs)) {
		return out
	}
	cause := x.diskErr
	if path, is := errors.AsType[*os.PathError](cause); is { // the test file's name is of no interest
		cause = path.Err
	}
	failed := wrong("check the disk and its file system, starting with the kernel's log; until then, this host applies no changes",
		"directory %q cannot be written: %v", x.dataDir, cause)
	return append([]complaint{failed}, out...)
}

func spaceIn(f survey.Folder) (out []complaint) {
	switch {
	case f.ReadOnly:
		out = append(out, wrong("look for disk errors in the kernel's log, and remount its file system: mount -o remount,rw", "directory %q is on a read-only file system", f.Path))
	case f.Available < criticalDiskBytes:
		out = append(out, wrong("free up disk space", "directory %q has %d KiB left: its disk is full, and writes fail or soon will", f.Path, f.Available>>10))
	case f.Available < lowDiskBytes:
		out = append(out, warn("free up disk space", "directory %q has %d MiB left: its disk is nearly full", f.Path, f.Available>>20))
	}
	if f.Files > 0 && f.FilesAvailable < littleFile {
		out = append(out, warn("delete files on that file system", "the file system of directory %q has only %d free inodes", f.Path, f.FilesAvailable))
	}
	return out
}
