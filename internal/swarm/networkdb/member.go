package networkdb

import (
	"strings"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// delegate implements memberlist's callbacks for messages and membership changes. Memberlist may hold its own locks
// while it calls them.
type delegate struct {
	db *NetworkDB
}

// NodeMeta implements memberlist.Delegate. It advertises that this node supports digest exchanges.
func (delegate) NodeMeta(int) []byte { return []byte(digestMeta) }

// NotifyMsg implements memberlist.Delegate. It handles a message from another node, or drops it if startup has not
// finished.
func (g delegate) NotifyMsg(data []byte) {
	if g.db.ready.Load() {
		g.db.receive(data)
	}
}

// GetBroadcasts implements memberlist.Delegate. It returns queued join and leave events for memberlist to send.
func (g delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return g.db.broadcasts.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate. It returns the list of which nodes have joined which networks, for a
// push-pull exchange.
func (g delegate) LocalState(bool) []byte {
	g.db.mu.Lock()
	defer g.db.mu.Unlock()
	return g.db.state.attachments().Encode()
}

// MergeRemoteState implements memberlist.Delegate. It merges another node's list of which nodes have joined which
// networks.
func (g delegate) MergeRemoteState(data []byte, _ bool) {
	kind, _, err := message.Decode(data)
	if err == nil && kind != message.TypePushPull {
		return
	}
	g.NotifyMsg(data)
}

// NotifyJoin implements memberlist.EventDelegate. It marks the node as alive and schedules a digest exchange with it.
func (g delegate) NotifyJoin(member *memberlist.Node) {
	g.db.mu.Lock()
	g.db.state.nodeAlive(member, time.Now())
	g.db.countNodes()
	g.db.mu.Unlock()
	if member.Name != g.db.config.NodeID {
		g.db.returned.add(member.Name)
	}
}

// NotifyLeave implements memberlist.EventDelegate. It marks the node as unreachable, which hides its entries.
func (g delegate) NotifyLeave(member *memberlist.Node) {
	g.db.mu.Lock()
	defer g.db.mu.Unlock()
	g.db.state.nodeDead(member.Name, time.Now())
	g.db.countNodes()
}

// NotifyUpdate implements memberlist.EventDelegate. It records whether the node supports digest exchanges.
func (g delegate) NotifyUpdate(member *memberlist.Node) {
	g.db.mu.Lock()
	defer g.db.mu.Unlock()
	g.db.state.nodeUpdated(member)
}

// countNodes caches the number of active nodes in the atomic d.active, from which memberlist's broadcast queue reads
// it. The queue cannot lock d.mu to count the nodes, because it may be called with d.mu already held.
func (d *NetworkDB) countNodes() {
	count := 0
	for _, n := range d.state.nodes {
		if n.condition() == active {
			count++
		}
	}
	d.active.Store(int64(count))
}

// broadcast is a node or network event in memberlist's broadcast queue.
type broadcast struct {
	name string
	data []byte
}

// Name implements memberlist.NamedBroadcast. The name identifies the node that the event is about. For a network event,
// it also identifies the network.
func (b *broadcast) Name() string { return b.name }

// Invalidates implements memberlist.Broadcast. A new event replaces a queued one with the same name.
func (b *broadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(*broadcast)
	return ok && o.name == b.name
}

// Message implements memberlist.Broadcast. It returns the encoded event.
func (b *broadcast) Message() []byte { return b.data }

// Finished implements memberlist.Broadcast. It does nothing.
func (*broadcast) Finished() {}

// logLines is a writer that forwards memberlist's log lines to slog. Each line starts with its level. Error lines are
// demoted to debug level, because most report conditions that this package handles anyway, and any host can cause some
// by sending garbage. Errors are also counted, and the last one is kept for Status.
type logLines struct{ db *NetworkDB }

// Write logs one line from memberlist: a warning at info level, and anything else at debug level.
func (l logLines) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if rest, ok := strings.CutPrefix(text, "[ERR] memberlist: "); ok {
		l.db.counters.errors.Add(1)
		l.db.counters.lastError.Store(&rest)
	}
	if strings.HasPrefix(text, "[WARN]") {
		l.db.log.Info(text)
	} else {
		l.db.log.Debug(text)
	}
	return len(line), nil
}
