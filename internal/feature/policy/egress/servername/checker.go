// Package servername checks which site a TCP connection asks for, by the TLS server name or the HTTP host in the client's
// first bytes. It decides on the packets that the firewall has queued, and makes no system call.
//
// The client is hostile and can forge its own segments, so the checker must read the same bytes as the server:
//
//   - The stream starts where the server's SYN-ACK says. A SYN with data is dropped.
//   - Segments are accepted only in order, and a retransmission must repeat the bytes that were read.
//   - A connection leaves the queue only when the server has acknowledged the bytes that were judged.
//
// The segments of an unfinished ClientHello or header pass, because no server acts on them, and a client under Nagle's
// algorithm waits for their acknowledgement. The segment that finishes the message gets the verdict.
package servername

import (
	"bytes"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// maxGreeting is the most that a client may send before it has named a site. It is less than the kernel copies of one packet.
	maxGreeting = 60 << 10
	// maxBuffered is the most bytes that are kept for one container, and maxWaiting the most connections that it may have
	// under the check. Packets beyond either limit are dropped, and the client sends them again.
	maxBuffered, maxWaiting = 4 << 20, 1 << 14
	// maxReleased is the number of a container's released connections that are remembered, for their packets that are still in
	// the queue. It is more than the firewall queues for a container in one burst.
	maxReleased = 1 << 11
)

// How long a connection is remembered.
const (
	// handshakeTime applies while a SYN or a FIN is unanswered.
	handshakeTime = 30 * time.Second
	// silentTime applies while the client may still name a site.
	silentTime = time.Hour
	// lingerTime applies after the verdict.
	lingerTime = 2 * time.Second
)

// Connection identifies a TCP connection, as its client sees it.
type Connection struct{ Client, Server netip.AddrPort }

// Policy knows the containers and what they may reach. Its methods must not block.
type Policy interface {
	// Owner returns the ID of the container that has an address, or "" if none is known.
	Owner(client netip.Addr) string
	// Admit decides whether a container's connection may go on. The name is untrusted. It is empty if
	// the client has named no site although it must, or if its first bytes cannot be read.
	Admit(owner string, c Connection, name string) bool
}

// Checker follows the start of connections. It is not safe for concurrent use.
type Checker struct {
	policy   Policy
	flows    map[Connection]*flow
	accounts map[string]*account
	swept    time.Time
}

// account holds one container's share of the checker's memory.
type account struct {
	owner string
	// flows counts the container's entries in Checker.flows, and waiting those that are not released.
	flows, waiting int
	buffered       int
	// released lists the connections that were released last, the oldest first.
	released []*flow
}

// stage is how far the check of a connection has come.
type stage int

const (
	connecting stage = iota // the server has not answered the SYN
	reading
	judged // allowed, but the server has not acknowledged the bytes yet
	released
	denied
)

type flow struct {
	Connection
	account *account
	stage   stage
	// start is the sequence number of the client's first byte.
	start uint32
	// read holds the bytes from start on that have been passed to the server, as far as the verdict depends on them.
	read  []byte
	until time.Time
}

// New returns a Checker that knows no connection.
func New(policy Policy) *Checker {
	return &Checker{policy: policy, flows: make(map[Connection]*flow), accounts: make(map[string]*account)}
}

// Check returns the verdict for a queued packet. It keeps no reference to the packet.
func (c *Checker) Check(p netstate.QueuedPacket, now time.Time) netstate.QueueVerdict {
	verdict := c.check(p, now)
	switch {
	case p.Audit && verdict == netstate.QueueDrop:
		return netstate.QueuePass
	case p.Audit && verdict == netstate.QueueReset:
		return netstate.QueueRelease
	}

	return verdict
}

func (c *Checker) check(p netstate.QueuedPacket, now time.Time) netstate.QueueVerdict {
	c.sweep(now)

	s, ok := parseSegment(p.Packet)
	switch {
	case !ok:
		return netstate.QueueDrop
	case p.FromServer:
		return c.checkServer(c.flows[Connection{Client: s.to, Server: s.from}], s, now)
	case s.has(flagSYN):
		return c.checkSYN(s, now)
	}

	f := c.flows[Connection{Client: s.from, Server: s.to}]
	verdict := netstate.QueuePass
	switch {
	case len(s.data) == 0 && !s.has(flagURG), f != nil && f.stage == released:
	case f == nil, f.stage == denied: // without a flow, the start of the connection was not seen
		return netstate.QueueReset
	case s.has(flagURG): // the server would leave the urgent byte out of the stream
		verdict = c.decide(f, greeting{protocol: malformed}, now)
	default:
		verdict = c.checkData(f, s, now)
	}

	if f != nil && s.has(flagFIN|flagRST) {
		c.close(f, s, now)
	}

	return verdict
}

func (c *Checker) checkSYN(s segment, now time.Time) netstate.QueueVerdict {
	key := Connection{Client: s.from, Server: s.to}
	f := c.flows[key]
	switch {
	case len(s.data) > 0 || s.has(flagACK|flagURG): // a client with TCP Fast Open tries again without data
		return netstate.QueueDrop
	case f != nil && len(f.read) > 0: // the server may hold these bytes, so they must not be forgotten
		return netstate.QueueDrop
	case f != nil && f.stage <= reading && f.start == s.seq+1: // a retransmission
		return netstate.QueuePass
	case f != nil:
		c.forget(f)
	}

	owner := c.policy.Owner(s.from.Addr())
	a := c.accounts[owner]
	if owner == "" || (a != nil && a.waiting >= maxWaiting) {
		return netstate.QueueDrop
	}
	if a == nil {
		a = &account{owner: owner}
		c.accounts[owner] = a
	}

	a.flows++
	a.waiting++
	c.flows[key] = &flow{Connection: key, account: a, start: s.seq + 1, until: now.Add(handshakeTime)}

	return netstate.QueuePass
}

// checkData handles a client's segment with data, on a connection that is neither released nor denied.
func (c *Checker) checkData(f *flow, s segment, now time.Time) netstate.QueueVerdict {
	offset := s.seq - f.start
	switch {
	case f.stage == judged && int32(offset) >= int32(len(f.read)):
		return netstate.QueueJudged
	case f.stage == connecting, offset > uint32(len(f.read)):
		return netstate.QueueDrop
	}

	known := f.read[offset:]
	repeated := min(len(known), len(s.data))
	switch {
	case !bytes.Equal(known[:repeated], s.data[:repeated]):
		return c.decide(f, greeting{protocol: malformed}, now)
	case f.stage == judged:
		return netstate.QueueJudged
	case repeated == len(s.data):
		return netstate.QueuePass
	}

	fresh := s.data[repeated:]
	fresh = fresh[:min(len(fresh), maxGreeting-len(f.read))]
	if f.account.buffered+len(fresh) > maxBuffered {
		return netstate.QueueDrop
	}

	stream := fresh // most greetings fit into one segment, and then only the judged bytes are copied
	if len(f.read) > 0 {
		stream = append(f.read, fresh...)
	}

	g := readGreeting(stream)
	switch {
	case g.protocol == incomplete && len(stream) < maxGreeting:
		f.keep(stream)
		return netstate.QueuePass
	case g.protocol == incomplete:
		g.protocol = malformed
	}

	verdict := c.decide(f, g, now)
	if f.stage == judged {
		f.keep(stream[:max(g.size, len(f.read))])
	}

	return verdict
}

// keep records the bytes that have been read so far, which begin with those that it has.
func (f *flow) keep(stream []byte) {
	f.account.buffered += len(stream) - len(f.read)
	f.read = append(f.read, stream[len(f.read):]...)
}

// decide applies the policy to a client's greeting. A client that names a site is judged by that name on every port. One that
// names none is denied on the ports of HTTP and HTTPS, unless it speaks SSH.
func (c *Checker) decide(f *flow, g greeting, now time.Time) netstate.QueueVerdict {
	needsNoName := g.protocol == ssh || (g.protocol != malformed && !cnm.IsWebPort(f.Server.Port()))
	if (g.name == "" && needsNoName) || c.policy.Admit(f.account.owner, f.Connection, g.name) {
		f.stage = judged
		return netstate.QueueJudged
	}

	f.stage, f.until = denied, now.Add(lingerTime)

	return netstate.QueueReset
}

func (c *Checker) checkServer(f *flow, s segment, now time.Time) netstate.QueueVerdict {
	switch {
	case f == nil:
	case s.has(flagRST):
		c.close(f, s, now)
	case !s.has(flagACK):
	case s.has(flagSYN) && s.ack != f.start: // it answers another SYN, whose stream is not being read
		if f.stage == reading || f.stage == judged {
			f.stage = denied
		}
		return netstate.QueueDrop
	case s.has(flagSYN) && f.stage == connecting:
		f.stage, f.until = reading, now.Add(silentTime)
	case f.stage == judged && int32(s.ack-f.start) >= int32(len(f.read)):
		c.release(f, now)
		return netstate.QueueRelease
	}

	return netstate.QueuePass
}

// close handles a FIN or a reset. The other end may not get it, so bytes that were read are still kept for a while.
func (c *Checker) close(f *flow, s segment, now time.Time) {
	if f.stage == released {
		return
	}

	if len(f.read) == 0 && (s.has(flagRST) || (s.seq == f.start && len(s.data) == 0)) {
		c.forget(f)
	} else if soon := now.Add(handshakeTime); soon.Before(f.until) {
		f.until = soon
	}
}

func (c *Checker) release(f *flow, now time.Time) {
	a := f.account
	a.waiting--
	a.buffered -= len(f.read)
	f.stage, f.read, f.until = released, nil, now.Add(lingerTime)

	if a.released = append(a.released, f); len(a.released) > maxReleased {
		c.forget(a.released[0])
		a.released[0], a.released = nil, a.released[1:]
	}
}

// forget removes a flow, unless that has been done.
func (c *Checker) forget(f *flow) {
	if c.flows[f.Connection] != f {
		return
	}
	delete(c.flows, f.Connection)

	a := f.account
	a.buffered -= len(f.read)
	if f.stage != released {
		a.waiting--
	}
	if a.flows--; a.flows == 0 {
		delete(c.accounts, a.owner)
	}
}

// sweep forgets the expired flows, at most once in lingerTime.
func (c *Checker) sweep(now time.Time) {
	if now.Sub(c.swept) < lingerTime {
		return
	}

	c.swept = now
	for _, f := range c.flows {
		if now.After(f.until) {
			c.forget(f)
		}
	}
}
