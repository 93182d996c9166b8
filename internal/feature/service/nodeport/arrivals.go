package nodeport

import (
	"context"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file counts the connections that arrive at published ports, and exchanges the counts with the other hosts that have
// backends. A host without clients sends nothing, and writes nothing to the kernel.

const (
	// countInterval is the time between two counts. The next two durations are in counts.
	countInterval = 500 * time.Millisecond
	// countWindow is the period whose connections a host reports.
	countWindow = 6
	// reportLife is how long another host's report is used. It outlasts one lost report.
	reportLife = 3
	// stayLease is how long the kernel keeps connections local if the daemon stops. It is renewed at half time.
	stayLease = 6 * time.Second
)

// FollowArrivals keeps connections to published ports on this host as far as that leaves the backends balanced. It returns
// when ctx is done.
func (f *Feature) FollowArrivals(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.sharing:
		}

		// After an error, all connections are spread once the lease ends, and the next refresh starts another attempt.
		if err := f.exchangeArrivals(ctx); err != nil && ctx.Err() == nil {
			f.Log.Debug("connections to published ports are spread over all hosts", "error", err)
		}
	}
}

// setSharedPorts tells FollowArrivals which ports the kernel's table counts.
func (f *Feature) setSharedPorts(shared map[netstate.ServicePort]sharedPort) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.shared = shared
	if len(shared) > 0 && len(f.sharing) == 0 {
		f.sharing <- struct{}{} // never blocks: the channel has room for one, and senders hold mu
	}
}

func (f *Feature) sharedPorts() map[netstate.ServicePort]sharedPort {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.shared
}

func (f *Feature) setStaying(parts map[netip.AddrPort]int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.staying = parts
}

// exchangeArrivals counts, reports and keeps connections, until no port has backends on several hosts. It returns an error
// only if it cannot begin. It starts afresh after any other, such as a tunnel or a table that is being replaced.
func (f *Feature) exchangeArrivals(ctx context.Context) error {
	for len(f.sharedPorts()) > 0 && ctx.Err() == nil {
		kernel, err := f.Arrivals()
		if err != nil {
			return err
		}

		e := newExchange(kernel, f.findFixedAddresses)
		for err == nil && len(f.sharedPorts()) > 0 && backoff.Sleep(ctx, countInterval) == nil {
			err = e.step(ctx, f.sharedPorts())
			f.setStaying(e.kept)
		}

		if len(e.kept) > 0 {
			_ = kernel.Keep(nil, 0) // best effort: the lease ends anyway
		}
		f.setStaying(nil)
		_ = kernel.Close() // nothing is left to send
	}
	return nil
}

// findFixedAddresses returns the addresses that do not move to other hosts: this host's address in the cluster, and the
// sources of its default routes. A connection to another address, such as one of keepalived, must go to the backend of its
// slot, where the address's next holder will send it too.
func (f *Feature) findFixedAddresses(ctx context.Context) []netip.Addr {
	fixed := []netip.Addr{f.Core.View().Self().Address, f.ownIPv4()}
	for _, internet := range sys.InternetProbes() {
		fixed = append(fixed, f.Underlay.Source(ctx, internet))
	}
	return fixed
}

// reportKey identifies one count of another host.
type reportKey struct {
	from netstate.MAC
	port netstate.ServicePort
}

type report struct {
	count uint32
	// step is the value of exchange.steps when the report was received.
	step int
}

// exchange is the state of Feature.exchangeArrivals.
type exchange struct {
	kernel    sys.Arrivals
	findFixed func(context.Context) []netip.Addr
	steps     int

	// totals has the kernel's counters at the last step, and recent their growth in each step of the window.
	totals  map[netip.AddrPort]uint64
	recent  [countWindow]map[netip.AddrPort]uint64
	reports map[reportKey]report
	// fixed caches the result of findFixed for one window.
	fixed []netip.Addr

	// kept is what the kernel has been told to keep, at the time renewed.
	kept    map[netip.AddrPort]int
	renewed time.Time
}

func newExchange(kernel sys.Arrivals, findFixed func(context.Context) []netip.Addr) *exchange {
	return &exchange{kernel: kernel, findFixed: findFixed, reports: make(map[reportKey]report)}
}

// step counts the new connections, exchanges reports, and updates which connections stay.
func (e *exchange) step(ctx context.Context, shared map[netstate.ServicePort]sharedPort) error {
	e.steps++
	if err := e.count(); err != nil {
		return err
	}

	own, destinations := e.sumWindow(ctx)
	if err := e.report(ctx, shared, own); err != nil {
		return err
	}
	e.receive(shared)

	parts := make(map[netip.AddrPort]int)
	for _, to := range destinations {
		port := servicePortOf(to)
		p, isShared := shared[port]
		arrivals := func(host string) uint32 {
			if host == "" {
				return own[port]
			}
			return e.reports[reportKey{p.tunnel.MAC(host), port}].count
		}
		if isShared {
			parts[to] = p.countStayingParts(arrivals)
		}
	}
	maps.DeleteFunc(parts, func(_ netip.AddrPort, count int) bool { return count == 0 })
	return e.keep(parts)
}

func servicePortOf(to netip.AddrPort) netstate.ServicePort {
	return netstate.ServicePort{Port: to.Port(), IPv6: to.Addr().Is6()}
}

// count notes how the kernel's counters have grown since the last step.
func (e *exchange) count() error {
	totals, err := e.kernel.Count()
	if err != nil {
		return err
	}

	growth := make(map[netip.AddrPort]uint64)
	for to, total := range totals {
		switch before := e.totals[to]; {
		case e.steps == 1: // these connections may be old
		case total > before:
			growth[to] = total - before
		case total < before: // the counter has restarted
			growth[to] = total
		}
	}
	e.totals, e.recent[e.steps%countWindow] = totals, growth
	return nil
}

// sumWindow returns each port's recent connections to the fixed addresses, and where they have arrived.
func (e *exchange) sumWindow(ctx context.Context) (own map[netstate.ServicePort]uint32, destinations []netip.AddrPort) {
	if e.steps%countWindow == 0 {
		e.fixed = nil
	}

	sums := make(map[netip.AddrPort]uint64)
	for _, growth := range e.recent {
		for to, count := range growth {
			sums[to] += count
		}
	}

	own = make(map[netstate.ServicePort]uint32)
	for to, sum := range sums {
		if e.fixed == nil {
			e.fixed = e.findFixed(ctx)
		}
		if port := servicePortOf(to); slices.Contains(e.fixed, to.Addr()) {
			own[port] = uint32(min(uint64(own[port])+sum, math.MaxUint32))
			destinations = append(destinations, to)
		}
	}
	return own, destinations
}

// report sends this host's counts to the other hosts that have backends for these ports.
func (e *exchange) report(ctx context.Context, shared map[netstate.ServicePort]sharedPort, own map[netstate.ServicePort]uint32) error {
	type recipient struct {
		link string
		mac  netstate.MAC
	}

	messages := make(map[recipient]map[netstate.ServicePort]uint32)
	for port, count := range own {
		p := shared[port]
		for host := range p.backends {
			if host == "" {
				continue
			}
			to := recipient{p.tunnel.Link(), p.tunnel.MAC(host)}
			if messages[to] == nil {
				messages[to] = make(map[netstate.ServicePort]uint32)
			}
			messages[to][port] = count
		}
	}

	for to, counts := range messages {
		if err := e.kernel.Report(ctx, to.link, to.mac, counts); err != nil {
			return err
		}
	}
	return nil
}

// receive stores the other hosts' reports on the shared ports, and forgets the old ones.
func (e *exchange) receive(shared map[netstate.ServicePort]sharedPort) {
	for _, r := range e.kernel.Receive() {
		for port, count := range r.Counts {
			if _, isShared := shared[port]; isShared {
				e.reports[reportKey{r.From, port}] = report{count, e.steps}
			}
		}
	}
	maps.DeleteFunc(e.reports, func(_ reportKey, r report) bool { return e.steps-r.step >= reportLife })
}

// keep writes the parts to the kernel if they have changed, or if their lease needs renewing.
func (e *exchange) keep(parts map[netip.AddrPort]int) error {
	if maps.Equal(parts, e.kept) && (len(parts) == 0 || time.Since(e.renewed) < stayLease/2) {
		return nil
	}
	if err := e.kernel.Keep(parts, stayLease); err != nil {
		return err
	}

	e.kept, e.renewed = parts, time.Now()
	return nil
}
