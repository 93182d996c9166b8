package networkdb

import (
	"container/list"
)

// maxQueue is the maximum number of queued events per network. Other nodes recover dropped events through digests.
const maxQueue = 16384

// queued is an event to be sent to several nodes.
type queued struct {
	entryID
	owner string
	time  uint64
	data  []byte
	// level is the number of nodes known to have the event, because we sent it to them or received it from them.
	level int
	// next is true once the event has been sent to this node's successor on the hash ring.
	next bool
}

// queueID identifies the entry that an event is about. A newer event replaces a queued one with the same ID.
type queueID struct {
	entryID
	owner string
}

// queue holds a network's outgoing events. The events known to the fewest nodes come first. Among the events that no
// other node has yet, this node's own come first.
type queue struct {
	items  map[queueID]*list.Element // each element holds a *queued, and is in the list for that event's level
	levels []*list.List
}

func newQueue() *queue { return &queue{items: map[queueID]*list.Element{}} }

func (q *queue) len() int { return len(q.items) }

func (q *queue) level(n int) *list.List {
	for len(q.levels) <= n {
		q.levels = append(q.levels, list.New())
	}
	return q.levels[n]
}

// add queues an event, replacing any older event for the same entry. Events are grouped by how many nodes already have
// them. An urgent event goes to the front of its group, and any other to the back.
func (q *queue) add(item *queued, urgent bool) {
	id := queueID{item.entryID, item.owner}
	if at, ok := q.items[id]; ok {
		q.remove(at)
	}
	if len(q.items) >= maxQueue {
		q.dropOne()
	}
	if urgent {
		q.items[id] = q.level(item.level).PushFront(item)
	} else {
		q.items[id] = q.level(item.level).PushBack(item)
	}
}

func (q *queue) remove(at *list.Element) *queued {
	item, _ := at.Value.(*queued)
	q.levels[item.level].Remove(at)
	delete(q.items, queueID{item.entryID, item.owner})
	return item
}

// dropOne drops the event that the most nodes already have.
func (q *queue) dropOne() {
	for n := len(q.levels) - 1; n >= 0; n-- {
		if at := q.levels[n].Back(); at != nil {
			q.remove(at)
			return
		}
	}
}

// heard records that another node also has the queued event with the given ID and Lamport time. Since the other node
// forwards the event too, this node counts that as one of its own transmissions.
func (q *queue) heard(id queueID, time uint64) {
	at, ok := q.items[id]
	if !ok {
		return
	}
	if item, _ := at.Value.(*queued); item.time == time {
		q.remove(at)
		item.level++
		q.items[id] = q.level(item.level).PushBack(item)
	}
}

// listener is the kind of node that a gossip message is sent to: a random peer, this node's successor on the hash ring,
// or the only peer.
type listener int

const (
	someNode listener = iota // a random peer
	nextNode                 // this node's successor on the ring
	soleNode                 // the only peer, which is both a random peer and the successor
)

// take returns the events to send to one node, and increments the transmission count of each. The budget is the maximum
// total size in bytes; each event counts as its length plus the overhead argument. An event leaves the queue once two
// conditions hold: its transmission count has reached the limit argument, and it has been sent to this node's successor
// on the hash ring.
func (q *queue) take(to listener, budget, overhead, limit int) []*queued {
	var taken []*queued
	for n := 0; n < len(q.levels) && budget > 0; n++ {
		for at := q.levels[n].Front(); at != nil && budget > 0; {
			item, _ := at.Value.(*queued)
			this := at
			at = at.Next()
			switch need := len(item.data) + overhead; {
			case n >= limit && item.next:
				q.remove(this)
			case to == nextNode && item.next, to == someNode && n >= limit:
			case need > budget && len(taken) > 0:
				budget = 0
			default:
				budget -= need
				taken = append(taken, q.remove(this))
			}
		}
	}
	for _, item := range taken {
		item.level++
		item.next = item.next || to != someNode
		if item.level < limit || !item.next {
			q.items[queueID{item.entryID, item.owner}] = q.level(item.level).PushBack(item)
		}
	}
	return taken
}

func (q *queue) clear() { *q = *newQueue() }
