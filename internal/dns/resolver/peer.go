package resolver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Limits and timers for each upstream.
const (
	peerPorts   = 4  // maximum UDP sockets, including those that accept no more queries
	peerStreams = 2  // maximum TCP connections
	peerBusy    = 32 // pending queries per socket before another is opened
	// peerReserved is the number of sockets per protocol (UDP and TCP) that each upstream is guaranteed, even if the
	// forwarder has reached ForwarderOptions.MaxSockets.
	peerReserved = 1
	// peerFailures is the number of consecutive failures after which an upstream is considered down and queried last.
	// It is more than one because a single lost datagram is not the server's fault.
	peerFailures = 2
	// peerDown is the interval between probes of an upstream that is down. It is short, so that a server that recovers
	// is soon used again.
	peerDown = 5 * time.Second
	// peerPlain is how long EDNS stays off for a server that ignored a query with an OPT record. EDNS is tried again
	// afterwards, because the datagram may just have been lost, or the server, often a router, may have been replaced.
	peerPlain = 10 * time.Minute
	// peersKept is how many upstreams the forwarder tracks before it starts to forget the unused ones.
	peersKept = 256
)

// Errors that are not an upstream's fault.
var (
	errSockets = errors.New("too many sockets to name servers")
	errPruned  = errors.New("name server was idle")
)

// peerKey identifies an upstream.
type peerKey struct {
	key     string
	address netip.AddrPort
}

// peer holds an upstream's sockets and health.
type peer struct {
	forwarder *Forwarder
	address   string
	udp, tcp  pool

	mu       sync.Mutex // guards the fields below
	failures int        // consecutive failures
	heard    time.Time  // when the upstream last answered
	probe    time.Time  // when to check whether a down upstream has recovered
	plain    time.Time  // queries to the upstream omit EDNS until this time
}

// pool holds an upstream's UDP or TCP sockets.
type pool struct {
	// dial is a lock held while a socket is opened. Other queries wait for it, since they may be able to use the new
	// socket.
	dial chan struct{}

	mu    sync.Mutex
	lines []*upstreamConn // open sockets, including those that accept no more queries
	gone  error           // set once the pool is closed
}

func newPeer(f *Forwarder, address netip.AddrPort) *peer {
	p := &peer{forwarder: f, address: address.String()}
	p.udp.dial, p.tcp.dial = make(chan struct{}, 1), make(chan struct{}, 1)
	return p
}

func (p *peer) pool(stream bool) *pool {
	if stream {
		return &p.tcp
	}
	return &p.udp
}

// pick returns the pool's least busy usable socket, or nil if there is none. The second result is true if the caller
// should open another socket. The "most" parameter is the maximum size of the pool.
func (p *pool) pick(most int) (found *upstreamConn, more bool) {
	now := time.Now()
	var old []*upstreamConn
	p.mu.Lock()
	least, start := 0, 0
	if len(p.lines) > 0 {
		start = rand.IntN(len(p.lines))
	}
	for i := range p.lines {
		l := p.lines[(start+i)%len(p.lines)]
		pending, ok := l.load(now)
		if !ok {
			old = append(old, l)
		} else if found == nil || pending < least {
			found, least = l, pending
		}
	}
	more = len(p.lines) < most && (found == nil || least >= peerBusy)
	p.mu.Unlock()
	for _, l := range old {
		l.retire()
	}
	return found, more || found == nil
}

// line returns a socket to the upstream: TCP if the stream parameter is true, and otherwise UDP. The fresh result is
// true if the socket was opened for this query.
func (p *peer) line(ctx context.Context, u Upstream, stream bool) (l *upstreamConn, fresh bool, err error) {
	pool, most := p.pool(stream), peerPorts
	if stream {
		most = peerStreams
	}
	l, more := pool.pick(most)
	if !more {
		return l, false, nil
	}
	select {
	case pool.dial <- struct{}{}:
	default:
		if l != nil {
			return l, false, nil
		}
		select {
		case pool.dial <- struct{}{}:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
	defer func() { <-pool.dial }()
	if l, more = pool.pick(most); !more {
		return l, false, nil
	}
	made, err := p.connect(ctx, u, stream)
	if errors.Is(err, errSockets) && l != nil {
		return l, false, nil
	}
	return made, true, err
}

// connect opens a socket to the upstream and starts its reader.
func (p *peer) connect(ctx context.Context, u Upstream, stream bool) (*upstreamConn, error) {
	f := p.forwarder
	if f.sockets.Add(1) > int64(f.options.MaxSockets) && p.pool(stream).size() >= peerReserved {
		f.sockets.Add(-1)
		return nil, errSockets
	}
	network, dial := "udp", u.Dial
	if stream {
		network = "tcp"
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, network, p.address)
	if err != nil {
		f.sockets.Add(-1)
		return nil, fmt.Errorf("connect to %s by %s: %w", p.address, network, err)
	}
	now := time.Now()
	l := &upstreamConn{peer: p, conn: conn, stream: stream, born: now, used: now, pending: make(map[uint16]*exchange)}
	if err := p.pool(stream).add(l); err != nil {
		_ = conn.Close()
		f.sockets.Add(-1)
		return nil, err
	}
	if !f.spawn(l.read) {
		l.close(errClosed)
		return nil, errClosed
	}
	return l, nil
}

func (p *pool) size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lines)
}

// add adds a socket to the pool. It fails if the pool is closed, since nothing would close the socket then.
func (p *pool) add(l *upstreamConn) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone == nil {
		p.lines = append(p.lines, l)
	}
	return p.gone
}

// remove removes a closed socket from its pool.
func (p *peer) remove(l *upstreamConn) {
	pool := p.pool(l.stream)
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if i := slices.Index(pool.lines, l); i >= 0 {
		pool.lines = slices.Delete(pool.lines, i, i+1)
		p.forwarder.sockets.Add(-1)
	}
}

// close closes all sockets and prevents new ones.
func (p *peer) close(why error) {
	for _, pool := range []*pool{&p.udp, &p.tcp} {
		pool.mu.Lock()
		pool.gone = why
		lines := slices.Clone(pool.lines)
		pool.mu.Unlock()
		for _, l := range lines {
			l.close(why)
		}
	}
}

// prune marks an upstream's socket pools as closed if both are empty, so that the forwarder can forget the upstream. It
// reports whether it closed them.
func (p *peer) prune() bool {
	p.udp.mu.Lock()
	defer p.udp.mu.Unlock()
	p.tcp.mu.Lock()
	defer p.tcp.mu.Unlock()
	if len(p.udp.lines)+len(p.tcp.lines) > 0 {
		return false
	}
	p.udp.gone, p.tcp.gone = errPruned, errPruned
	return true
}

// ask sets the query's ID, sends it and returns the raw answer. The buffer "framed" holds two bytes for the TCP length
// prefix, followed by the message.
func (p *peer) ask(ctx context.Context, u Upstream, framed, question []byte, stream bool) reply {
	for {
		l, fresh, err := p.line(ctx, u, stream)
		if errors.Is(err, errPruned) && ctx.Err() == nil {
			p = p.forwarder.peer(u)
			continue
		}
		if err != nil {
			return reply{err: err}
		}
		r := l.ask(ctx, framed, question)
		if r.err == nil || ctx.Err() != nil || !l.spent(r.err, fresh) {
			return r
		}
	}
}

// ask sends a query on this socket and waits for the answer.
func (l *upstreamConn) ask(ctx context.Context, framed, question []byte) reply {
	answers := make(chan *exchange, 1)
	e := &exchange{question: question, done: answers}
	if err := l.start(e, framed); err != nil {
		return reply{err: err}
	}
	defer l.end(e)
	select {
	case <-answers:
		return e.reply
	case <-ctx.Done():
		return reply{err: ctx.Err()}
	}
}

// succeeded records that the upstream has answered.
func (p *peer) succeeded() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failures, p.heard = 0, time.Now()
}

// failed records that a query to the upstream has failed, and reports whether the upstream has just been marked down as
// a result. The "since" parameter is the time at which the query was sent. The failure is ignored if the upstream has
// answered another query after that time. With a zero time, the failure always counts.
func (p *peer) failed(since time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !since.IsZero() && p.heard.After(since) {
		return false
	}
	p.failures++
	if p.failures == peerFailures {
		p.probe = time.Now().Add(peerDown)
	}
	return p.failures == peerFailures
}

// state reports whether the upstream is considered up, and if not, whether it is time to probe it.
func (p *peer) state(now time.Time) (up, probe bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures < peerFailures {
		return true, false
	}
	if now.Before(p.probe) {
		return false, false
	}
	p.probe = now.Add(peerDown)
	return false, true
}

// refusesEDNS records that the upstream answers only queries without an OPT record.
func (p *peer) refusesEDNS() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.plain = time.Now().Add(peerPlain)
}

// takesEDNS reports whether the upstream may be sent queries with an OPT record.
func (p *peer) takesEDNS(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.After(p.plain)
}
