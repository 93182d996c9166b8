package proxy

import (
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// Constants that determine the size of a [Budget]. Proxies may use half of the process's file descriptors. Each client
// counts as two descriptors, because a TCP connection needs one socket to the client and one to the container. A UDP
// flow counts the same, although it needs only one. maxClients limits memory use, at about 10 KiB per connection.
const (
	keptBack   = 2
	perClient  = 2
	maxClients = 32768
)

// logInterval is the minimum time between log messages about refused clients.
const logInterval = time.Minute

// Budget limits the TCP connections and UDP flows of several proxies together. It shares them fairly through package
// connlimit: among containers, then among a container's ports, then among a port's clients.
type Budget struct {
	size int
	all  *connlimit.Level
	// logged is the time of the last logged refusal, in Unix nanoseconds.
	logged atomic.Int64

	refused, displaced atomic.Int64
}

// BudgetStatistics holds the combined statistics of a budget's proxies, including stopped ones.
type BudgetStatistics struct {
	// Clients is the current number of connections and UDP flows, and Size the maximum.
	Clients, Size int
	// The Refused field counts the connections that were reset for lack of a slot. The Displaced field counts the
	// connections and UDP flows that got a slot by evicting another.
	Refused, Displaced int64
}

// Statistics returns the current number of clients, and the refusals and evictions since NewBudget.
func (b *Budget) Statistics() BudgetStatistics {
	return BudgetStatistics{Clients: b.all.Used(), Size: b.size, Refused: b.refused.Load(), Displaced: b.displaced.Load()}
}

// NewBudget returns the budget for a process with the given descriptor limit (RLIMIT_NOFILE). Pass 0 if the limit is
// unknown.
func NewBudget(descriptors int) *Budget {
	size := maxClients
	if descriptors > 0 {
		size = min(maxClients, max(1, descriptors/keptBack/perClient))
	}
	return &Budget{size: size, all: connlimit.New(size)}
}

// Size returns the maximum number of concurrent clients.
func (b *Budget) Size() int { return b.size }

// reserveSlot reserves a connection slot for a client, and counts evictions and refusals. It returns nil if the client
// is refused. The "crowded" result is true if the client was refused, or if another client was evicted to make room.
// The "end" callback is called if this client is later evicted.
func (p *Proxy) reserveSlot(from netip.Addr, order connlimit.Order, end func()) (place *connlimit.Place, crowded bool) {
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

// mayLog reports whether logInterval has passed since the last logged refusal, and if so starts a new interval.
func (b *Budget) mayLog() bool {
	now, last := time.Now().UnixNano(), b.logged.Load()
	return now-last >= int64(logInterval) && b.logged.CompareAndSwap(last, now)
}

// Quota is the part of a budget that the proxies of one container may use.
type Quota struct {
	budget *Budget
	level  *connlimit.Level
}

// Quota returns a new quota for one container.
func (b *Budget) Quota() *Quota { return &Quota{b, b.all.Below(0)} }
