package egress

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// The firewall stops allowing an address from a DNS answer once the address is idle, even while the daemon is stopped.
// A periodic sweep then removes the address's remaining firewall entries. The sweep also extends the lifetime of
// addresses that are in use, because the firewall does not know the policy's KeepOpen duration. Sweeps run only while
// at least one address from a DNS answer is allowed.

// maxPause is the maximum time between two sweeps of the addresses that DNS answers have allowed. A sweep reads
// from the firewall when each address was last used, so it must run before the firewall forgets that time.
const maxPause = netstate.GrantIdleTime - time.Minute

// sweeper schedules the periodic removal of expired DNS-allowed addresses.
type sweeper struct {
	mu sync.Mutex
	// due is the time of the next sweep; zero if none is scheduled.
	due   time.Time
	timer *time.Timer
}

// sweepBy schedules the next removal of expired addresses from the egress allow-list. The removal runs shortly after
// the given expiry time, or after maxPause if that is sooner.
func (f *Feature) sweepBy(expiry time.Time) {
	s, pause := &f.sweeper, min(max(time.Until(expiry), 0)+slack, maxPause)
	s.mu.Lock()
	defer s.mu.Unlock()
	due := time.Now().Add(pause)
	if !s.due.IsZero() && s.due.Before(due) {
		return
	}
	if s.timer != nil {
		s.timer.Stop()
	}
	s.due, s.timer = due, time.AfterFunc(pause, func() { f.Core.Queue.Add(kindSweep, "") })
}

// use is a map key: a container's bridge port, and a destination address that a DNS answer has allowed for that port.
type use struct {
	link    string
	address netip.Addr
}

// sweep maintains the destination addresses that DNS answers have allowed. It postpones the expiry of addresses that
// are in use, and removes expired addresses from the firewall. It is the queue handler for kindSweep.
func (f *Feature) sweep(ctx context.Context, _ string) error {
	f.sweeper.mu.Lock()
	f.sweeper.due = time.Time{}
	f.sweeper.mu.Unlock()
	now := time.Now()
	found, err := f.Firewall.GrantsInUse(ctx)
	if err != nil {
		return err
	}
	used := make(map[use]time.Time, len(found))
	for _, g := range found {
		used[use{g.Link, g.Address}] = now.Add(g.Life - netstate.GrantIdleTime)
	}
	for _, known := range f.containers.Range {
		err = errors.Join(err, known.(*container).sweep(ctx, used, now))
	}
	return err
}

// sweep updates the last-use time of each address that DNS answers have allowed for the container. It also discards
// expired DNS answers. The "then" parameter is the time at which expiry is evaluated.
func (c *container) sweep(ctx context.Context, used map[use]time.Time, then time.Time) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(c.grants) == 0 {
		return nil
	}
	r, next := c.rules(), make(map[netip.Addr]grant, len(c.grants))
	for address, was := range c.grants {
		all := slices.Clone(was.holders)
		for i := range all {
			for _, link := range c.links {
				all[i].used = later(all[i].used, used[use{link, address}])
			}
		}
		next[address] = c.decide(r, address, all.without(func(h holder) bool { return r.until(h).Add(slack).Compare(then) <= 0 }))
	}
	return c.commit(ctx, r, next, false)
}
