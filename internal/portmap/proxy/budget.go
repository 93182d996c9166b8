package proxy

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// Bounds of a [Budget]. Half of the process's descriptors are kept back for what serves
// containers otherwise, and a connection takes two of the other half: its sockets to the
// client and to the container. A UDP client takes one only, and is counted as two.
// maxClients is for memory, of which a connection takes about 10 KiB.
const (
	keptBack   = 2
	perClient  = 2
	maxClients = 32768
)

// logInterval is how often the proxies of a budget log that they refuse clients.
const logInterval = time.Minute

// Budget bounds the clients of several proxies together, by connections of TCP and ports of
// UDP, and divides them as package places does: among containers, then among the ports of a
// container, then among the clients of a port.
type Budget struct {
	size int
	all  *connlimit.Level
	// logged is when a refusal was logged last, in nanoseconds since 1970.
	logged atomic.Int64

	refused, displaced atomic.Int64
}

// BudgetStatistics are those of all proxies of a budget, those that have ended too.
type BudgetStatistics struct {
	// Clients is how many connections, and UDP clients, there are now, and Size how many
	// there may be.
	Clients, Size int
	// Refused and Displaced are as in [Statistics].
	Refused, Displaced int64
}

// Statistics returns the counts so far.
func (b *Budget) Statistics() BudgetStatistics {
	return BudgetStatistics{Clients: b.all.Used(), Size: b.size, Refused: b.refused.Load(), Displaced: b.displaced.Load()}
}

// NewBudget returns the budget of a process that may have so many open descriptors
// (RLIMIT_NOFILE); 0 stands for a number that is not known.
func NewBudget(descriptors int) *Budget {
	size := maxClients
	if descriptors > 0 {
		size = min(maxClients, max(1, descriptors/keptBack/perClient))
	}
	return &Budget{size: size, all: connlimit.New(size)}
}

// Size returns how many clients there may be at a time.
func (b *Budget) Size() int { return b.size }

// enter takes a place for a client of the proxy, and counts what that comes to; nil is a
// refusal. The function end is called when the place goes to another client.
func (p *Proxy) enter(from netip.Addr, order connlimit.Order, end func()) (place *connlimit.Place, crowded bool) {
	budget := p.options.Quota.budget
	place, displaced := p.port.Enter(from, order, end)
	if displaced {
		p.displaced.Add(1)
		budget.displaced.Add(1)
	}
	if place == nil {
		p.refused.Add(1)
		budget.refused.Add(1)
	}
	return place, displaced || place == nil
}

// mayLog reports whether the last refusal was logged long ago, and counts this one as
// logged.
func (b *Budget) mayLog() bool {
	now, last := time.Now().UnixNano(), b.logged.Load()
	return now-last >= int64(logInterval) && b.logged.CompareAndSwap(last, now)
}

// Quota is the part of a budget that the proxies of one container may use.
type Quota struct {
	budget *Budget
	level  *connlimit.Level
}

// Quota returns the quota of another container.
func (b *Budget) Quota() *Quota { return &Quota{b, b.all.Below(0)} }
