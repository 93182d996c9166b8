package networkdb

import (
	"cmp"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// Status is a snapshot of a database's state, for diagnostics and metrics.
type Status struct {
	Node string `json:"node"`
	// NetworkClock is the Lamport clock for node and network events, and TableClock is the Lamport clock for table
	// entries.
	NetworkClock uint64 `json:"networkClock"`
	TableClock   uint64 `json:"tableClock"`
	// Bytes is the total size of all entries, and MaxBytes its limit.
	Bytes    int             `json:"bytes"`
	MaxBytes int             `json:"maxBytes"`
	Nodes    []NodeStatus    `json:"nodes"`
	Networks []NetworkStatus `json:"networks"`
	// ClusterQueue is the number of node and network events waiting to be sent.
	ClusterQueue int `json:"clusterQueue"`
	// Work is the number of tasks waiting for a worker.
	Work int `json:"work"`
	// Watchers is the number of active watches.
	Watchers int `json:"watchers"`
	// Backlog is the number of entry changes that are waiting to be delivered to callers of Watch.
	Backlog int `json:"backlog"`
	// Refused counts messages and events that were malformed or exceeded a limit.
	Refused uint64 `json:"refused"`
	// Unsent counts messages that the transport failed to send.
	Unsent uint64 `json:"unsent"`
	// Dropped counts tasks that were discarded because the worker queue was full.
	Dropped uint64 `json:"dropped"`
	// Errors counts memberlist's packet and stream errors, such as nodes that do not reply and messages encrypted with
	// an unknown key. LastError is the text of the latest one.
	Errors    uint64        `json:"errors"`
	LastError string        `json:"lastError,omitempty"`
	Sent      TrafficStatus `json:"sent"`
	// Steps counts the digest messages received, by step: Offer, Owners, Entries, Want and Agreed.
	Steps [5]uint64 `json:"steps"`
}

// TrafficStatus counts sent traffic. Only streams that this node opened are counted.
type TrafficStatus struct {
	Packets     uint64 `json:"packets"`
	PacketBytes uint64 `json:"packetBytes"`
	Streams     uint64 `json:"streams"`
	StreamBytes uint64 `json:"streamBytes"`
}

// NodeStatus describes one cluster node.
type NodeStatus struct {
	Name string `json:"name"`
	// Address is the node's IP address and port.
	Address string `json:"address"`
	// Standing is "active", "failed" or "left". Since is when it last changed.
	Standing string    `json:"standing"`
	Since    time.Time `json:"since"`
	// Condition is "active", "failed" or "left". It duplicates Standing, because different releases used different
	// names for this field.
	Condition string `json:"condition"`
	// Compares is true if the node supports digest exchanges.
	Compares bool `json:"compares"`
}

// NetworkStatus describes one network.
type NetworkStatus struct {
	ID string `json:"id"`
	// Peers lists the active nodes that have joined the network. The remaining fields of this struct are zero if the
	// local node has not joined the network.
	Peers  []string `json:"peers"`
	Joined bool     `json:"joined"`
	// Synced is true if this node has exchanged all of the network's entries with another node since joining the
	// network.
	Synced bool `json:"synced"`
	// Entries is the number of visible entries, by table.
	Entries map[string]int `json:"entries,omitempty"`
	// Hidden is the number of table entries that are stored but not visible. An entry is hidden if the node that owns
	// it has failed, or if another node has a newer entry for the same key. Tombstones is the number of remembered
	// deletions.
	Hidden     int `json:"hidden"`
	Tombstones int `json:"tombstones"`
	// Queue is how many events wait to be sent.
	Queue int `json:"queue"`
	// Compared is the time of the last digest exchange, or zero if there was none. Lag is zero if the checksums matched
	// in that exchange. Otherwise Lag is the time since they last matched or, if they never have, since this node
	// joined the network.
	Compared time.Time     `json:"compared"`
	Lag      time.Duration `json:"lag"`
}

// Status returns a snapshot of the database's state.
func (d *NetworkDB) Status() Status {
	now := time.Now()
	d.mu.Lock()
	s := d.state.status(now)
	d.mu.Unlock()
	s.ClusterQueue, s.Work = d.broadcasts.NumQueued(), len(d.work)
	s.Errors = d.counters.errors.Load()
	if last := d.counters.lastError.Load(); last != nil {
		s.LastError = *last
	}
	s.Unsent, s.Dropped = d.counters.unsent.Load(), d.counters.dropped.Load()
	for i := range s.Steps {
		s.Steps[i] = d.counters.steps[message.Step(i)+message.Offer].Load() //nolint:gosec // from 0 to 4
	}
	s.Sent = TrafficStatus{
		Packets: d.transport.packets.Load(), PacketBytes: d.transport.packetBytes.Load(),
		Streams: d.transport.streams.Load(), StreamBytes: d.transport.streamBytes.Load(),
	}
	return s
}

func (s *state) status(now time.Time) Status {
	out := Status{
		Node: s.self, NetworkClock: s.networkClock.now, TableClock: s.tableClock.now,
		Bytes: s.bytes, MaxBytes: s.config.MaxBytes, Refused: s.refused, Watchers: len(s.watchers),
	}
	for w := range s.watchers {
		out.Backlog += w.backlog()
	}
	for _, n := range s.nodes {
		out.Nodes = append(out.Nodes, NodeStatus{
			Name: n.name, Address: n.member.Address(), Standing: n.condition().String(), Condition: n.condition().String(),
			Since: n.since, Compares: n.digests,
		})
	}
	for _, n := range s.networks {
		out.Networks = append(out.Networks, s.networkStatus(n, now))
	}
	slices.SortFunc(out.Nodes, func(a, b NodeStatus) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(out.Networks, func(a, b NetworkStatus) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

func (s *state) networkStatus(n *network, now time.Time) NetworkStatus {
	out := NetworkStatus{ID: n.id, Joined: n.joined, Synced: n.synced, Compared: n.compared}
	for name := range n.members {
		if n.attached(name) && s.nodes[name].condition() == active {
			out.Peers = append(out.Peers, name)
		}
	}
	slices.Sort(out.Peers)
	if !n.joined {
		return out
	}
	out.Queue = n.queue.len()
	if n.differs {
		out.Lag = now.Sub(n.agreed)
	}
	out.Entries = map[string]int{}
	for id, place := range n.slots {
		for _, e := range place.versions {
			switch {
			case e.deleted:
				out.Tombstones++
			case e != place.shown:
				out.Hidden++
			}
		}
		if place.shown != nil {
			out.Entries[id.table]++
		}
	}
	return out
}
