package networkdb

import (
	"log/slog"
	"maps"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// state is a node's view of the cluster, its networks and their entries. It does no I/O, and NetworkDB.mu guards it.
type state struct {
	self         string
	config       Config
	log          *slog.Logger
	nodes        map[string]*node
	networks     map[string]*network
	networkClock clock
	tableClock   clock
	watchers     map[*watcher]bool
	// announce queues a node or network event for memberlist to broadcast. It replaces any queued event of the same
	// name.
	announce func(name string, data []byte)
	// The bytes field is the total size of all entries. The attached field counts the stored network memberships. The
	// unknown field counts the memberships of nodes that memberlist has not reported.
	bytes, attached, unknown int
	// refused counts events that were malformed or exceeded a limit.
	refused uint64
}

// condition is the state of a node in the cluster.
type condition int

const (
	active condition = iota
	failed           // memberlist cannot reach the node, but it may come back with its entries intact
	left             // the node announced that it left, or another node now has its address
)

func (s condition) String() string { return [...]string{"active", "failed", "left"}[s] }

// node is the state of one cluster node.
type node struct {
	name string
	// member is memberlist's record of the node.
	member memberlist.Node
	// The alive field is true if memberlist reports the node as reachable. The gone field is true if the node has left
	// the cluster.
	alive, gone bool
	// replaced is true if another node has taken over this node's address. The node then counts as having left, regardless
	// of its own events, which may arrive late.
	replaced bool
	// time is the Lamport time of the node's last join or leave event.
	time uint64
	// since is the time of the node's last transition between the states active, failed and left.
	since time.Time
	// digests is true if the node supports digest exchanges.
	digests bool
	// place is the node's position on the hash ring.
	place uint64
}

func (n *node) condition() condition {
	switch {
	case n == nil:
		return left
	case n.gone, n.replaced:
		return left
	case !n.alive:
		return failed
	}
	return active
}

// network is the state of one network: its attached nodes and, if this node has joined it, its entries.
type network struct {
	id string
	// members records the nodes that have joined or recently left the network, by node name.
	members map[string]*attachment
	// joined is true if this node has joined the network. The fields below are empty while it is false.
	joined   bool
	holdings map[string]*holding // the table entries, grouped by the name of the node that owns them
	slots    map[entryID]*slot
	queue    *queue
	// silent is the name of a node whose entries this node may have missed, and must fetch in a bulk sync. It is empty
	// if there is none. It is set when a node's join event was lost, and only a later push-pull exchange revealed the
	// join. It is never set for a node that supports digest exchanges.
	silent string
	// synced is true if all entries have been exchanged with another node since
	// joining.
	synced bool
	// The compared field is the time of the last digest exchange. The agreed field is the time of the last exchange
	// that found no difference; until there is one, it is the time of joining.
	compared, agreed time.Time
	// differs is true if the last digest exchange found a difference.
	differs bool
	// repeats is true while a second transmission of this node's entries is scheduled; see scheduleRepeat.
	repeats bool
}

// attachment records that a node has joined or left a network.
type attachment struct {
	time    uint64
	leaving bool
	// since is when this node learned of the join or leave.
	since time.Time
	// expires is when this record is removed. It is set in two cases: the node has left the network, or memberlist has
	// not yet reported the node. Otherwise it is zero.
	expires time.Time
	sum     uint64
}

// holding is the set of table entries that one node owns in a network.
type holding struct {
	entries map[entryID]*entry
	// sum is the sum of the entries' checksums.
	sum uint64
	// orphaned is the time at which this node noticed that the node that owns these entries is not a member of the
	// network. It is zero while the owning node is a member.
	orphaned time.Time
}

// slot holds all versions of one key of a table.
type slot struct {
	// versions holds each node's version of the entry, keyed by node name. Usually only one node has written the key.
	versions map[string]*entry
	// shown is the visible version, as last reported to watchers, or nil.
	shown *entry
}

func newState(c Config) *state {
	return &state{
		self: c.NodeID, config: c, log: c.Logger,
		nodes: map[string]*node{}, networks: map[string]*network{}, watchers: map[*watcher]bool{},
	}
}

// network returns the network with the given ID, creating it if needed.
func (s *state) network(id string) *network {
	n, ok := s.networks[id]
	if !ok {
		n = &network{id: id, members: map[string]*attachment{}}
		s.networks[id] = n
	}
	return n
}

// joined returns the network if this node has joined it, or else nil.
func (s *state) joined(id string) *network {
	if n := s.networks[id]; n != nil && n.joined {
		return n
	}
	return nil
}

// attached reports whether the named node has joined the network and not left it, even if the node is unreachable.
func (n *network) attached(name string) bool {
	a := n.members[name]
	return a != nil && !a.leaving
}

// peers returns the other active nodes that are attached to a network.
func (s *state) peers(n *network) []*node {
	var found []*node
	for name := range n.members {
		if peer := s.nodes[name]; name != s.self && n.attached(name) && peer.condition() == active {
			found = append(found, peer)
		}
	}
	return found
}

// visible reports whether readers may see an entry: it is not deleted, and the node that owns it is active and has
// joined the network.
func (s *state) visible(n *network, e *entry) bool {
	return !e.deleted && n.attached(e.owner) && s.nodes[e.owner].condition() == active
}

// refresh chooses which node's version of a key readers see, and notifies watchers if that changed.
func (s *state) refresh(n *network, id entryID) {
	place := n.slots[id]
	if place == nil {
		return
	}
	var best *entry
	for _, e := range place.versions {
		if !s.visible(n, e) {
			continue
		}
		if best == nil || e.time > best.time || (e.time == best.time && e.owner > best.owner) {
			best = e
		}
	}
	before := place.shown
	place.shown = best
	if len(place.versions) == 0 {
		delete(n.slots, id)
	}
	if !sameToReader(before, best) {
		s.notify(subject{n.id, id}, before, best)
	}
}

func (s *state) notify(about subject, from, to *entry) {
	for w := range s.watchers {
		if w.matches(about) {
			w.offer(about, from, to)
		}
	}
}

// refreshOwner re-evaluates which of the named node's entries in a network readers may see, and notifies watchers of
// any change.
func (s *state) refreshOwner(n *network, owner string) {
	if h := n.holdings[owner]; h != nil {
		for id := range h.entries {
			s.refresh(n, id)
		}
	}
}

// put stores an entry, replacing the previous version from the same node.
func (s *state) put(n *network, e *entry) {
	h := n.holdings[e.owner]
	if h == nil {
		h = &holding{entries: map[entryID]*entry{}}
		n.holdings[e.owner] = h
	}
	if old := h.entries[e.entryID]; old != nil {
		h.sum -= old.sum
		s.bytes -= old.size()
	}
	h.entries[e.entryID] = e
	h.sum += e.sum
	s.bytes += e.size()
	place := n.slots[e.entryID]
	if place == nil {
		place = &slot{versions: map[string]*entry{}}
		n.slots[e.entryID] = place
	}
	place.versions[e.owner] = e
	s.refresh(n, e.entryID)
}

// drop removes an entry from this node's state without leaving a tombstone.
func (s *state) drop(n *network, e *entry) {
	h := n.holdings[e.owner]
	delete(h.entries, e.entryID)
	h.sum -= e.sum
	s.bytes -= e.size()
	if len(h.entries) == 0 {
		delete(n.holdings, e.owner)
	}
	if place := n.slots[e.entryID]; place != nil {
		delete(place.versions, e.owner)
	}
	s.refresh(n, e.entryID)
}

// dropOwner removes all entries that the named node owns in a network.
func (s *state) dropOwner(n *network, owner string) {
	if h := n.holdings[owner]; h != nil {
		for e := range maps.Values(maps.Clone(h.entries)) {
			s.drop(n, e)
		}
	}
}

// tidy forgets a network once no node is recorded as having joined or left it.
func (s *state) tidy(n *network) {
	if !n.joined && len(n.members) == 0 {
		delete(s.networks, n.id)
	}
}

// enqueue queues an entry for gossip. This node's own entries go ahead of those of other nodes.
//
// The "level" parameter is the number of nodes assumed to have the entry already, so a higher value means fewer
// transmissions. It is nonzero for an entry found by a digest exchange, because most nodes probably have that entry.
func (s *state) enqueue(n *network, e *entry, action message.Action, level int, now time.Time) {
	n.queue.add(&queued{
		entryID: e.entryID, owner: e.owner, time: e.time, level: level,
		data: e.event(n.id, action, now).Encode(),
	}, e.owner == s.self)
}
