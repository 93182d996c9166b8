package networkdb

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// Limits on the state that other nodes can make this node store.
const (
	maxNodes       = 1 << 16
	maxNetworks    = 1 << 16
	maxAttachments = 1 << 20
	// maxUnknown is the maximum number of network memberships stored for nodes that memberlist has not reported yet.
	maxUnknown = 1 << 13
	// unknownTime is how long we remember that a node has joined a network while the node itself is unknown to
	// memberlist.
	unknownTime = 5 * time.Minute
)

// digestMeta is the memberlist metadata by which a node announces that it supports digests. Other implementations have
// no metadata and ignore ours.
const digestMeta = "libnetwork/digest/1"

// nodeAlive records that memberlist reports a node as alive.
func (s *state) nodeAlive(member *memberlist.Node, now time.Time) {
	n := s.nodes[member.Name]
	if n == nil {
		if len(s.nodes) >= maxNodes || len(member.Name) > MaxNameLength {
			s.refused++
			return
		}
		n = &node{name: member.Name, place: ringPosition(member.Name)}
		s.nodes[n.name] = n
	}
	n.member = *member
	n.member.Addr = bytes.Clone(member.Addr)
	n.member.Meta = bytes.Clone(member.Meta)
	n.digests = string(member.Meta) == digestMeta
	s.change(n, now, func() { n.alive, n.gone, n.replaced = true, false, s.isFormerSelf(n) })
	s.retireSameAddress(n, now)
}

// isFormerSelf reports whether n is this node's own entry from before a restart, under its old name. Other nodes may still
// think that it is alive.
func (s *state) isFormerSelf(n *node) bool {
	own := s.nodes[s.self]
	return own != nil && n != own && sameAddress(&n.member, &own.member)
}

// sameAddress reports whether two nodes have the same address and port.
func sameAddress(a, b *memberlist.Node) bool { return a.Port == b.Port && a.Addr.Equal(b.Addr) }

// sharingAddress returns the other nodes that have n's address, except for this node.
func (s *state) sharingAddress(n *node) (out []*node) {
	for _, other := range s.nodes {
		if other != n && other.name != s.self && sameAddress(&other.member, &n.member) {
			out = append(out, other)
		}
	}
	return out
}

// retireSameAddress records that n has replaced the other nodes at its address: one process has restarted under a new name.
func (s *state) retireSameAddress(n *node, now time.Time) {
	for _, other := range s.sharingAddress(n) {
		s.change(other, now, func() { other.replaced = true })
	}
}

// settleAddress decides which of the nodes that share n's address is the current one. We first assume that it is the node
// that memberlist reported last, but its reports can arrive out of order. So a replaced node becomes current again if it is
// alive while its successor is not, or if it joined later.
func (s *state) settleAddress(n *node, now time.Time) {
	if s.isFormerSelf(n) {
		return
	}
	all := append(s.sharingAddress(n), n)
	i := slices.IndexFunc(all, func(other *node) bool { return !other.replaced })
	if i < 0 {
		return
	}
	best := all[i]
	for _, other := range all {
		later := best.time != 0 && other.time > best.time
		if other.alive && !other.gone && (!best.alive || later) {
			best = other
		}
	}
	if best.replaced {
		s.retireSameAddress(best, now)
		s.change(best, now, func() { best.replaced = false })
	}
}

// nodeUpdated records a node's new metadata.
func (s *state) nodeUpdated(member *memberlist.Node) {
	if n := s.nodes[member.Name]; n != nil {
		n.digests = string(member.Meta) == digestMeta
	}
}

// nodeDead records that memberlist can no longer reach a node.
func (s *state) nodeDead(name string, now time.Time) {
	if n := s.nodes[name]; n != nil && name != s.self {
		s.change(n, now, func() { n.alive = false })
		s.settleAddress(n, now)
	}
}

// change calls edit, which sets the fields that determine a node's condition. It then updates the table entries that the
// node owns. They are visible while the node is active, hidden while it has failed, and dropped once it has left.
func (s *state) change(n *node, now time.Time, edit func()) {
	before := n.condition()
	edit()
	after := n.condition()
	if before == after {
		return
	}
	n.since = now
	for _, net := range s.networks {
		if after == left {
			s.detach(net, n.name)
			s.dropOwner(net, n.name)
			s.tidy(net)
			continue
		}
		if a := net.members[n.name]; a != nil && !a.leaving {
			a.expires = time.Time{} // memberlist has now reported the node, so its network membership no longer expires
		}
		s.refreshOwner(net, n.name)
	}
}

// nodeEvent applies a node's join or leave event, and reports whether it was new.
func (s *state) nodeEvent(e message.NodeEvent, now time.Time) bool {
	if e.Node == "" || (e.Presence != message.Join && e.Presence != message.Leave) || !s.networkClock.witness(e.Time) {
		s.refused++
		return false
	}
	n := s.nodes[e.Node]
	if n == nil || e.Time <= n.time {
		return false
	}
	if e.Node == s.self {
		if e.Presence == message.Leave { // a stale leave event from before this node restarted
			s.announceNode(message.Join)
		}
		return false
	}
	n.time = e.Time
	s.change(n, now, func() { n.gone = e.Presence == message.Leave })
	s.settleAddress(n, now)
	return true
}

// announceNode broadcasts that this node has joined or is leaving the cluster.
func (s *state) announceNode(p message.Presence) {
	e := message.NodeEvent{Presence: p, Time: s.networkClock.tick(), Node: s.self}
	if n := s.nodes[s.self]; n != nil {
		n.time = e.Time
	}
	s.announce("node "+s.self, e.Encode())
}

// networkEvent applies an event about a node joining or leaving a network, and reports whether it was new. The hearsay
// parameter is true if the event comes from another node's push-pull list instead of a broadcast.
func (s *state) networkEvent(e message.NetworkEvent, hearsay bool, now time.Time) bool {
	if !s.acceptable(e) {
		s.refused++
		return false
	}
	if e.Node == s.self {
		s.correctAttachment(e)
		return false
	}
	leaving := e.Presence == message.Leave
	known := s.nodes[e.Node]
	if known != nil && known.condition() == left {
		return false
	}
	var old *attachment
	if n := s.networks[e.Network]; n != nil {
		old = n.members[e.Node]
	}
	switch {
	case old == nil && leaving && hearsay:
		// A push-pull message says that a node has left a network, but we have no record of that node in the network.
		// Ignore the report, because our record of the departure may already have expired. Accepting the report would
		// recreate the record, and nodes of other implementations could then keep it alive forever.
		return false
	case old == nil && !s.room(known == nil):
		s.refused++
		return false
	case old != nil && e.Time < old.time:
		return false
	case old != nil && e.Time == old.time && (old.leaving || !leaving): // at the same time, only a leave overrides a join
		return false
	}
	n := s.network(e.Network)
	a := newAttachment(e.Node, e.Network, e.Time, leaving)
	a.since = now
	switch {
	case leaving:
		a.expires = now.Add(s.config.TombstoneTime + extraNetworkTime)
		s.dropOwner(n, e.Node)
	case known == nil:
		a.expires = now.Add(unknownTime)
	}
	s.setMember(n, e.Node, a)
	s.refreshOwner(n, e.Node)
	return true
}

func (s *state) acceptable(e message.NetworkEvent) bool {
	validNames := e.Network != "" && len(e.Network) <= MaxNameLength && e.Node != "" && len(e.Node) <= MaxNameLength
	return validNames && (e.Presence == message.Join || e.Presence == message.Leave) && s.networkClock.witness(e.Time)
}

// room reports whether the limits allow storing one more record of a node's membership in a network. The unknown
// parameter is true if memberlist has not yet reported that node; such records have an additional limit.
func (s *state) room(unknown bool) bool {
	if unknown && s.unknown >= maxUnknown {
		return false
	}
	return len(s.networks) < maxNetworks && s.attached < maxAttachments
}

// setMember stores a node's attachment to a network and updates the counters.
func (s *state) setMember(n *network, name string, a *attachment) {
	if n.members[name] == nil {
		s.attached++
		if s.nodes[name] == nil {
			s.unknown++ // never decremented; reap periodically recomputes the count
		}
	}
	n.members[name] = a
}

func (s *state) detach(n *network, name string) {
	if n.members[name] != nil {
		s.attached--
	}
	delete(n.members, name)
}

func newAttachment(name, network string, at uint64, leaving bool) *attachment {
	a := &attachment{time: at, leaving: leaving}
	if !leaving {
		a.sum = sumOf(at, name, network)
	}
	return a
}

// correctAttachment handles a received event that says that this node joined or left a network. If the event is wrong,
// it broadcasts the true state with a newer time.
func (s *state) correctAttachment(e message.NetworkEvent) {
	n := s.networks[e.Network]
	var mine *attachment
	if n != nil {
		mine = n.members[s.self]
	}
	if mine != nil && (e.Time < mine.time || (e.Time == mine.time && mine.leaving == (e.Presence == message.Leave))) {
		return
	}
	isMember := mine != nil && !mine.leaving
	if !isMember && e.Presence == message.Leave {
		return
	}
	presence := message.Leave
	if isMember {
		presence = message.Join
	}
	s.attach(s.network(e.Network), presence)
}

// attach records and broadcasts that this node joins or leaves a network.
func (s *state) attach(n *network, p message.Presence) {
	a := newAttachment(s.self, n.id, s.networkClock.tick(), p == message.Leave)
	a.since = time.Now()
	if a.leaving {
		a.expires = time.Now().Add(s.config.TombstoneTime + extraNetworkTime)
	}
	s.setMember(n, s.self, a)
	e := message.NetworkEvent{Presence: p, Time: a.time, Node: s.self, Network: n.id}
	s.announce(fmt.Sprintf("network %s %s", s.self, n.id), e.Encode())
}

// attachments returns a push-pull message that lists the networks that each known node has joined or recently left.
func (s *state) attachments() message.PushPull {
	p := message.PushPull{Time: s.networkClock.now, Node: s.self}
	for _, n := range s.networks {
		for name, a := range n.members {
			if s.nodes[name] != nil {
				p.Networks = append(p.Networks, message.NetworkEntry{Network: n.id, Time: a.time, Node: name, Leaving: a.leaving})
			}
		}
	}
	return p
}

// mergeAttachments merges the network memberships in another node's push-pull message into the state.
func (s *state) mergeAttachments(p message.PushPull, now time.Time) {
	if !s.networkClock.witness(p.Time) {
		s.refused++
		return
	}
	for _, entry := range p.Networks {
		e := message.NetworkEvent{Presence: message.Join, Time: entry.Time, Node: entry.Node, Network: entry.Network}
		if entry.Leaving {
			e.Presence = message.Leave
		}
		if n := s.networks[entry.Network]; s.networkEvent(e, true, now) && !entry.Leaving && n != nil && n.joined && s.plain(entry.Node) {
			n.silent = entry.Node
		}
	}
}

// plain reports whether the named node is known to lack support for digest exchanges. It returns false for an unknown
// node.
func (s *state) plain(name string) bool {
	n := s.nodes[name]
	return n != nil && !n.digests
}

// attachmentSum returns a checksum over the network memberships of all active nodes.
func (s *state) attachmentSum() (sum uint64) {
	for _, n := range s.networks {
		for name, a := range n.members {
			if s.nodes[name].condition() == active {
				sum += a.sum
			}
		}
	}
	return sum
}

// memberSum returns the checksum of the set of active nodes.
func (s *state) memberSum() (sum uint64) {
	for _, n := range s.nodes {
		if n.condition() == active {
			sum += n.place
		}
	}
	return sum
}
