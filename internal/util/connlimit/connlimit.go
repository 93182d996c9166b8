// Package connlimit shares a fixed number of connection slots fairly among clients.
//
// As long as there are free places, every client gets one. Then those that have most give
// way to those that have less, at each [Level] from the top: a flood that comes from one
// client, or to one server, is not felt by the others.
package connlimit

import (
	"container/heap"
	"container/list"
	"net/netip"
	"sync"
)

// Level is one of several parts of a whole that compete for its places. From the top these
// may be: all connections of a process, those of a container, those of a port. Below the
// lowest one that is made by Below, the networks and addresses of clients are levels too. It
// is safe for concurrent use.
type Level struct {
	lock   *sync.Mutex // guards all levels of a whole
	parent *Level
	// used is how many places there are here and below. most bounds it; 0 is no bound.
	used, most int
	// children are those that have places, and index is the level's own place among them.
	children byUse
	index    int
	// named finds networks and addresses.
	named map[netip.Prefix]*Level
	name  netip.Prefix
	// places are those of an address. The first is given up first.
	places list.List
}

// New returns a whole with so many places.
func New(most int) *Level { return &Level{lock: new(sync.Mutex), most: most} }

// Below returns a new part of the level. It has at most so many places at a time; with 0
// only the levels above are bounded.
func (l *Level) Below(most int) *Level { return &Level{lock: l.lock, parent: l, most: most} }

// Used returns how many places are taken, here and below.
func (l *Level) Used() int {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.used
}

// Order says which place of a client is given up first.
type Order int

const (
	// NewestFirst is for clients whose end is noticed, as connections do: what has lasted is
	// worth more than what is new. A client that has as much as the others is refused more.
	NewestFirst Order = iota
	// SilentFirst is for clients that may or may not come again. Each is served: it takes
	// the place of an equal, or of its own, that was used longest ago.
	SilentFirst
)

// Place is what a client has.
type Place struct {
	client  *Level
	element *list.Element // nil once the place has been given back
	end     func()
}

// Enter takes a place for a client, which is known by its address; the zero address is that
// of another client each time. If there is none free,
// another client may be displaced: then Enter calls the function end that its place was
// taken with, which must return once the displaced client is disconnected. The result is nil
// if the client is refused.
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

// Leave gives the place back. If that has happened already, it does nothing.
func (p *Place) Leave() {
	p.client.lock.Lock()
	defer p.client.lock.Unlock()
	if p.element != nil {
		p.remove()
	}
}

// Use makes the place the last that its client gives up.
func (p *Place) Use() {
	p.client.lock.Lock()
	defer p.client.lock.Unlock()
	if p.element != nil {
		p.client.places.MoveToBack(p.element)
	}
}

// remove is Leave with the lock held.
func (p *Place) remove() {
	p.client.places.Remove(p.element)
	p.element = nil
	p.client.drop()
}

// networks are the lengths of the prefixes that clients are counted by, from the widest to
// the address itself: the owner of a network can come from all its addresses. A site gets a
// /48 of IPv6 at most as a rule (RFC 6177), and each of its links has a /64 (RFC 4291,
// section 2.5.1). With IPv4 a /24 is the smallest that providers route.
func networks(of netip.Addr) []int {
	if of.Is4() {
		return []int{24, 32}
	}
	return []int{48, 64, 128}
}

// client returns the level of an address, which has no places yet if it is new.
func (l *Level) client(from netip.Addr) *Level {
	from = from.Unmap().WithZone("")
	for _, length := range networks(from) {
		name, _ := from.Prefix(length) // the lengths fit
		next := l.named[name]
		if next == nil {
			next = l.Below(0)
			next.name = name
		}
		l = next
	}
	return l
}

// full returns the lowest level, from here up, that has no place left, or nil.
func (l *Level) full() *Level {
	for ; l != nil; l = l.parent {
		if l.most > 0 && l.used >= l.most {
			return l
		}
	}
	return nil
}

// victim returns the place below l that gives way to another one of the client; nil if
// there is none. With NewestFirst the other part must still have as much afterwards as
// the client's own, so that two do not take places from each other in turn.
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

// first returns the place that is given up first: one of the client that has most, in the
// network that has most, and so on.
func (l *Level) first() *Place {
	for len(l.children) > 0 {
		l = l.children[0]
	}
	return l.places.Front().Value.(*Place)
}

// add counts one more place here and above.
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

// drop counts one place less here and above.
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
