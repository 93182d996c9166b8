package discovery

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// By default, a node sends a heartbeat every 20 seconds, and counts as gone after it has missed three. Early libnetwork
// releases used the same values.
const (
	DefaultHeartbeat = 20 * time.Second
	DefaultTTL       = 3 * DefaultHeartbeat
)

// Limits for Options, and for the TTLs that other nodes announce.
const (
	leastHeartbeat = 50 * time.Millisecond
	leastTTL       = 100 * time.Millisecond
	maxTTL         = time.Hour
)

// Options configure a Registry's heartbeats.
type Options struct {
	// Heartbeat is the interval for sending heartbeats and for checking those of other nodes. Zero means a third of
	// TTL.
	Heartbeat time.Duration
	// TTL is how long a node counts as alive after a heartbeat. It must be at least twice Heartbeat. Zero means three
	// times Heartbeat. If both fields are zero, DefaultTTL is used.
	TTL time.Duration
	// Log gets a message when the heartbeat could not be written; nil means no log.
	Log *slog.Logger
}

func (o Options) complete() (Options, error) {
	switch {
	case o.TTL == 0 && o.Heartbeat == 0:
		o.TTL, o.Heartbeat = DefaultTTL, DefaultHeartbeat
	case o.TTL == 0:
		o.TTL = 3 * o.Heartbeat
	case o.Heartbeat == 0:
		o.Heartbeat = o.TTL / 3
	}
	if o.Heartbeat < leastHeartbeat || o.TTL < 2*o.Heartbeat || o.TTL > maxTTL {
		return o, cnm.E("", cnm.Invalid, fmt.Errorf("heartbeat %s with time to live %s: the first must be at least %s and at most half of the second, that at most %s",
			o.Heartbeat, o.TTL, leastHeartbeat, maxTTL))
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	return o, nil
}

// Registry registers and lists nodes in a store. It implements Watcher, and is safe for concurrent use.
type Registry struct {
	store   cnm.Store
	options Options

	mu     sync.Mutex // guards what follows
	closed bool
	beats  map[Node]*heartbeater
}

// heartbeater sends the heartbeats of one node.
type heartbeater struct {
	session string
	stop    context.CancelFunc
	done    chan struct{} // closed when the goroutine has ended
}

// New returns a registry that uses store, and never closes it. If the store is a cnm.Watcher, joins and leaves are
// reported at once; otherwise at the next heartbeat.
func New(store cnm.Store, options Options) (*Registry, error) {
	options, err := options.complete()
	if err != nil {
		return nil, cnm.Wrap("node discovery", err)
	}
	return &Registry{store: store, options: options, beats: make(map[Node]*heartbeater)}, nil
}

// Register registers a node and keeps it registered until Close, even across store outages. It returns an Exists error
// if this registry already has the node.
func (r *Registry) Register(ctx context.Context, node Node) error {
	op := fmt.Sprintf("register node %q", node)
	if parsed, err := ParseNode(node.String()); err != nil || parsed != node {
		return cnm.E(op, cnm.Invalid, errors.New("it is not a host or host:port that others could use"))
	}
	id := make([]byte, 8)
	if _, err := rand.Read(id); err != nil {
		return cnm.E(op, cnm.Internal, err)
	}
	beating, stop := context.WithCancel(context.WithoutCancel(ctx))
	h := &heartbeater{session: hex.EncodeToString(id), stop: stop, done: make(chan struct{})}
	if err := r.add(node, h); err != nil {
		stop()
		return cnm.Wrap(op, err)
	}
	err := r.beat(ctx, node, h, 0)
	if err != nil {
		stop()
		r.mu.Lock()
		delete(r.beats, node)
		r.mu.Unlock()
		close(h.done)
		return cnm.Wrap(op, err)
	}
	go r.live(beating, node, h) // runs until stop is called; Close waits for it
	return nil
}

func (r *Registry) add(node Node, h *heartbeater) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return cnm.E("", cnm.Unavailable, errors.New("discovery is closed"))
	}
	if r.beats[node] != nil {
		return cnm.E("", cnm.Exists, errors.New("is registered already"))
	}
	r.beats[node] = h
	return nil
}

// beat sends a heartbeat, and registers the node again if others have removed it as
// dead.
func (r *Registry) beat(ctx context.Context, node Node, h *heartbeater, count uint64) error {
	record, err := json.Marshal(nodeRecord{Schema: schemaVersion, Host: node.Host, Port: node.Port})
	if err != nil {
		return cnm.E("", cnm.Internal, err)
	}
	sign, err := json.Marshal(beatRecord{Schema: schemaVersion, Session: h.session, Count: count, TTL: r.options.TTL.Milliseconds()})
	if err != nil {
		return cnm.E("", cnm.Internal, err)
	}
	return r.store.Update(ctx, func(tx cnm.Tx) error {
		known, err := tx.Get(nodeKeys + node.String())
		if err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
		if string(known) != string(record) {
			if err := tx.Put(nodeKeys+node.String(), record); err != nil {
				return err
			}
		}
		return tx.Put(beatKeys+node.String(), sign)
	})
}

// live sends heartbeats until ctx is done.
func (r *Registry) live(ctx context.Context, node Node, h *heartbeater) {
	defer close(h.done)
	ticker := time.NewTicker(r.options.Heartbeat)
	defer ticker.Stop()
	failing := false
	for count := uint64(1); ; count++ {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		err := r.beat(ctx, node, h, count)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			r.options.Log.Warn("discovery: heartbeat failed; other nodes will consider this node down", "node", node, "error", err)
		}
		failing = err != nil
	}
}

// Close stops the heartbeats of the nodes that were registered through r, and deletes those nodes from the store. If a
// deletion fails, the other nodes consider that node gone once its time to live has passed.
func (r *Registry) Close(ctx context.Context) error {
	r.mu.Lock()
	beats := r.beats
	r.beats, r.closed = nil, true
	r.mu.Unlock()
	var failures []error
	for node, h := range beats {
		h.stop()
		<-h.done
		err := r.store.Update(ctx, func(tx cnm.Tx) error {
			sign, err := tx.Get(beatKeys + node.String())
			if errors.Is(err, cnm.NotFound) {
				return nil
			}
			if err != nil {
				return err
			}
			var record beatRecord
			_ = json.Unmarshal(sign, &record) // an unreadable record counts as another session's, and is kept
			if record.Session != h.session {
				return nil // keep the record: the node has since registered again, in another session
			}
			return remove(tx, node.String())
		})
		failures = append(failures, cnm.Wrap(fmt.Sprintf("deregister node %q", node), err))
	}
	return errors.Join(failures...)
}

func remove(tx cnm.Tx, name string) error {
	if err := tx.Delete(nodeKeys + name); err != nil {
		return err
	}
	return tx.Delete(beatKeys + name)
}

// deleteExpired deletes the dead nodes from the store. It keeps a node whose stored heartbeat has changed from the one
// in beats, because that node is alive again. A failure is harmless, because other nodes and the next call retry the
// deletion.
func (r *Registry) deleteExpired(ctx context.Context, dead []string, beats map[string]lastBeat) {
	for _, name := range dead {
		err := r.store.Update(ctx, func(tx cnm.Tx) error {
			sign, err := tx.Get(beatKeys + name)
			if err != nil && !errors.Is(err, cnm.NotFound) {
				return err
			}
			if string(sign) != beats[name].beat {
				return nil
			}
			return remove(tx, name)
		})
		if err != nil {
			r.options.Log.Info("discovery: cannot remove a departed node from the store", "node", name, "error", err)
			return
		}
	}
}

// Watch implements Watcher. It rereads the nodes at each heartbeat interval and when the store reports a change, and
// deletes expired nodes from the store.
func (r *Registry) Watch(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var watching sync.WaitGroup
		defer watching.Wait()
		defer cancel()
		changed := make(chan struct{}, 1)
		if watcher, ok := r.store.(cnm.Watcher); ok {
			watching.Go(func() { forward(ctx, watcher, changed) })
		}
		ticker := time.NewTicker(r.options.Heartbeat)
		defer ticker.Stop()
		judge := &roster{}
		var last []Node
		for first := true; ; {
			nodes, err := r.look(ctx, judge)
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				if !yield(Change{Nodes: slices.Clone(last)}, cnm.Wrap("watch nodes", err)) {
					return
				}
			case first || !slices.Equal(last, nodes):
				change := Change{Nodes: slices.Clone(nodes), Joined: difference(nodes, last), Left: difference(last, nodes)}
				last, first = nodes, false
				if !yield(change, nil) {
					return
				}
			}
			select {
			case <-ctx.Done():
				return
			case <-changed:
			case <-ticker.C:
			}
		}
	}
}

// forward watches the node records in the store, and signals each change on the channel "changed" without blocking.
func forward(ctx context.Context, watcher cnm.Watcher, changed chan<- struct{}) {
	for _, err := range watcher.Watch(ctx, nodeKeys) {
		if err != nil {
			continue // the caller's next read of the store reports the error
		}
		select {
		case changed <- struct{}{}:
		default: // a signal is already pending
		}
	}
}

func (r *Registry) look(ctx context.Context, judge *roster) ([]Node, error) {
	var s snapshot
	err := r.store.View(ctx, func(tx cnm.Tx) (err error) {
		s, err = read(tx)
		return err
	})
	if err != nil {
		judge.missed()
		return nil, err
	}
	alive, dead := judge.look(time.Now(), s)
	r.deleteExpired(ctx, dead, judge.beats)
	return alive, nil
}
