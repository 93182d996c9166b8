package diag

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	metricConntrackLimit = prefix + "conntrack_limit"
	metricConntrackDrops = prefix + "conntrack_limit_drops_total"
)

const (
	// dropsReported is how long doctor keeps reporting that a container has hit its connection limit, counted from the
	// last dropped connection.
	dropsReported = time.Hour
	// dropsCurrent is how long a container counts as being at its connection limit after one of its connections was
	// dropped for exceeding the limit. During that time, the container's number of conntrack entries is ignored.
	dropsCurrent = time.Second

	fixConnectionLimit = "find out why it opens so many; if it needs them, raise net.netfilter.nf_conntrack_max or the setting conntracklimit, and restart the daemon"
)

// connectionUse is how close containers are to the limit on tracked connections.
type connectionUse struct {
	netstate.ConnectionLimit
	// bySource counts tracked connections by source address. It is nil if the whole conntrack table holds so few
	// entries that no container can be near its connection limit.
	bySource map[netip.Addr]int
	// fast is the state of the fast path by link, if a container may be near its limit.
	fast map[string]netstate.FastPath
	err  error
}

func connectionUseOf(ctx context.Context, e engine.Inside) (u connectionUse) {
	if u.ConnectionLimit, u.err = e.ConnectionLimit(ctx); u.err == nil && u.Limit > 0 {
		u.bySource, u.err = e.Tracked(ctx, u.Limit/2)
	}
	if u.err == nil && u.SparesFastPath && (u.bySource != nil || len(u.Drops) > 0) {
		u.fast, u.err = e.FastPaths(ctx)
	}
	return u
}

// containerUse has one container's number of tracked connections, its limit, and the drops caused by that limit.
type containerUse struct {
	netstate.LimitDrops
	open, limit int
}

func (s *scene) useOf(u connectionUse, sb *cnm.Sandbox) containerUse {
	out := containerUse{LimitDrops: u.Drops[netstate.AccountOf(sb.ID)], limit: u.Limit}
	if u.bySource == nil || !s.counted(sb, "") {
		return out
	}
	ports, sources := make(map[string]bool), make(map[netip.Addr]bool)
	for _, ep := range s.members[sb.ID] {
		ports[s.portOf(ep).Name] = true
	}
	for _, i := range s.intents {
		if i.Kind == netstate.Sender && ports[i.Link] {
			sources[i.Source] = true
		}
	}
	for _, address := range sb.Runtime.Uplink.Addresses() {
		sources[address] = true
	}
	for address := range sources {
		out.open += u.bySource[address]
	}
	return out
}

// counted reports whether a container's connections through the given bridge count towards its connection limit. An
// empty bridge name means any bridge.
func (s *scene) counted(sb *cnm.Sandbox, bridge string) bool {
	account, byUplink := netstate.AccountOf(sb.ID), bridge == cnm.GatewayNetwork && !sb.Runtime.Uplink.MAC.IsZero()
	_, found := s.intent(func(i netstate.Intent) bool {
		onBridge := bridge == "" || i.Link == bridge || byUplink
		return i.Kind == netstate.Count && i.Account == account && onBridge
	})
	return found
}

func (c containerUse) droppedWithin(period time.Duration) bool {
	return c.Packets > 0 && c.Ago < period
}

// near reports whether the container is so close to its connection limit that the next connection may be dropped. That
// can happen below the limit, because the count is split into shards and some shards fill before the others.
func (c containerUse) near() bool {
	if c.limit <= 0 {
		return false
	}
	return c.open*4 >= c.limit*3 || (c.open*2 >= c.limit && c.droppedWithin(dropsReported)) || c.droppedWithin(dropsCurrent)
}

func (x *examination) checkConnectionLimit() (out []complaint) {
	const unlimited = "one container can fill the conntrack table"
	switch u := x.connectionUse; {
	case errors.Is(u.err, cnm.Unsupported) && u.Limit == 0:
		return []complaint{warn(`modprobe nft_connlimit and restart the daemon, or set conntracklimit = "off"`, "%s: %v", unlimited, u.err)}
	case u.err != nil:
		out = append(out, warn("", "cannot count the connections of containers: %v", u.err))
	case u.Limit == 0:
		return []complaint{inform("", "there is no connection limit: %s", unlimited)}
	case x.machine.MaxConnections > 0 && u.Limit > x.machine.MaxConnections*9/10:
		out = append(out, warn("lower the setting conntracklimit, or raise net.netfilter.nf_conntrack_max",
			"the connection limit is %d, and the conntrack table has room for %d: %s", u.Limit, x.machine.MaxConnections, unlimited))
	}
	for _, sb := range x.records.Sandboxes {
		switch c := x.useOf(x.connectionUse, sb); {
		case c.droppedWithin(dropsReported):
			out = append(out, warn(fixConnectionLimit, "container %q has reached its limit of %d tracked connections: %d attempts to connect were dropped, the last %s ago",
				sb.Called(), c.limit, c.Packets, c.Ago.Round(time.Second)))
		case c.near():
			out = append(out, warn(fixConnectionLimit, "container %q has %d tracked connections; new ones are dropped near its limit of %d", sb.Called(), c.open, c.limit))
		}
	}
	return out
}

// sparedByLimit reports whether the packet opens a TCP connection that takes a bridge's fast path, and so is not counted.
func (w *walk) sparedByLimit(bridge string) bool {
	return w.from == placeContainer && w.protocol == netstate.TCP && w.connectionUse.fast != nil &&
		slices.ContainsFunc(w.members[w.container.ID], func(ep *cnm.Endpoint) bool {
			return w.bridge(ep) == bridge && w.fullPath(overBridge{from: ep, source: w.source, destination: w.destination}, w.connectionUse.fast) == nil
		})
}

// withinLimit checks a new connection at a bridge against the sender's connection limit. It returns false if the limit
// is certain to drop it.
func (w *walk) withinLimit(bridge string) bool {
	if w.from != placeContainer || bridge == "" || !w.counted(w.container, bridge) {
		return true
	}
	c := w.useOf(w.connectionUse, w.container)
	switch {
	case w.connectionUse.err != nil && !errors.Is(w.connectionUse.err, cnm.Unsupported):
		w.doubt(placeHost, fmt.Sprintf("the container may be at its connection limit: %v", w.connectionUse.err), "")
	case c.limit > 0 && c.open >= c.limit:
		w.drop(placeHost, fmt.Sprintf("container %q is at its limit of %d tracked connections: new ones are dropped until others end", w.container.Called(), c.limit),
			"conntracklimit", fixConnectionLimit)
		return false
	case c.near():
		w.doubt(placeHost, fmt.Sprintf("container %q is near its limit of %d tracked connections, so new ones may be dropped", w.container.Called(), c.limit), fixConnectionLimit)
	}
	return true
}

// connectionLimit adds the connection limit's metrics. Only containers that have hit the limit get a drop counter.
func (s *sample) connectionLimit() {
	limit, err := s.options.Engine.Inside().ConnectionLimit(context.Background())
	if err != nil && !errors.Is(err, cnm.Unsupported) {
		return
	}
	s.put(metricConntrackLimit, float64(limit.Limit))
	drops := make(map[string]uint64) // two sandboxes may have the same name
	for _, sb := range s.records.Sandboxes {
		if d, met := limit.Drops[netstate.AccountOf(sb.ID)]; met {
			drops[sb.Called()] += d.Packets
		}
	}
	for container, packets := range drops {
		s.put(metricConntrackDrops, float64(packets), container)
	}
}
