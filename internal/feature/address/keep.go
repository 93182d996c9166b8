package address

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/parallel"
)

const (
	// leaseGracePeriod is how long a DHCP lease is kept after its endpoint is deleted. Most tools restart a container
	// by deleting and re-creating its endpoint. With the kept lease, the new endpoint gets the same address, and the
	// DHCP server does not need to probe that address for conflicts.
	leaseGracePeriod = 30 * time.Second
	// maxIdle is the maximum interval between two checks for DHCP leases that need renewal. Timers stop while the host
	// is suspended, so a longer timer could fire far too late.
	maxIdle = time.Minute
	// leastRetry and maxRetry are the minimum and maximum delay before a failed DHCP renewal is retried. Within these
	// bounds, the delay is half of the remaining lease time (RFC 2131 section 4.4.5).
	leastRetry, maxRetry = 5 * time.Second, 10 * time.Minute
	// endedRetry is the interval between renewal attempts after a lease has expired.
	endedRetry = 30 * time.Second
)

// leases holds the DHCP lease state that is not stored in records.
type leases struct {
	wake chan struct{} // capacity 1; signals a new lease

	mu sync.Mutex // guards what follows
	// retry holds the time of the next attempt for leases whose renewal failed, by endpoint ID.
	retry map[string]time.Time
	// gone holds the leases of recently deleted endpoints, by client ID.
	gone map[string]gone
}

type gone struct {
	lease cnm.Lease
	since time.Time
}

func newLeases() *leases {
	return &leases{wake: make(chan struct{}, 1), retry: make(map[string]time.Time), gone: make(map[string]gone)}
}

// due returns when an endpoint's lease is to be renewed; the zero Time means never.
func (l *leases) due(ep *cnm.Endpoint) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at, failed := l.retry[ep.ID]; failed {
		return at
	}
	return ep.Lease.Renew
}

func (l *leases) retryAt(id string, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if at.IsZero() {
		delete(l.retry, id)
		return
	}
	l.retry[id] = at
}

func (l *leases) linger(lease cnm.Lease, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone[lease.ClientID] = gone{lease, now}
}

// again renews and returns the DHCP lease of a recently deleted endpoint that had the same client ID as the requested
// lease. It returns NotFound if there is no such old lease. It also returns NotFound if the old and requested leases
// differ in MAC address, LAN segment or requested IP address.
func (l *leases) again(ctx context.Context, lender cnm.Lender, wanted cnm.Lease) (cnm.Lease, error) {
	l.mu.Lock()
	had, is := l.gone[wanted.ClientID]
	delete(l.gone, wanted.ClientID)
	l.mu.Unlock()
	if !is {
		return cnm.Lease{}, cnm.NotFound
	}
	if had.lease.MAC != wanted.MAC || had.lease.Segment != wanted.Segment || (wanted.Address.IsValid() && wanted.Address != had.lease.Address) {
		return cnm.Lease{}, errors.Join(cnm.NotFound, lender.Return(ctx, had.lease))
	}
	return lender.Lease(ctx, had.lease)
}

// expired removes and returns the leases whose endpoints were deleted before the given time.
func (l *leases) expired(before time.Time) (out []cnm.Lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, g := range l.gone {
		if !g.since.After(before) {
			out = append(out, g.lease)
			delete(l.gone, id)
		}
	}
	return out
}

// KeepLeases renews all endpoints' DHCP leases, and releases those of deleted endpoints, until ctx is done. Each host
// interface has at most one renewal round at a time, in its own goroutine, so that an unresponsive server delays no
// other segment.
func (f *Feature) KeepLeases(ctx context.Context) {
	var rounds sync.WaitGroup
	busy, done := make(map[string]bool), make(chan string)
	for {
		due, wait := f.dueLeases()
		for link, endpoints := range due {
			if busy[link] {
				continue
			}
			busy[link] = true
			rounds.Go(func() {
				parallel.Each(len(endpoints), func(i int) { f.renew(ctx, endpoints[i]) })
				select {
				case done <- link:
				case <-ctx.Done():
				}
			})
		}
		f.giveLeasesBack(ctx, f.now().Add(-leaseGracePeriod))
		timer := time.NewTimer(wait)
		select {
		case <-ctx.Done():
			timer.Stop()
			rounds.Wait()
			f.giveLeasesBack(context.WithoutCancel(ctx), f.now())
			return
		case link := <-done:
			delete(busy, link)
		case <-f.leases.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// dueLeases returns the endpoints whose DHCP leases are due for renewal, grouped by host interface. It also returns how
// long to wait before checking the leases again.
func (f *Feature) dueLeases() (due map[string][]*cnm.Endpoint, wait time.Duration) {
	due, wait = make(map[string][]*cnm.Endpoint), maxIdle
	now := f.now()
	for _, ep := range f.Core.View().Endpoints() {
		if ep.Lease == nil {
			continue
		}
		switch at := f.leases.due(ep); {
		case at.IsZero():
		case at.After(now):
			wait = min(wait, at.Sub(now))
		default:
			due[ep.Lease.Segment.Link] = append(due[ep.Lease.Segment.Link], ep)
		}
	}
	f.leases.mu.Lock()
	defer f.leases.mu.Unlock()
	if len(f.leases.gone) > 0 {
		wait = min(wait, leaseGracePeriod/4)
	}
	return due, wait
}

func (f *Feature) giveLeasesBack(ctx context.Context, before time.Time) {
	for _, lease := range f.leases.expired(before) {
		manager, _, err := f.Drivers.Manager(cnm.DHCP)
		if lender, lends := manager.(cnm.Lender); err == nil && lends {
			err = lender.Return(ctx, lease)
		}
		if err != nil {
			f.Log.Warn("cannot release a DHCP lease; the address stays leased until it expires", "address", lease.Address, "client", lease.ClientID, "error", err)
		}
	}
}

// renew renews an endpoint's lease. If the server assigns a different address, the container gets it immediately.
func (f *Feature) renew(ctx context.Context, ep *cnm.Endpoint) {
	n := f.Core.View().Network(ep.NetworkID)
	if n == nil || ctx.Err() != nil {
		return
	}
	lender, err := f.lender(n)
	var lease cnm.Lease
	if err == nil {
		lease, err = f.renewed(ctx, lender, n, ep)
	}
	if err == nil {
		err = f.Core.EditEndpoint(ctx, ep.ID, func(is *cnm.Endpoint) error {
			if is.Lease == nil || is.Lease.ClientID != lease.ClientID {
				return cnm.Conflict // the endpoint changed meanwhile
			}
			return accept(f.Core.View(), n, is, &lease)
		})
	}
	if ctx.Err() != nil || (errors.Is(err, cnm.NotFound) && f.Core.View().Endpoint(ep.ID) == nil) {
		f.leases.retryAt(ep.ID, time.Time{})
		return
	}
	if err == nil {
		f.leases.retryAt(ep.ID, time.Time{})
		if was := ep.IPv4.Addr(); was != lease.Address.Addr() {
			f.reportLease(n, ep, fmt.Sprintf("the address is %s now, and was %s", lease.Address.Addr(), was))
		}
		return
	}
	f.failed(ctx, n, ep, err)
}

// failed handles a failed DHCP renewal by scheduling the next attempt. On the first failure after the lease has
// expired, it also logs the expiry and emits an event.
func (f *Feature) failed(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint, err error) {
	now, wait := f.now(), endedRetry
	if errors.Is(err, cnm.Forbidden) && !ep.Lease.Ended(now) {
		ended := *ep.Lease
		ended.End = now.Round(0)
		if err := f.Core.EditEndpoint(ctx, ep.ID, func(is *cnm.Endpoint) error { is.Lease = &ended; return nil }); err != nil {
			f.Log.Error("record that a lease has ended", "endpoint", ep.Name, "error", err)
		}
		f.leases.retryAt(ep.ID, now.Add(wait))
		return // Feature.renewed has already reported the DHCP server's refusal
	}
	if left := ep.Lease.End.Sub(now); left > 0 {
		wait = min(max(left/2, leastRetry), left, maxRetry)
		f.Log.Warn("cannot renew a DHCP lease; retrying", "endpoint", ep.Name, "network", n.Name, "address", ep.IPv4, "ends", ep.Lease.End, "error", err)
	} else if f.leases.due(ep).Before(ep.Lease.End.Add(time.Nanosecond)) {
		f.reportLease(n, ep, fmt.Sprintf("the lease of %s has ended, and the address may be another machine's: %v", ep.IPv4.Addr(), err))
	}
	f.leases.retryAt(ep.ID, now.Add(wait))
}
