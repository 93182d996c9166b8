package underlay

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// remeasure is the pause between two measurements of a path's MTU. It equals the time for which the kernel caches a
	// path MTU (RFC 1191 section 6.3).
	remeasure = 10 * time.Minute
	// retryTime is the initial delay before retrying an inconclusive path MTU measurement. The delay doubles with each
	// retry, up to the regular measurement interval (remeasure).
	retryTime = 10 * time.Second
	// measurePause is the interval for checking which paths are due for an MTU measurement. measuredAtOnce is the maximum
	// number of paths that are measured concurrently.
	measurePause, measuredAtOnce = time.Second, 64
)

// destination describes where tunnel packets for another host are sent. When a host's destination changes, the path MTU
// to that host is measured again.
type destination struct {
	// address is the IP address to ping. It is zero for a host reached through a relay; the path to the relay is then
	// measured instead.
	address netip.Addr
	// published is the MTU that the host advertises in its record, an upper bound for the path.
	published int
}

// measured is the result of path MTU discovery for one host.
type measured struct {
	// mtu is the measured path MTU, or zero if none is known yet. The value is kept while the other host is down, so that
	// an outage does not change the MTU of any network.
	mtu int
	// destination is where the last pings were sent, or zero before the first measurement.
	destination destination
	// ceiling is this host's own MTU at the last measurement, or zero before the first.
	ceiling int
	due     time.Time
	pause   backoff.Backoff
}

// paths holds the measured MTU of the path to each other host.
type paths struct {
	mu sync.Mutex // guards what follows
	to map[string]measured
	// from holds this host's last known addresses and NAT mappings. When they change, all path MTUs are measured again.
	from []netip.AddrPort
	// complete is true once the MTU of every path has been measured at least once since this process started. It also
	// becomes true when the deadline in the patience field passes.
	complete bool
	// patience is the deadline for the first MTU measurement of all paths.
	patience time.Time
}

// narrowest returns the smallest measured path MTU that is below this host's link MTU, or zero if there is none. The
// "before" parameter is the result of the previous call. Until all paths have been measured, a nonzero "before" counts
// as one more measurement, to keep the MTU from rising too early.
func (p *paths) narrowest(before int) (mtu int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.complete {
		mtu = before
	}
	for _, m := range p.to {
		if m.mtu != 0 && m.mtu < m.ceiling && (mtu == 0 || m.mtu < mtu) {
			mtu = m.mtu
		}
	}
	return mtu
}

// position returns a host's addresses and public mappings, sorted. They change when the host moves.
func position(h cluster.Host) []netip.AddrPort {
	out := []netip.AddrPort{netip.AddrPortFrom(h.Address, 0)}
	if h.Reach != nil {
		for _, address := range h.Reach.Addresses {
			out = append(out, netip.AddrPortFrom(address, 0))
		}
		for _, mapping := range h.Reach.Mappings {
			out = append(out, mapping.Public)
		}
	}
	slices.SortFunc(out, netip.AddrPort.Compare)
	return slices.Compact(out)
}

// startAt schedules a new MTU measurement of all paths if this host's addresses or NAT mappings have changed. This host
// must measure the paths itself, because pings from the other hosts may go unanswered if this host is behind NAT.
func (p *paths) startAt(self cluster.Host) {
	p.mu.Lock()
	defer p.mu.Unlock()
	from := position(self)
	if slices.Equal(p.from, from) {
		return
	}
	p.from = from
	for id, m := range p.to {
		m.due, m.pause = time.Time{}, backoff.Backoff{First: retryTime, Max: remeasure}
		p.to[id] = m
	}
}

// due returns an MTU probe for each path that needs measuring, up to a maximum of measuredAtOnce probes. It also
// forgets the paths to hosts that are missing from the "destinations" map.
func (p *paths) due(destinations map[string]destination, ceiling int) (out []*probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, now, all := make(map[string]measured, len(destinations)), time.Now(), true
	for id, to := range destinations {
		m := p.to[id]
		known[id], all = m, all && m.mtu != 0
		stale := m.destination != to || m.ceiling != ceiling || now.After(m.due)
		if to.address.IsValid() && stale && len(out) < measuredAtOnce {
			out = append(out, &probe{id, to, newSearch(ceiling)})
		}
	}
	p.patience = cmp.Or(p.patience, now.Add(remeasure))
	p.to, p.complete = known, p.complete || all || now.After(p.patience)
	return out
}

// probe is the search for the path MTU to a host.
type probe struct {
	host string
	destination
	*search
}

func (p *paths) note(ended *probe, ceiling int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.to[ended.host]
	if ended.result != 0 || (m.ceiling != ceiling && m.mtu == m.ceiling) {
		m.mtu = ended.result
	}
	switch {
	case ended.result != 0:
		m.pause = backoff.Backoff{First: remeasure, Max: remeasure}
	case m.destination != ended.destination || m.ceiling != ceiling:
		m.pause = backoff.Backoff{First: retryTime, Max: remeasure}
	}
	m.destination, m.ceiling, m.due = ended.destination, ceiling, time.Now().Add(m.pause.Next())
	p.to[ended.host] = m
}

// destinations returns where tunnel packets for each host are sent, by host ID.
func (u *Underlay) destinations(hosts []cluster.Host) map[string]destination {
	var steered map[string]cluster.Path
	if u.Local.NAT != nil {
		steered = u.Local.NAT.Status().Paths
	}
	out := make(map[string]destination)
	for _, h := range hosts {
		out[h.ID] = destination{h.Address, h.MTU}
		if path, is := steered[h.ID]; is {
			out[h.ID] = destination{path.Endpoint.Addr(), h.MTU}
		}
	}
	return out
}

// PathMTUs returns the measured path MTUs by host ID.
func (u *Underlay) PathMTUs() map[string]int {
	u.paths.mu.Lock()
	defer u.paths.mu.Unlock()
	out := make(map[string]int)
	for id, m := range u.paths.to {
		out[id] = m.mtu
	}
	return out
}

// Measure runs path MTU discovery to each other host until ctx is done.
func (u *Underlay) Measure(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(measurePause):
		}
		hosts, ceiling := u.shared.Others(), u.Core.View().Self().LinkMTU
		if hosts == nil {
			continue
		}
		u.paths.startAt(u.Local.Record())
		for probes := u.paths.due(u.destinations(hosts), ceiling); len(probes) > 0 && ctx.Err() == nil; {
			probes = u.round(ctx, probes, ceiling)
		}
	}
}

// round advances each path MTU search by one step. For each search it sends two pings: one of the size under test, and
// a small one. It returns the searches that are not finished.
func (u *Underlay) round(ctx context.Context, probes []*probe, ceiling int) (left []*probe) {
	var requests []echo.Request
	for _, p := range probes {
		// Send the large ping first and the small ping second. If only the small ping is answered, the large ping was
		// lost rather than delayed.
		requests = append(requests, echo.Request{To: p.address, Size: p.size}, echo.Request{To: p.address})
	}
	took, err := echo.AskWhole(ctx, u.Host.Namespaces().HostPath(), requests)
	if err != nil {
		u.Log.Debug("measure path MTUs", "error", err)
	}
	for i, p := range probes {
		if err != nil || p.advance(took[2*i] != 0, took[2*i+1] != 0, u.reportedMTU(ctx, p.address)) {
			u.paths.note(p, ceiling)
		} else {
			left = append(left, p)
		}
	}
	return left
}

// reportedMTU returns the kernel's path MTU for the given address. The kernel derives that MTU from routes and ICMP
// errors. The result is zero if there is no route to the address.
func (u *Underlay) reportedMTU(ctx context.Context, to netip.Addr) int {
	conn, err := u.Host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(to, 9).String())
	if err != nil {
		return 0
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return datagram.PathMTU(conn)
}
