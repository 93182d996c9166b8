package networkdb

import (
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// Docker Engine drops entries from a node until it knows that the node has joined the network, and then gets them only
// at the next bulk sync, up to 30 s later. Join events travel by memberlist's broadcasts, which are slower than
// entries. So for peers that do not support digests, a node's first entries are sent together with its join event, and
// are sent twice.

const (
	// introduceFor is the period after a node joins a network during which its entries are sent together with its join
	// event.
	introduceFor = 5 * time.Second
	// repeatAfter is how long a node waits after joining a network before it sends its entries a second time.
	repeatAfter = time.Second
)

// introductions returns an encoded join event for each node that owns one of the queued items and joined the network
// recently.
func (s *state) introductions(n *network, items []*queued, now time.Time) (messages [][]byte) {
	introduced := make(map[string]bool)
	for _, item := range items {
		a := n.members[item.owner]
		if introduced[item.owner] || a == nil || a.leaving || now.Sub(a.since) > introduceFor {
			continue
		}
		introduced[item.owner] = true
		e := message.NetworkEvent{Presence: message.Join, Time: a.time, Node: item.owner, Network: n.id}
		messages = append(messages, e.Encode())
	}
	return messages
}

// scheduleRepeat schedules a second transmission of this node's entries in a network that it has just joined. The caller
// must hold d.mu.
func (d *NetworkDB) scheduleRepeat(n *network) {
	if n.repeats || time.Since(n.members[d.state.self].since) > repeatAfter {
		return
	}
	n.repeats = true
	time.AfterFunc(repeatAfter, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.closed || !n.repeats {
			return
		}
		n.repeats = false
		if d.state.repeatOwn(n, time.Now()) {
			d.wake()
		}
	})
}

// repeatOwn queues this node's entries in a network for sending again, and reports whether it did. It does so only if
// the network has a peer that does not support digest exchanges, because such a peer cannot detect lost entries.
func (s *state) repeatOwn(n *network, now time.Time) bool {
	own := n.holdings[s.self]
	if !n.joined || own == nil {
		return false
	}
	for _, peer := range s.peers(n) {
		if peer.digests {
			continue
		}
		for _, e := range own.entries {
			s.enqueue(n, e, message.Create, 0, now)
		}
		return true
	}
	return false
}
