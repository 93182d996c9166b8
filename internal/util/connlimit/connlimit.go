// Package connlimit shares a fixed number of connection slots fairly among clients.
//
// While slots are free, every client gets one. Once they run out, a new connection can evict one from whichever client,
// or group of clients (see [Level]), holds the most slots. So a flood from one client, or to one server, does not
// affect the others.
package connlimit

import (
	"container/heap"
	"container/list"
	"net/netip"
	"sync"
)

// Level is a node in a tree of connection limits. Sibling nodes compete for their parent's connection slots. For
// example, the root can stand for a process, its children for containers, and their children for ports. [Level.Enter]
// adds further levels below its receiver, for the client's subnets and address. A Level is safe for concurrent use.
type Level struct {
	lock   *sync.Mutex // guards the whole tree
	parent *Level
	// The used field counts the connection slots taken at this level and its descendants. The "most" field is the
	// maximum for that count, or 0 for no limit.
	used, most int
	// children is a heap of the child levels that hold slots.
	children byUse
	// index is this level's position in its parent's heap.
	index int
	// named maps client networks and addresses to their child levels.
	named map[netip.Prefix]*Level
	name  netip.Prefix
	// places lists one client's connection slots (*Place), in eviction order. It is used only in a leaf level, which
	// stands for a single client address.
	places list.List
}

// New returns the root of a new tree of connection limits. The "most" parameter is the maximum number of connection
// slots in the whole tree.
func New(most int) *Level { return &Level{lock: new(sync.Mutex), most: most} }

// Below returns a new child level of l. The "most" parameter is the child's maximum number of connection slots. If that
// is 0, only the limits of the child's ancestors apply.
func (l *Level) Below(most int) *Level { return &Level{lock: l.lock, parent: l, most: most} }

// Used returns the number of connection slots in use at this level and its descendants.
func (l *Level) Used() int {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.used
}

// Order is an eviction policy: it selects which of a client's connections is evicted first.
type Order int

const (
	// NewestFirst evicts a client's newest connection first. It suits TCP, where connections close explicitly and a
	// long-lived connection is worth more than a new one. When no slot is free, a new connection is refused if its
	// client already holds about as many slots as the busiest other client.
	NewestFirst Order = iota
	// SilentFirst evicts the least recently used flow first. It suits UDP, where a flow can end without notice. A new
	// flow is admitted even when no slot is free. To make room, a flow of a busier client is evicted. If no client is
	// busier, a flow of the same client is evicted.
	SilentFirst
)

// Place is a connection slot that a client holds.
type Place struct {
	client  *Level
	element *list.Element // nil once the slot is released
	end     func()
}

// Enter takes a connection slot for the client with the given address, or returns nil if the client is refused. Each
// call with a zero address counts as a different client. The end callback is called if this slot is later evicted, and
// must block until its connection is closed.
//
// If no slot is free, Enter may evict another connection, by calling that connection's callback. The boolean result
// reports whether Enter evicted a connection.
func (l *Level) Enter(from netip.Addr, order Order, end func()) (p *Place, displaced bool) {
	l.lock.Lock()
	client := l.client(from)
	var victim *Place
	if full := client.full(); full != nil {
		if victim = full.victim(client, order); victim == nil {
			l.lock.Unlock()
			return nil, false
		}
		victim.remove()
	}
	p = &Place{client: client, end: end}
	if order == NewestFirst {
		p.element = client.places.PushFront(p)
	} else {
		p.element = client.places.PushBack(p)
	}
	client.add()
	l.lock.Unlock()
	if victim != nil {
		victim.end()
	}
	return p, victim != nil
}

// Leave releases the slot. Further calls do nothing.
func (p *Place) Leave() {
	p.client.lock.Lock()
	defer p.client.lock.Unlock()
	if p.element != nil {
		p.remove()
	}
}

// Use marks the slot as recently used. This moves the slot to the end of its client's eviction order.
func (p *Place) Use() {
	p.client.lock.Lock()
	defer p.client.lock.Unlock()
	if p.element != nil {
		p.client.places.MoveToBack(p.element)
	}
}

// remove releases the slot. The caller holds the lock.
func (p *Place) remove() {
	p.client.places.Remove(p.element)
	p.element = nil
	p.client.drop()
}

// networks returns the prefix lengths by which client addresses are grouped, from the widest subnet to a single
// address. Clients are grouped by subnet because whoever controls a subnet can connect from all of its addresses. An
// IPv6 site usually gets at most a /48 (RFC 6177), and each of its links a /64 (RFC 4291, section 2.5.1). In IPv4, a
// /24 is the smallest prefix that providers route.
func networks(of netip.Addr) []int {
	if of.Is4() {
		return []int{24, 32}
	}
	return []int{48, 64, 128}
}

// client returns the level for a client address, creating an empty one if needed.
func (l *Level) client(from netip.Addr) *Level {
	from = from.Unmap().WithZone("")
	for _, length := range networks(from) {
		name, _ := from.Prefix(length) // cannot fail: networks returns only prefix lengths that suit the address family
		next := l.named[name]
		if next == nil {
			next = l.Below(0)
			next.name = name
		}
		l = next
	}
	return l
}

// full searches l and then its ancestors, and returns the first level that has no free connection slot. It returns nil
// if all of them have room.
func (l *Level) full() *Level {
	for ; l != nil; l = l.parent {
		if l.most > 0 && l.used >= l.most {
			return l
		}
	}
	return nil
}

// victim returns the connection slot to evict from l's subtree to make room for the given client, or nil if none may be
// evicted. With NewestFirst, the slot must come from a branch that holds at least two more slots than the client's
// branch. Without that margin, two clients would keep evicting each other.
func (l *Level) victim(client *Level, order Order) *Place {
	ahead := 1
	if order == SilentFirst {
		ahead = 0
	}
	for l != client && len(l.children) > 0 {
		own := client
		for own.parent != l {
			own = own.parent
		}
		if l.children[0].used > own.used+ahead {
			return l.children[0].first()
		}
		l = own
	}
	if l == client && order == SilentFirst && l.used > 0 {
		return l.first()
	}
	return nil
}

// first returns the slot to evict first. At each level it descends into the child with the most slots.
func (l *Level) first() *Place {
	for len(l.children) > 0 {
		l = l.children[0]
	}
	return l.places.Front().Value.(*Place)
}

// add counts one more slot at this level and its ancestors.
func (l *Level) add() {
	for ; l != nil; l = l.parent {
		l.used++
		switch up := l.parent; {
		case up == nil:
		case l.used > 1:
			heap.Fix(&up.children, l.index)
		default:
			heap.Push(&up.children, l)
			if l.name.IsValid() {
				if up.named == nil {
					up.named = make(map[netip.Prefix]*Level)
				}
				up.named[l.name] = l
			}
		}
	}
}

// drop decrements the number of used connection slots at this level and its ancestors.
func (l *Level) drop() {
	for ; l != nil; l = l.parent {
		l.used--
		switch up := l.parent; {
		case up == nil:
		case l.used > 0:
			heap.Fix(&up.children, l.index)
		default:
			heap.Remove(&up.children, l.index)
			delete(up.named, l.name)
		}
	}
}
