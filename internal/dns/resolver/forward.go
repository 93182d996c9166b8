package resolver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// What zero values of [ForwarderOptions] stand for.
const (
	defaultCacheSize   = 10_000
	defaultCacheBytes  = 8 << 20
	defaultMaxTTL      = time.Hour
	defaultTimeout     = 2 * time.Second
	defaultAttempts    = 5
	defaultWait        = 4500 * time.Millisecond
	defaultMaxInFlight = 4096
	defaultMaxSockets  = 1024
)

// clientTimeout is how long clients wait for an answer, if nothing else is said
// (resolv.conf(5), timeout). Most then ask a second time.
const clientTimeout = 5 * time.Second

// reservedInFlight is how many questions each server may have under way, whatever others
// have.
const reservedInFlight = 16

var errClosed = errors.New("resolver is closed")

// Upstream is a name server outside, and where it is asked from.
type Upstream struct {
	// Address is the server's, with its port.
	Address netip.AddrPort
	// Dial connects to Address; the network is udp or tcp. Nil stands for a net.Dialer.
	// It must heed the context.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Key names the place that Dial connects from, as different network namespaces get
	// different answers from one address. Upstreams of the same Key and Address share
	// sockets and answers, so Dial must be equivalent for them. A container can forge the
	// answers that arrive in its namespace: two containers must not have a key in common,
	// except for what is asked from the host.
	Key string
	// Fallback is the same server, asked from another place: at once if it cannot be reached
	// from here, and there as well if it is silent. Nil stands for no such place.
	Fallback *Upstream
	// Barred, if set on a Fallback, is called before each message to it, and reports whether that must not be sent.
	Barred func(context.Context) bool
	// Uncached keeps the answers out of the cache, if this is the first upstream.
	Uncached bool
	// Stream makes the server be asked by TCP only.
	Stream bool
	// Timeout is how long clients wait for an answer (resolv.conf(5), timeout); 0 stands for 5
	// seconds. If it is longer, the bounds of ForwarderOptions grow with it, and if it is less
	// than 4 seconds, the next upstream is asked after half of it.
	Timeout time.Duration
}

// stretch returns how many times as long as usual the clients of these upstreams wait.
func stretch(upstreams []Upstream) float64 {
	longest := clientTimeout
	for _, u := range upstreams {
		longest = max(longest, u.Timeout)
	}
	return float64(longest) / float64(clientTimeout)
}

// ForwarderOptions tune a forwarder. The zero value is usable.
type ForwarderOptions struct {
	// CacheSize is how many answers are kept; 0 stands for 10000, and less than 0 for
	// none at all.
	CacheSize int
	// CacheBytes bounds the memory of the answers kept; 0 stands for 8 MiB. An answer that
	// takes more than some hundredth of it is not kept.
	CacheBytes int
	// MaxTTL bounds how long an answer is kept, whatever it says; 0 stands for an hour.
	MaxTTL time.Duration
	// Timeout is after how long without an answer the next upstream is asked, or the same
	// one again; 0 stands for 2 seconds. What the others answer later still counts.
	Timeout time.Duration
	// Attempts is how often an upstream that does not answer is asked, after all the
	// others have been; 0 stands for 5.
	Attempts int
	// Wait is how long a client waits for an answer before it gets an error; 0 stands for
	// 4.5 seconds: most clients wait for 5, and shall get the reason before they give up.
	// The question stays under way, so that a client that asks again, as most do, finds what
	// has come.
	Wait time.Duration
	// Deadline bounds the time that a question is under way; 0 stands for twice Wait.
	Deadline time.Duration
	// MaxInFlight bounds the different questions that are under way at a time; 0 stands
	// for 4096. Each takes a goroutine and a few KiB. One server may have 16 of them in any
	// case, and otherwise less than half of what the others leave. Further questions fail.
	MaxInFlight int
	// MaxSockets bounds the sockets to all upstreams; 0 stands for 1024. Beyond it each
	// upstream may still have one for UDP and one for TCP.
	MaxSockets int
	// Log gets the failures; nil means no log.
	Log *slog.Logger
}

// ForwarderStatistics count since NewForwarder, but for what there is now.
type ForwarderStatistics struct {
	// Asked counts the questions put to upstreams; Shared those that joined an equal one
	// that was under way.
	Asked, Shared int64
	// Sent counts messages to upstreams: more than Asked, as some ask again.
	Sent int64
	// Timeouts counts tries without an answer, Errors those with a network error or an
	// answer that made no sense.
	Timeouts, Errors int64
	// Strays counts messages that answer no question under way: they were late, or forged.
	Strays int64
	// Failed counts questions that no upstream answered, or all refused, Limited those
	// that were not put as there were too many.
	Failed, Limited int64
	// Hits and Misses count what was looked for among the answers kept, Evicted those
	// that made room for others.
	Hits, Misses, Evicted int64
	// Entries and Bytes are the answers kept now, and about their memory.
	Entries, Bytes int
	// InFlight are the questions under way, and Sockets the sockets open, now.
	InFlight, Sockets int64
}

// Forwarder asks upstreams for all containers of a host.
type Forwarder struct {
	options ForwarderOptions
	cache   *cache

	ctx    context.Context // done when the forwarder is to end
	cancel context.CancelFunc
	group  sync.WaitGroup // all goroutines

	mu      sync.Mutex // guards what follows; nothing is sent or received under it
	closed  bool
	flights map[string]*flight
	peers   map[peerKey]*peer

	asked, shared, sent, timeouts, errors, strays atomic.Int64
	failed, limited, hits, misses                 atomic.Int64
	inFlight, sockets                             atomic.Int64
}

// NewForwarder returns a forwarder. Nothing runs before it is asked.
func NewForwarder(o ForwarderOptions) *Forwarder {
	setDefault(&o.CacheSize, defaultCacheSize)
	setDefault(&o.CacheBytes, defaultCacheBytes)
	setDefault(&o.MaxTTL, defaultMaxTTL)
	setDefault(&o.Timeout, defaultTimeout)
	setDefault(&o.Attempts, defaultAttempts)
	setDefault(&o.Wait, defaultWait)
	setDefault(&o.Deadline, 2*o.Wait)
	setDefault(&o.MaxInFlight, defaultMaxInFlight)
	setDefault(&o.MaxSockets, defaultMaxSockets)
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	f := &Forwarder{options: o, flights: make(map[string]*flight), peers: make(map[peerKey]*peer)}
	if o.CacheSize > 0 {
		f.cache = newCache(o.CacheSize, o.CacheBytes)
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

func setDefault[T int | time.Duration](value *T, standard T) {
	if *value == 0 {
		*value = standard
	}
}

// Close ends the forwarder, its sockets and the questions under way, and waits for that.
// Servers that use it fail what they would ask. Closing it again does nothing. The error
// is always nil.
func (f *Forwarder) Close() error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.cancel()
	f.forget(func(peerKey) bool { return true }, errClosed)
	f.group.Wait()
	return nil
}

// Forget closes the sockets of all upstreams with a Key, and fails what is asked by them.
// Open sockets keep a network namespace alive, so it is to be called when that shall go,
// after the servers that ask from there were closed. Without it sockets are closed after
// 10 to 20 seconds without a question.
func (f *Forwarder) Forget(key string) {
	f.forget(func(k peerKey) bool { return k.key == key }, errClosed)
}

func (f *Forwarder) forget(which func(peerKey) bool, why error) {
	var gone []*peer
	f.mu.Lock()
	for key, p := range f.peers {
		if which(key) {
			gone = append(gone, p)
			delete(f.peers, key)
		}
	}
	f.mu.Unlock()
	for _, p := range gone {
		p.close(why)
	}
}

// Statistics returns the counts so far.
func (f *Forwarder) Statistics() ForwarderStatistics {
	s := ForwarderStatistics{
		Asked: f.asked.Load(), Shared: f.shared.Load(), Sent: f.sent.Load(),
		Timeouts: f.timeouts.Load(), Errors: f.errors.Load(), Strays: f.strays.Load(),
		Failed: f.failed.Load(), Limited: f.limited.Load(),
		Hits: f.hits.Load(), Misses: f.misses.Load(),
		InFlight: f.inFlight.Load(), Sockets: f.sockets.Load(),
	}
	s.Entries, s.Bytes = f.cache.usage()
	if f.cache != nil {
		s.Evicted = f.cache.evicted.Load()
	}
	return s
}

// spawn runs fn in a goroutine that Close waits for, unless the forwarder is closed.
func (f *Forwarder) spawn(fn func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.group.Go(fn)
	return true
}

// peer returns the state of an upstream.
func (f *Forwarder) peer(u Upstream) *peer {
	f.mu.Lock()
	defer f.mu.Unlock()
	key := peerKey{key: u.Key, address: u.Address}
	p := f.peers[key]
	if p == nil {
		if len(f.peers) >= peersKept {
			for key, p := range f.peers {
				if p.prune() {
					delete(f.peers, key)
				}
			}
		}
		p = newPeer(f, u.Address)
		f.peers[key] = p
	}
	return p
}

// cached returns an answer that is kept, or nil.
func (f *Forwarder) cached(key []byte, now time.Time) *answer {
	if f.cache == nil {
		return nil
	}
	a := f.cache.get(key, now)
	if a == nil {
		f.misses.Add(1)
	} else {
		f.hits.Add(1)
	}
	return a
}
