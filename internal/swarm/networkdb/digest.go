package networkdb

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// Maximum number of entry summaries, and maximum bytes of repair events, that one digest exchange sends. Any remaining
// differences between the two nodes are left for the next exchange.
const (
	maxSummaries   = 1 << 16
	maxRepairBytes = 1 << 20
	// exchangePause rate-limits the exchanges of the full member list that follow a checksum mismatch: it is the
	// minimum time between two of them. The limit is needed because member lists differ for a few seconds whenever a
	// node fails.
	exchangePause = 2 * time.Second
	// offerPackets is the maximum number of Offer packets that start an exchange. Each holds the checksums of at least
	// 15 networks.
	offerPackets = 8
	// answersPerSecond is the rate limit on answering Offer packets.
	answersPerSecond = 50
)

// tableSum returns the checksum of the network's entries whose owning nodes are active and have joined the network.
func (s *state) tableSum(n *network) (sum uint64) {
	for owner, h := range n.holdings {
		if s.compared(n, owner) {
			sum += h.sum
		}
	}
	return sum
}

// compared reports whether checksum comparisons include the entries that the named node owns. The entries of a failed
// node are excluded, because nodes expire them at different times and no node can tell which copy is right.
func (s *state) compared(n *network, owner string) bool {
	return n.attached(owner) && s.nodes[owner].condition() == active
}

// offer returns the messages that start a digest exchange with the named node, or with a random one if name is empty.
func (s *state) offer(name string) (out []sending) {
	peer := s.nodes[name]
	if name == "" {
		peer = s.randomComparer()
	}
	if peer == nil || peer.condition() != active || !peer.digests || peer.name == s.self {
		return nil
	}
	var shared []*network
	for _, n := range s.networks { // map order is random, so networks that do not fit now are covered by a later exchange
		if n.joined && n.attached(peer.name) {
			shared = append(shared, n)
		}
	}
	members, attachments := s.memberSum(), s.attachmentSum()
	for len(out) == 0 || (len(shared) > 0 && len(out) < offerPackets) {
		d := &message.Digest{Step: message.Offer, Node: s.self, Members: members, Attachments: attachments}
		for size := 64 + len(s.self); len(shared) > 0; shared = shared[1:] {
			n := shared[0]
			if size += len(n.id) + 24; size > s.config.packet() && len(d.Networks) > 0 {
				break
			}
			d.Networks = append(d.Networks, message.NetworkDigest{Network: n.id, Sum: s.tableSum(n)})
			d.Confirm = d.Confirm || n.differs
		}
		out = append(out, s.sendFitting(peer, message.Compound{Digest: d}.Encode()))
	}
	return out
}

// randomComparer returns a random node that supports digests, preferring one that shares a network with this node.
func (s *state) randomComparer() *node {
	var any, sharing []*node
	for _, p := range s.nodes {
		if p.name != s.self && p.digests && p.condition() == active {
			any = append(any, p)
		}
	}
	for _, n := range s.networks {
		if n.joined {
			for _, p := range s.peers(n) {
				if p.digests {
					sharing = append(sharing, p)
				}
			}
		}
	}
	if len(sharing) > 0 {
		any = sharing
	}
	if len(any) == 0 {
		return nil
	}
	return any[rand.IntN(len(any))]
}

// digest handles one step of a digest exchange and returns the messages to send in reply.
func (s *state) digest(d *message.Digest, now time.Time) []sending {
	peer := s.nodes[d.Node]
	if peer.condition() != active || d.Node == s.self {
		return nil
	}
	var out []sending
	if d.SendAttachments {
		out = append(out, s.sendFitting(peer, s.attachments().Encode()))
	}
	answer := &message.Digest{Step: d.Step + 1, Node: s.self}
	equal := &message.Digest{Step: message.Agreed, Node: s.self}
	var events [][]byte
	if d.Step == message.Offer && d.Attachments != s.attachmentSum() {
		answer.SendAttachments = true
		out = append(out, s.sendFitting(peer, s.attachments().Encode()))
	}
	for i := range d.Networks {
		n := s.joined(d.Networks[i].Network)
		if n == nil {
			continue
		}
		var next *message.NetworkDigest
		switch d.Step {
		case message.Offer:
			if next = s.answerOffer(n, &d.Networks[i], now); next == nil && d.Confirm {
				equal.Networks = append(equal.Networks, message.NetworkDigest{Network: n.id})
			}
		case message.Owners:
			n.compared, n.differs = now, true
			next = s.answerOwners(n, &d.Networks[i])
		case message.Entries:
			var more [][]byte
			next, more = s.answerEntries(n, &d.Networks[i], now)
			events = append(events, more...)
		case message.Want:
			events = append(events, s.answerWant(n, &d.Networks[i], now)...)
		case message.Agreed:
			n.compared, n.agreed, n.differs = now, now, false
		}
		if next != nil {
			answer.Networks = append(answer.Networks, *next)
		}
	}
	out = append(out, s.repairs(peer, events)...)
	if len(equal.Networks) > 0 {
		out = append(out, s.sendFitting(peer, message.Compound{Digest: equal}.Encode()))
	}
	if len(answer.Networks) > 0 || answer.SendAttachments {
		out = append(out, s.sendFitting(peer, message.Compound{Digest: answer}.Encode()))
	}
	return out
}

// repairs returns the messages that send a peer the events that it lacks. A small amount of data is sent as UDP
// packets, and a larger amount as one TCP message.
func (s *state) repairs(peer *node, events [][]byte) []sending {
	size := 0
	for i, e := range events {
		if size += len(e) + message.CompoundOverhead; size > maxRepairBytes && i > 0 {
			events = events[:i]
			break
		}
	}
	// Mark the message as a repair, by attaching a digest that holds only this node's name. A repair carries entries
	// that the receiver lacked in a digest exchange.
	mark := &message.Digest{Node: s.self}
	if len(events) > 0 && size > roundPackets*s.config.packet() {
		return []sending{{to: peer.member, data: message.Compound{Messages: events, Digest: mark}.Encode(), reliable: true}}
	}
	return pack(peer.member, events, mark, s.config.packet())
}

func (s *state) answerOffer(n *network, offered *message.NetworkDigest, now time.Time) *message.NetworkDigest {
	n.compared = now
	if n.differs = offered.Sum != s.tableSum(n); !n.differs {
		n.agreed = now
		return nil
	}
	next := &message.NetworkDigest{Network: n.id}
	for owner, h := range n.holdings {
		if s.compared(n, owner) && h.sum != 0 {
			next.Owners = append(next.Owners, message.OwnerDigest{Node: owner, Sum: h.sum})
		}
	}
	return next
}

func (s *state) answerOwners(n *network, theirs *message.NetworkDigest) *message.NetworkDigest {
	differs := map[string]bool{}
	for _, o := range theirs.Owners {
		h := n.holdings[o.Node]
		differs[o.Node] = h == nil || h.sum != o.Sum
	}
	next := &message.NetworkDigest{Network: n.id}
	for owner, h := range n.holdings {
		if _, listed := differs[owner]; !listed && s.compared(n, owner) && h.sum != 0 {
			differs[owner] = true
		}
	}
	room := maxSummaries
	for owner, differ := range differs {
		if differ && room > 0 {
			o := message.OwnerDigest{Node: owner, Entries: summaries(n.holdings[owner], room)}
			room -= len(o.Entries) + 1
			next.Owners = append(next.Owners, o)
		}
	}
	if len(next.Owners) == 0 {
		return nil
	}
	return next
}

// summaries returns a summary (key hash, time and checksum) of each entry that one node owns, including tombstones, in
// random order. The room parameter is the maximum number of summaries.
func summaries(h *holding, room int) []message.Summary {
	if h == nil {
		return nil
	}
	list := make([]message.Summary, 0, min(room, len(h.entries)))
	for _, e := range h.entries {
		if len(list) == room {
			break
		}
		list = append(list, message.Summary{Key: e.keySum, Time: e.time, Sum: e.sum})
	}
	return list
}

// answerEntries compares a peer's summaries with the local entries. It returns a request for the entries that this node
// lacks, and events for the ones that the peer lacks.
func (s *state) answerEntries(n *network, theirs *message.NetworkDigest, now time.Time) (*message.NetworkDigest, [][]byte) {
	var events [][]byte
	next := &message.NetworkDigest{Network: n.id}
	for _, o := range theirs.Owners {
		mine := byKeySum(n.holdings[o.Node])
		var want []uint64
		for _, their := range o.Entries {
			e := mine[their.Key]
			delete(mine, their.Key)
			// Request the peer's version if it is newer, or differs at the same Lamport time. Skip the tombstone of an
			// entry that this node never had.
			missing := e == nil && their.Sum != 0
			outdated := e != nil && (their.Time > e.time || (their.Time == e.time && their.Sum != e.sum))
			if missing || outdated {
				want = append(want, their.Key)
			}
			if e != nil && (e.time > their.Time || (e.time == their.Time && their.Sum != e.sum)) {
				events = append(events, e.event(n.id, message.Create, now).Encode())
			}
		}
		if len(o.Entries) < maxSummaries/2 { // send the entries that the peer did not list, unless its list may have been truncated
			for _, e := range mine {
				if !e.deleted {
					events = append(events, e.event(n.id, message.Create, now).Encode())
				}
			}
		}
		if len(want) > 0 {
			next.Owners = append(next.Owners, message.OwnerDigest{Node: o.Node, Want: want})
		}
	}
	if len(next.Owners) == 0 {
		return nil, events
	}
	return next, events
}

func byKeySum(h *holding) map[uint64]*entry {
	found := map[uint64]*entry{}
	if h != nil {
		for _, e := range h.entries {
			found[e.keySum] = e
		}
	}
	return found
}

func (s *state) answerWant(n *network, theirs *message.NetworkDigest, now time.Time) (events [][]byte) {
	for _, o := range theirs.Owners {
		mine := byKeySum(n.holdings[o.Node])
		for _, key := range o.Want {
			if e := mine[key]; e != nil {
				events = append(events, e.event(n.id, message.Create, now).Encode())
			}
		}
	}
	return events
}

// handleDigest processes one step of a digest exchange and sends the reply.
func (d *NetworkDB) handleDigest(step *message.Digest, now time.Time) {
	if step.Step < message.Offer || step.Step > message.Agreed {
		return
	}
	d.counters.steps[step.Step].Add(1)
	d.mu.Lock()
	var out []sending
	if step.Step != message.Offer || d.answers.take(now) {
		out = d.state.digest(step, now)
	}
	address := ""
	if peer := d.state.nodes[step.Node]; peer != nil && step.Step == message.Offer &&
		step.Members != d.state.memberSum() && now.Sub(d.exchanged) > exchangePause {
		d.exchanged = now
		address = peer.member.Address()
	}
	d.mu.Unlock()
	d.send(out)
	if address != "" {
		// The two nodes' member lists differ, so one of them has missed a membership change in memberlist's gossip.
		// Call Join, which makes them exchange their full lists.
		d.submit(func(context.Context) {
			if _, err := d.members.Join([]string{address}); err != nil {
				d.log.Debug("exchange members", "node", step.Node, "error", err)
			}
		})
	}
}

// compare starts digest exchanges until ctx is done: periodically with a random node, and immediately with each node
// that joins or recovers.
func (d *NetworkDB) compare(ctx context.Context) {
	// Delay the first exchange randomly, so that nodes started together do not run in lockstep.
	timer := time.NewTimer(rand.N(d.config.DigestInterval))
	defer timer.Stop()
	for {
		var names []string
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			names = []string{""}
			timer.Reset(d.config.DigestInterval)
		case <-d.returned.wake:
			names = d.returned.take()
		}
		for _, name := range names {
			d.mu.Lock()
			out := d.state.offer(name)
			d.mu.Unlock()
			d.send(out)
		}
	}
}

// rateLimiter is a per-second rate limiter.
type rateLimiter struct {
	perSecond int
	second    time.Time
	used      int
}

func (a *rateLimiter) take(now time.Time) bool {
	if now.Sub(a.second) >= time.Second {
		a.second, a.used = now, 0
	}
	a.used++
	return a.used <= a.perSecond
}

// callList is a queue of nodes with which to start a digest exchange immediately. It holds at most 16 nodes. A node
// that does not fit has to wait for a periodic exchange.
type callList struct {
	wake chan struct{} // buffer of one

	mu    sync.Mutex
	names []string
}

func (c *callList) add(name string) {
	const few = 16
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.names) < few && !slices.Contains(c.names, name) {
		c.names = append(c.names, name)
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *callList) take() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	names := c.names
	c.names = nil
	return names
}
