package versioned

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// Server is the backend of a Store. If a method returns an Unavailable error, the request may or may not have been
// carried out, and a retry may succeed.
type Server interface {
	// Head returns the version and value of the head, the entry that every commit writes. The version changes whenever
	// the value does. It is 0 if there is no head yet.
	Head(ctx context.Context) (version uint64, value []byte, err error)
	// Load returns all entries. They need not be a consistent snapshot.
	Load(ctx context.Context) (map[string][]byte, error)
	// Fetch returns the values of the given keys. The values must be at least as recent as the version that the last call
	// of Head returned.
	Fetch(ctx context.Context, keys []string) (map[string][]byte, error)
	// Commit atomically applies the writes and replaces the head, the entry that every commit writes. It returns the
	// head's new version. If the head's current version differs from the version parameter, Commit changes nothing and
	// returns remotestore.ErrLost.
	Commit(ctx context.Context, version uint64, head []byte, writes []remotestore.Write) (uint64, error)
	// Wait blocks until the version of the head entry is no longer the given version. It may also return without a
	// change, so the caller must read the head again.
	Wait(ctx context.Context, version uint64) error
	Close() error
}

// Store is a cnm.Store and cnm.Watcher on top of a Server. It caches all entries, and is safe for concurrent use.
type Store struct {
	name    string
	options remotestore.Options
	server  Server
	gate    remotestore.Gate

	mu     sync.Mutex // guards what follows
	latest *state     // nil before anything was read
}

// New returns a store backed by server. The name appears in errors.
func New(name string, options remotestore.Options, server Server) *Store {
	return &Store{name: name, options: options, server: server}
}

func (s *Store) cached() *state {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// keep caches a snapshot of the store. An outdated snapshot does no harm, because the next read brings it up to date.
func (s *Store) keep(st *state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = st
}

func (s *Store) ask(ctx context.Context, request func(context.Context) error) error {
	return s.options.Ask(ctx, s.name, request)
}

// askHead reads the head, the entry that every commit writes, from the server. It returns a snapshot that holds only the
// head and its version.
func (s *Store) askHead(ctx context.Context) (*state, error) {
	out := &state{}
	err := s.ask(ctx, func(ctx context.Context) (err error) {
		var value []byte
		if out.version, value, err = s.server.Head(ctx); err != nil {
			return err
		}
		out.head, err = parseHead(value)
		return cnm.Wrap(s.name, err)
	})
	return out, err
}

// catchUpLimit is the maximum number of times that Store.current rereads entries that keep changing.
const catchUpLimit = 100

// current returns an up-to-date snapshot of the store. If possible, it starts from the cached snapshot and rereads only
// the keys that have changed.
func (s *Store) current(ctx context.Context) (*state, error) {
	st := s.cached()
	for range catchUpLimit {
		now, err := s.askHead(ctx)
		if err != nil {
			return nil, err
		}
		if st != nil && st.version == now.version && st.head.last() == now.head.last() {
			s.keep(st)
			return st, nil
		}
		// If another process commits during this read, the result may mix old and new entries. The next iteration then
		// sees a newer head, and rereads the keys that changed.
		if now.entries, err = s.read(ctx, st, now.head); err != nil {
			return nil, err
		}
		st = now
	}
	return nil, cnm.E(s.name, cnm.Conflict, errors.New("the store changes faster than it can be read; try again"))
}

// read returns the store's entries as of the commit that wrote the head entry h. The "from" parameter is an earlier
// snapshot, or nil. If possible, read fetches only the keys that have changed since that snapshot.
func (s *Store) read(ctx context.Context, from *state, h head) ([]cnm.KeyValue, error) {
	var keys []string
	known := false
	if from != nil {
		keys, known = h.since(from.head)
	}
	var found map[string][]byte
	err := s.ask(ctx, func(ctx context.Context) (err error) {
		if known {
			found, err = s.server.Fetch(ctx, keys)
		} else {
			found, err = s.server.Load(ctx)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	if !known {
		return entriesOf(found), nil
	}
	writes := make([]remotestore.Write, 0, len(keys))
	for _, key := range keys {
		value, ok := found[key]
		writes = append(writes, remotestore.Write{Key: key, Value: value, Delete: !ok})
	}
	return with(from.entries, writes), nil
}

// View brings the cached snapshot up to date, and runs fn on it.
func (s *Store) View(ctx context.Context, fn func(cnm.Tx) error) error {
	ctx, leave, err := s.gate.Enter(ctx, s.name)
	if err != nil {
		return cnm.Wrap("read", err)
	}
	defer leave()
	st, err := s.current(ctx)
	if err != nil {
		return cnm.Wrap("read", err)
	}
	return remotestore.NewTransaction(st, false).Run(fn)
}

// Update implements cnm.Store. It reruns fn whenever another commit came first, until ctx is done. If the servers stop
// answering for longer than Options.Timeout just after the commit was sent, Update returns an Unavailable error which
// says that the outcome is unknown.
func (s *Store) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	ctx, leave, err := s.gate.Enter(ctx, s.name)
	if err != nil {
		return cnm.Wrap("write", err)
	}
	defer leave()
	var failures int
	var since time.Time
	return s.options.Race(ctx, s.name, func(ctx context.Context) error {
		st, err := s.current(ctx)
		if err != nil {
			return cnm.Wrap("write", err)
		}
		t := remotestore.NewTransaction(st, true)
		if err := t.Run(fn); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return remotestore.Interrupted(ctx, s.name)
		}
		err = s.commit(ctx, st, t.Writes())
		var failed *notMadeError
		if !errors.As(err, &failed) {
			failures = 0
			return cnm.Wrap("write", err)
		}
		if failures++; failures == 1 {
			since = time.Now()
		}
		if failures >= failureLimit && time.Since(since) > s.options.Timeout {
			return cnm.Wrap("write", failed.cause)
		}
		return remotestore.ErrLost
	})
}

// failureLimit keeps Update from retrying forever on servers that answer reads but cannot commit. Update gives up when
// two conditions hold: this many consecutive commits have failed without being applied (notMadeError), and
// Options.Timeout has passed.
const failureLimit = 8

// notMadeError is the error for a commit that is known not to have been applied. The commit first timed out or found the
// servers unavailable, and a later check confirmed that nothing was written.
type notMadeError struct{ cause error }

// Error returns the text of the underlying error.
func (e *notMadeError) Error() string { return e.cause.Error() }

// commit applies the writes if st is still the latest snapshot of the store. Otherwise it returns remotestore.ErrLost.
// The caller may retry if the error is ErrLost or a *notMadeError, because nothing was written in either case.
func (s *Store) commit(ctx context.Context, st *state, writes []remotestore.Write) error {
	if len(writes) == 0 {
		return nil
	}
	id := newID()
	value, err := st.head.after(id, writes)
	if err != nil {
		return cnm.E(s.name, cnm.Internal, err)
	}
	short, cancel := context.WithTimeout(ctx, s.options.AttemptTimeout())
	version, err := s.server.Commit(short, st.version, value, writes)
	unsure := errors.Is(err, cnm.Unavailable) || (err != nil && short.Err() != nil && !errors.Is(err, remotestore.ErrLost))
	cancel()
	if unsure {
		failure := &notMadeError{err}
		made, err := s.findOutcome(ctx, st, id)
		switch {
		case err != nil:
			return cnm.E(s.name, cnm.KindOf(err), fmt.Errorf("it is not known whether the change was committed: %w", err))
		case made:
			return nil
		case ctx.Err() != nil:
			return remotestore.Interrupted(ctx, s.name)
		}
		return failure
	}
	if err != nil {
		return err
	}
	next, err := parseHead(value)
	if err != nil {
		return cnm.Wrap(s.name, err)
	}
	s.keep(&state{version: version, head: next, entries: with(st.entries, writes)})
	return nil
}

// outcomeTime is how long findOutcome keeps trying after the caller's context is done.
const outcomeTime = time.Second

// findOutcome reports whether a commit was applied, after the response to the commit was lost. If the commit was not
// applied, findOutcome also prevents it from being applied later.
func (s *Store) findOutcome(ctx context.Context, st *state, id string) (made bool, err error) {
	// The response may have been lost because ctx is done. Keep trying for a short time even then, to learn whether the
	// commit was applied.
	lasting := context.WithoutCancel(ctx)
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		lasting, cancel = context.WithTimeout(lasting, min(s.options.Timeout, outcomeTime))
		defer cancel()
	}
	fence, err := st.head.after(newID(), nil)
	if err != nil {
		return false, cnm.E(s.name, cnm.Internal, err)
	}
	rest := s.options
	rest.Timeout -= rest.AttemptTimeout() // subtract the time already spent on the commit itself
	err = rest.Ask(lasting, s.name, func(ctx context.Context) error {
		version, value, err := s.server.Head(ctx)
		if err != nil {
			return err
		}
		if version == st.version {
			// The original commit may still be in flight. Make an empty commit to advance the store's version, so that the
			// original commit can no longer succeed.
			_, err := s.server.Commit(ctx, version, fence, nil)
			if !errors.Is(err, remotestore.ErrLost) {
				return err
			}
			return cnm.E(s.name, cnm.Unavailable, errors.New("another commit came in between")) // makes Ask retry
		}
		h, err := parseHead(value)
		if err != nil {
			return cnm.Wrap(s.name, err)
		}
		known := false
		if made, known = h.made(id, st.head); !known {
			return cnm.E(s.name, cnm.Internal, errors.New("too many commits have followed, or the store was reset"))
		}
		return nil
	})
	return made, err
}

// Watch implements cnm.Watcher. After commits to the store, it yields the changes to the keys under the prefix.
func (s *Store) Watch(ctx context.Context, prefix string) iter.Seq2[[]cnm.StoreChange, error] {
	return func(yield func([]cnm.StoreChange, error) bool) {
		ctx, leave, err := s.gate.Enter(ctx, s.name)
		if err != nil {
			if !errors.Is(err, cnm.Timeout) {
				yield(nil, cnm.Wrap("watch", err))
			}
			return
		}
		defer leave()
		var known []cnm.KeyValue
		for current := false; ; {
			st, err := s.current(ctx)
			switch now := st.below(prefix); {
			case ctx.Err() != nil:
			case err != nil:
				current = false
				if !yield(nil, cnm.Wrap("watch", err)) {
					return
				}
			default:
				found := changes(known, now)
				if (!current || len(found) > 0) && !yield(found, nil) {
					return
				}
				known, current = now, true
				err = s.server.Wait(ctx, st.version)
			}
			if ctx.Err() != nil {
				if errors.Is(context.Cause(ctx), remotestore.ErrClosed) {
					yield(nil, cnm.Wrap("watch", remotestore.Interrupted(ctx, s.name)))
				}
				return
			}
			if err != nil && backoff.Sleep(ctx, time.Second/10) != nil {
				continue
			}
		}
	}
}

// Close cancels running operations, and closes the Server.
func (s *Store) Close() error {
	if !s.gate.Close() {
		return nil
	}
	return cnm.Wrap("close", s.server.Close())
}
