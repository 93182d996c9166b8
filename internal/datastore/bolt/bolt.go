// Package bolt implements cnm.Store in a single bbolt file, which only one process can have open. A commit is on disk
// when Update returns.
package bolt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// bucket is the name of the bbolt bucket that holds all entries. Early libnetwork releases used the same name.
var bucket = []byte("libnetwork")

// mapSize returns the initial size of the file's memory map, in bytes. A file that outgrows its map must be remapped,
// which makes a commit wait for all open Views. A large map costs neither memory nor disk, except on Windows, which
// would grow the file to match.
func mapSize() int {
	if runtime.GOOS == "windows" {
		return 0
	}
	return 64 << 20
}

// ErrInUse is the cause of Open's error if the file is already open.
var ErrInUse = errors.New("another process has the file open; stop it, or use another data dir")

// Options configure Open.
type Options struct {
	// LockTimeout is how long to wait for another process to close the file; zero
	// means one second.
	LockTimeout time.Duration
}

// Store is a cnm.Store in a bbolt file.
type Store struct {
	path    string
	options Options

	mu     sync.RWMutex // guards db and closed, and is held while a transaction runs
	db     *bbolt.DB
	closed bool

	waiting    queue
	committing sync.Mutex // held during a commit
	reserve    reserve
}

// Open opens or creates the store at path. The error is Unavailable if the file is in use, Internal if it is damaged,
// and Forbidden if permission to write it is denied. A damaged file is left untouched. On a read-only file system, Open
// succeeds and reads work, but Update returns Unavailable until the file system becomes writable.
func Open(path string, options Options) (_ *Store, err error) {
	op := fmt.Sprintf("open store %q", path)
	defer recoverDamage(op, path, &err)
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, storeError(op, path, err)
	}
	s := &Store{path: path, options: options}
	if err = s.open(false); errors.Is(err, syscall.EROFS) {
		err = s.open(true)
	}
	if err != nil {
		return nil, storeError(op, path, err)
	}
	if err := s.begin(op); err != nil {
		return nil, errors.Join(err, s.db.Close())
	}
	return s, nil
}

func (s *Store) open(readOnly bool) error {
	// Store the freelist in the file, by leaving NoFreelistSync unset. Otherwise bbolt would rebuild the list in a
	// separate goroutine, where a panic caused by a damaged page would crash the process.
	db, err := bbolt.Open(s.path, 0o600, &bbolt.Options{
		Timeout: cmp.Or(s.options.LockTimeout, time.Second), FreelistType: bbolt.FreelistMapType,
		InitialMmapSize: mapSize(), ReadOnly: readOnly, OpenFile: s.reserve.open,
	})
	if err == nil {
		s.db = db
	}
	return err
}

// makeWritable reopens a read-only store for writing. It returns EROFS while the file system is still read-only.
func (s *Store) makeWritable() error {
	s.mu.RLock()
	readOnly := !s.closed && s.db.IsReadOnly()
	s.mu.RUnlock()
	if !readOnly {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || !s.db.IsReadOnly() {
		return nil
	}
	// Check that the file is writable before closing the read-only database, which then stays open if the check fails.
	attempt, err := os.OpenFile(s.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(attempt.Close(), s.db.Close()); err != nil {
		return err
	}
	if err := s.open(false); err != nil {
		return errors.Join(err, s.open(true))
	}
	return nil
}

// begin prepares a file that was just opened. If the file is new, it creates the bucket. Otherwise it reads all
// entries, in order to detect damage now rather than during a later operation.
func (s *Store) begin(op string) (err error) {
	defer recoverDamage(op, s.path, &err)
	fresh := false
	err = s.db.View(func(t *bbolt.Tx) error {
		info, err := os.Stat(s.path)
		if err != nil {
			return err
		}
		if info.Size() < t.Size() {
			return damaged(op, s.path, fmt.Sprintf("it has %d bytes of %d", info.Size(), t.Size()))
		}
		b := t.Bucket(bucket)
		if fresh = b == nil; fresh {
			return nil
		}
		return b.ForEach(func(_, _ []byte) error { return nil })
	})
	if err == nil && fresh {
		err = s.db.Update(func(t *bbolt.Tx) error {
			// bbolt does not sync the name of a new file. Do it first, so that no file with a bucket lacks that.
			if err := durable.SyncParent(s.path); err != nil {
				return err
			}
			if _, err := t.CreateBucketIfNotExists(bucket); err != nil {
				return err
			}
			return stamp(t)
		})
	}
	return storeError(op, s.path, err)
}

// recoverDamage turns a bbolt panic, or a fault while reading the mapped file, into an error. Defer it in the goroutine
// that reads the file.
func recoverDamage(op, path string, err *error) {
	if r := recover(); r != nil {
		*err = damaged(op, path, fmt.Sprint(r))
	}
}

func damaged(op, path, what string) error {
	return cnm.E(op, cnm.Internal, fmt.Errorf(
		"the file is damaged (%s); it was left as it is: move %q aside to start empty, or restore a backup", what, path))
}

// storeError adds an error kind to an error from bbolt or the file system.
func storeError(op, path string, err error) error {
	var known *cnm.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &known):
		return err
	case errors.Is(err, bolterrors.ErrTimeout):
		return cnm.E(op, cnm.Unavailable, ErrInUse)
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrChecksum), errors.Is(err, bolterrors.ErrVersionMismatch),
		strings.Contains(err.Error(), "file size too small"):
		return damaged(op, path, err.Error())
	case errors.Is(err, syscall.EROFS):
		return cnm.E(op, cnm.Unavailable, fmt.Errorf("%w; nothing was changed: %q must be writable", err, filepath.Dir(path)))
	case errors.Is(err, fs.ErrPermission):
		advice := "the data dir must be writable"
		if os.Geteuid() > 0 {
			advice = "run the program as root, which networks need anyway"
		}
		return cnm.E(op, cnm.Forbidden, fmt.Errorf("%w; %s", err, advice))
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return cnm.E(op, cnm.Exhausted, fmt.Errorf("%w; nothing was changed: free some space", err))
	}
	return cnm.E(op, cnm.Internal, err)
}

// View runs fn in a read-only bbolt transaction.
func (s *Store) View(ctx context.Context, fn func(cnm.Tx) error) error {
	const op = "read store"
	if err := ctx.Err(); err != nil {
		return cnm.E(op, cnm.Timeout, err)
	}
	u := &update{fn: fn}
	u.end(s.run(op, (*bbolt.DB).View, []*update{u}))
	return u.err
}

// Update implements cnm.Store. Calls that arrive during a commit are batched into the next one, since a commit's time
// is spent waiting for the disk.
func (s *Store) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	const op = "write store"
	if err := ctx.Err(); err != nil {
		return cnm.E(op, cnm.Timeout, err)
	}
	if err := s.makeWritable(); err != nil {
		return storeError(op, s.path, err)
	}
	own := &update{fn: fn, err: cnm.E(op, cnm.Internal, errors.New("another caller's function has panicked; nothing was changed"))}
	s.waiting.add(own)
	s.committing.Lock()
	defer s.committing.Unlock()
	if !own.done {
		all := s.waiting.take()
		err := s.run(op, (*bbolt.DB).Update, all)
		for _, u := range all {
			u.end(err)
		}
	}
	return own.err
}

// update is one call of Store.Update, which may share a bbolt transaction with other calls: the caller's function and
// its result.
type update struct {
	fn func(cnm.Tx) error
	// refusal is the error that fn returned. It is copied to the err field only after the shared transaction has ended,
	// because the transaction itself may still fail.
	refusal error
	// err is the caller's result: the unwrapped error from fn, or else the transaction's error.
	err error
	// done is true once the transaction has ended.
	done bool
}

// end sets the update's result, given the transaction's error.
func (u *update) end(err error) {
	u.done = true
	u.err = err
	if u.refusal != nil {
		u.err = u.refusal
	}
}

// queue holds the pending calls of Store.Update until they are batched into a transaction.
type queue struct {
	mu  sync.Mutex
	all []*update
}

func (q *queue) add(u *update) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.all = append(q.all, u)
}

func (q *queue) take() []*update {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.all
	q.all = nil
	return all
}

// errNothing is returned to bbolt to roll back a batch of updates in which every caller's function failed.
var errNothing = errors.New("nothing to commit")

// run calls the updates' functions in one transaction. The writes of a function that fails are rolled back, and the
// rest are committed.
func (s *Store) run(op string, transaction func(*bbolt.DB, func(*bbolt.Tx) error) error, all []*update) (err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.closed {
		return cnm.E(op, cnm.Unavailable, fmt.Errorf("store %q is closed", s.path))
	}
	t := &tx{reading: true}
	defer func() {
		// Recover from a panic only if bbolt raised it. A panic in a caller's function must propagate.
		if t.reading {
			if r := recover(); r != nil {
				err = damaged(op, s.path, fmt.Sprint(r))
			}
		}
	}()
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	err = transaction(s.db, func(b *bbolt.Tx) error {
		t.bucket, t.writable = b.Bucket(bucket), b.Writable()
		var full error
		if t.writable {
			full = storeError(op, s.path, s.reserve.extend(b.Size()))
		}
		end := errNothing
		for _, u := range all {
			t.before, t.growth, t.reading = t.before[:0], 0, false
			u.refusal = u.fn(t)
			t.reading = true
			if u.refusal == nil && t.growth > 0 {
				u.refusal = full
			}
			if u.refusal == nil {
				end = nil
			} else if err := t.rollBack(); err != nil {
				return err
			}
		}
		if end == nil && t.writable && stamped(b) {
			return stamp(b)
		}
		return end
	})
	if errors.Is(err, errNothing) {
		return nil
	}
	return storeError(op, s.path, err)
}

// Close waits for running transactions, and closes the file.
func (s *Store) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return nil
	}
	s.closed = true
	return storeError("close store", s.path, s.db.Close())
}

type tx struct {
	bucket   *bbolt.Bucket
	writable bool
	// reading is true while bbolt's code runs. A panic at that time is blamed on a damaged file, not on the caller's
	// function.
	reading bool
	// before is the undo log of the running update: the values that it has overwritten, in write order. A nil value
	// means that the key did not exist.
	before []replaced
	// growth is how many bytes of keys and values the running update has added.
	growth int
}

type replaced struct{ key, value []byte }

func (t *tx) note(key []byte) {
	old := bytes.Clone(t.bucket.Get(key))
	t.before = append(t.before, replaced{key, old})
	if old != nil {
		t.growth -= len(key) + len(old)
	}
}

func (t *tx) rollBack() (err error) {
	for _, old := range slices.Backward(t.before) {
		if old.value == nil {
			err = t.bucket.Delete(old.key)
		} else {
			err = t.bucket.Put(old.key, old.value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *tx) Get(key string) ([]byte, error) {
	t.reading = true
	value := bytes.Clone(t.bucket.Get([]byte(key)))
	t.reading = false
	if value == nil {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("key %q: not found", key))
	}
	return value, nil
}

func (t *tx) Put(key string, value []byte) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	t.reading = true
	t.note([]byte(key))
	t.growth += len(key) + len(value)
	err := t.bucket.Put([]byte(key), append([]byte{}, value...))
	t.reading = false
	return err
}

func (t *tx) Delete(key string) error {
	if err := cnm.CheckWrite(key, t.writable); err != nil {
		return err
	}
	t.reading = true
	t.note([]byte(key))
	err := t.bucket.Delete([]byte(key))
	t.reading = false
	return err
}

func (t *tx) List(prefix string) ([]cnm.KeyValue, error) {
	var out []cnm.KeyValue
	t.reading = true
	cursor := t.bucket.Cursor()
	for key, value := cursor.Seek([]byte(prefix)); key != nil && bytes.HasPrefix(key, []byte(prefix)); key, value = cursor.Next() {
		out = append(out, cnm.KeyValue{Key: string(key), Value: bytes.Clone(value)})
	}
	t.reading = false
	return out, nil
}
