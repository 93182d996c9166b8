package resolver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Defaults for zero values in [ForwarderOptions].
const (
	defaultCacheSize   = 10_000
	defaultCacheBytes  = 8 << 20
	defaultMaxTTL      = time.Hour
	defaultTimeout     = 2 * time.Second
	defaultAttempts    = 5
	defaultWait        = 4500 * time.Millisecond
	defaultMaxInFlight = 3 * defaultMaxConcurrent // one Server may take a third; see admits
	defaultMaxSockets  = 1024
)

// clientTimeout is how long clients wait for an answer by default (resolv.conf(5), timeout). Most then retry once.
const clientTimeout = 5 * time.Second

// reservedInFlight is the number of concurrent upstream queries that each Server is guaranteed, however busy the other
// Servers are.
const reservedInFlight = 16

var errClosed = errors.New("resolver is closed")

// Upstream is an external name server, and the network namespace that it is queried from.
type Upstream struct {
	// Address is the server's IP address and port.
	Address netip.AddrPort
	// Dial connects to Address over "udp" or "tcp", and must honour the context. Nil means a plain net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Key identifies the network namespace that Dial connects from. The namespace matters because the same server
	// address can give different answers in different namespaces. Upstreams with the same Key and Address share sockets
	// and cached answers, so their Dial functions must be equivalent. Only the Key of the host's namespace may be
	// shared between containers, because a container can forge the answers in its own namespace.
	Key string
	// Fallback, if not nil, is a second path to the same server, from another network namespace. If the first path
	// fails with an "unreachable" error, the query switches to Fallback at once. If the first path only times out, the
	// query is retried on both paths.
	Fallback *Upstream
	// Barred, if not nil, is called before each message is sent to this upstream. If it returns true, the message is
	// not sent. Barred is intended for an Upstream that serves as another Upstream's Fallback.
	Barred func(context.Context) bool
	// Cache, if not nil, restricts caching for a whole list of upstreams. Only the value in the list's first element counts.
	Cache CachePolicy
	// Stream makes all queries to the server use TCP.
	Stream bool
	// Relay marks a forwarder on this machine, such as Docker's. It loses few queries, but each repetition would take one more
	// of its limited slots. So a query is repeated only when a client would repeat it, and never without EDNS. It also
	// reports its own timeouts, so the client waits for it until ForwarderOptions.Deadline.
	Relay bool
	// Timeout is how long DNS clients wait for an answer (the timeout option of resolv.conf(5)); 0 means 5 seconds. A
	// value above 5 seconds scales up the time limits in ForwarderOptions proportionally. The forwarder moves on to the
	// next upstream after at most half of Timeout.
	Timeout time.Duration
}

// CachePolicy restricts the caching of an upstream whose TTLs cannot all be trusted. Its methods are called concurrently
// and must not block.
type CachePolicy interface {
	// Epoch returns 0 if answers for a name must not be cached. Otherwise, a cached answer stays valid as long as Epoch
	// returns the same value. The name is in lower case, without a final dot.
	Epoch(name string) uint64
	// Life returns how long to cache an answer. Its argument is the lifetime that the answer's TTLs allow.
	Life(life time.Duration, negative bool) time.Duration
}

// stretch returns the factor by which to scale the forwarder's time limits: the longest Upstream.Timeout divided by the
// default client timeout. The factor is at least 1.
func stretch(upstreams []Upstream) float64 {
	longest := clientTimeout
	for _, u := range upstreams {
		longest = max(longest, u.Timeout)
	}
	return float64(longest) / float64(clientTimeout)
}

// waitLimit returns how long a client waits for some upstreams before it is sent an error.
func (f *Forwarder) waitLimit(upstreams []Upstream) time.Duration {
	limit := f.options.Wait
	if slices.ContainsFunc(upstreams, func(u Upstream) bool { return u.Relay }) {
		limit = f.options.Deadline
	}

	return time.Duration(float64(limit) * stretch(upstreams))
}

// ForwarderOptions tune a forwarder. The zero value is usable.
type ForwarderOptions struct {
	// CacheSize is the maximum number of cached answers. 0 means 10000, and a negative value turns the cache off.
	CacheSize int
	// CacheBytes limits the cache's memory; 0 means 8 MiB. An answer larger than about a hundredth of that is not
	// cached.
	CacheBytes int
	// MaxTTL limits how long an answer is cached, regardless of its TTL; 0 means an hour.
	MaxTTL time.Duration
	// Timeout is how long to wait for an answer before querying the next upstream, or the same one again; 0 means 2
	// seconds. Late answers are still accepted.
	Timeout time.Duration
	// Attempts is the maximum number of passes through the list of upstreams when none of them answers; 0 means 5.
	Attempts int
	// Wait is how long a client's query may wait for upstreams before the client is sent an error; 0 means 4.5 seconds.
	// The default is just below the usual 5-second client timeout, so that the error and its reason still reach the
	// client. The upstream query continues after the error. Most clients retry, and then get any answer that has
	// arrived meanwhile.
	Wait time.Duration
	// Deadline is the maximum total duration of an upstream query; 0 means twice the value of the Wait field.
	Deadline time.Duration
	// MaxInFlight is the maximum number of distinct upstream queries in flight; 0 means 6144. Each query takes a
	// goroutine and a few KiB. A single Server may have 16 queries in flight, or half of the unused capacity if that is
	// more. A query that would exceed either limit fails.
	MaxInFlight int
	// MaxSockets limits the total number of sockets to upstreams; 0 means 1024. Even at the limit, each upstream may
	// have one UDP and one TCP socket.
	MaxSockets int
	// Log receives failures. If it is nil, nothing is logged.
	Log *slog.Logger
}

// ForwarderStatistics holds a Forwarder's counters since NewForwarder, and its current usage.
type ForwarderStatistics struct {
	// Asked counts the queries forwarded to upstreams, and Shared those that joined an identical one in flight.
	Asked, Shared int64
	// Sent counts the messages sent to upstreams, including retries.
	Sent int64
	// Timeouts counts attempts without an answer, and Errors those with a network error or a malformed answer.
	Timeouts, Errors int64
	// Strays counts received messages that match no pending query, because they were late or forged.
	Strays int64
	// Failed counts queries that every upstream ignored or refused, and Limited those rejected because too many were in
	// flight.
	Failed, Limited int64
	// Hits and Misses count cache lookups, and Evicted the entries removed to make room.
	Hits, Misses, Evicted int64
	// Entries and Bytes are the cache's current number of answers and approximate size.
	Entries, Bytes int
	// InFlight and Sockets are the current numbers of upstream queries and open sockets.
	InFlight, Sockets int64
}

// Forwarder forwards DNS queries to upstream servers, and caches the answers, for all containers of a host.
type Forwarder struct {
	options ForwarderOptions
	cache   *cache

	ctx    context.Context // cancelled by Close
	cancel context.CancelFunc
	group  sync.WaitGroup // tracks all of the forwarder's goroutines

	mu      sync.Mutex // guards the fields below; never held during I/O
	closed  bool
	flights map[string]*flight
	peers   map[peerKey]*peer

	asked, shared, sent, timeouts, errors, strays atomic.Int64
	failed, limited, hits, misses                 atomic.Int64
	inFlight, sockets                             atomic.Int64
}

// NewForwarder returns a Forwarder. It starts no goroutines until the first query.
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

// Close closes the sockets, cancels the queries in flight and waits for them. Servers that use the Forwarder then fail
// all external queries. Close is idempotent and always returns nil.
func (f *Forwarder) Close() error {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.cancel()
	f.forget(func(peerKey) bool { return true }, errClosed)
	f.group.Wait()
	return nil
}

// Forget closes the sockets of all upstreams with the given Key, and fails their pending queries. Call it before
// deleting a network namespace, because open sockets keep the namespace alive. Close the Servers that query from that
// namespace first. Without Forget, a socket closes after it has been idle for 10 to 20 seconds.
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

// Statistics returns the forwarder's counters and current usage.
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

// spawn runs fn in a goroutine that Close waits for. If the forwarder is closed, it returns false without running fn.
func (f *Forwarder) spawn(fn func()) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.group.Go(fn)
	return true
}

// peer returns the sockets and health record of an upstream, creating the record if needed.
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

// cached returns a cached answer or nil, and counts the hit or miss.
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
