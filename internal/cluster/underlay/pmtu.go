package underlay

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

const (
	// remeasure is the pause between two measurements of a path. The kernel forgets a path MTU after as long (RFC 1191 section 6.3).
	remeasure = 10 * time.Minute
	// retryTime is the first pause after a measurement without a result. It doubles up to remeasure.
	retryTime = 10 * time.Second
	// measurePause is the pause between two looks for paths that are due, and measuredAtOnce bounds their number.
	measurePause, measuredAtOnce = time.Second, 64
)

// measured is what is known of the path to an address.
type measured struct {
	// mtu is zero until a measurement has had a result. It stays while the address answers no pings.
	mtu int
	// ceiling is this host's own MTU at that time.
	ceiling int
	due     time.Time
	pause   time.Duration
}

// paths has the path MTUs to other hosts.
type paths struct {
	mu sync.Mutex // guards what follows
	to map[netip.Addr]measured
	// complete says that each path has been tried since this process started.
	complete bool
}

// of returns the path MTU to an address; zero if it is not known.
func (p *paths) of(address netip.Addr) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.to[address].mtu
}

// narrowest returns the least path MTU that is below this host's own; zero if there is none. Until all paths are tried, before counts too.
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

// due forgets the paths to all other addresses, and returns some that are to be measured.
func (p *paths) due(addresses []netip.Addr, ceiling int) (out []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := make(map[netip.Addr]measured, len(addresses))
	for _, address := range addresses {
		m := p.to[address]
		if known[address] = m; (m.ceiling != ceiling || time.Now().After(m.due)) && len(out) < measuredAtOnce {
			out = append(out, address)
		}
	}
	p.to, p.complete = known, p.complete || len(out) == 0
	return out
}

func (p *paths) note(address netip.Addr, mtu, ceiling int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.to[address]
	if mtu != 0 || m.ceiling != ceiling && m.mtu == m.ceiling {
		m.mtu = mtu
	}
	if m.pause = min(max(2*m.pause, retryTime), remeasure); mtu != 0 {
		m.pause = remeasure
	}
	m.ceiling, m.due = ceiling, time.Now().Add(m.pause)
	p.to[address] = m
}

// destinations returns where tunnel packets are sent, by host id. A relayed host has none: the path to its relay counts.
func (u *Underlay) destinations() map[string]netip.Addr {
	out := make(map[string]netip.Addr)
	for _, h := range u.shared.Others() {
		out[h.ID] = h.Address
	}
	if u.Site != nil {
		for id, path := range u.Site.Paths() {
			out[id] = path.Endpoint.Addr()
		}
	}
	maps.DeleteFunc(out, func(_ string, address netip.Addr) bool { return !address.IsValid() })
	return out
}

// PathMTUs returns the measured ones by host id.
func (u *Underlay) PathMTUs() map[string]int {
	out := make(map[string]int)
	if u.shared != nil {
		for id, address := range u.destinations() {
			out[id] = u.paths.of(address)
		}
	}
	return out
}

// Measure follows the path MTU to each other host until ctx is done.
func (u *Underlay) Measure(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(measurePause):
		}
		if u.shared.Others() == nil {
			continue
		}
		ceiling := u.way.Load().Own
		addresses := slices.Compact(slices.SortedFunc(maps.Values(u.destinations()), netip.Addr.Compare))
		searches := make(map[netip.Addr]*search)
		for _, address := range u.paths.due(addresses, ceiling) {
			searches[address] = newSearch(ceiling)
		}
		for len(searches) > 0 && ctx.Err() == nil {
			u.round(ctx, searches, ceiling)
		}
	}
}

// round takes one step of each search, and deletes those that end.
func (u *Underlay) round(ctx context.Context, searches map[netip.Addr]*search, ceiling int) {
	var requests []echo.Request
	addresses := slices.Collect(maps.Keys(searches))
	for _, to := range addresses {
		// The short ping comes second: once it is answered, the long one is not merely late.
		requests = append(requests, echo.Request{To: to, Size: searches[to].size}, echo.Request{To: to})
	}
	took, err := echo.AskWhole(ctx, u.Host.Namespaces().HostPath(), requests)
	if err != nil {
		u.Log.Debug("measure path MTUs", "error", err)
	}
	for i, to := range addresses {
		s := searches[to]
		if err != nil || s.advance(took[2*i] != 0, took[2*i+1] != 0, u.reportedMTU(ctx, to)) {
			u.paths.note(to, s.result, ceiling)
			delete(searches, to)
		}
	}
}

// reportedMTU returns the path MTU that the kernel has from routes and ICMP errors; zero without a route.
func (u *Underlay) reportedMTU(ctx context.Context, to netip.Addr) int {
	conn, err := u.Host.Ports().Dial(ctx, "udp", netip.AddrPortFrom(to, 9).String())
	if err != nil {
		return 0
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return datagram.PathMTU(conn)
}
