package networkdb

import (
	"time"

	"github.com/docker/libnetwork/internal/swarm/networkdb/message"
)

// A Docker Engine drops the entries of a node that it does not know to be attached to the network, and gets them by the
// next bulk sync only, up to 30 s later. The attachment goes by memberlist's broadcasts, which are slower than entries.
// So entries that are for nodes without digests come with the attachments of their owners, and are told a second time.

const (
	// introduceFor is how long after an attachment the entries of its node come with it.
	introduceFor = 5 * time.Second
	// repeatAfter is when this node's first entries in a network are told again.
	repeatAfter = time.Second
)

// introductions returns the attachments of those nodes that own some of the events and have joined the network lately.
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

// tellAgain has this node's entries in a network told a second time, if it joined the network lately. The caller has the
// lock.
func (d *NetworkDB) tellAgain(n *network) {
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

// repeatOwn queues this node's entries in a network once more, if a node there has no digests to find them by.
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
