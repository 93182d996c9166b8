package diag

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// DropsReported is how long doctor keeps reporting that a container has hit its connection limit, counted from the
	// last dropped connection.
	DropsReported = time.Hour
	// dropsCurrent is how long a container counts as being at its connection limit after one of its connections was
	// dropped for exceeding the limit. During that time, the container's number of conntrack entries is ignored.
	dropsCurrent = time.Second

	// FixConnectionLimit is the advice for a container at its connection limit.
	FixConnectionLimit = "find out why it opens so many; if it needs them, raise net.netfilter.nf_conntrack_max or the setting conntracklimit, and restart the daemon"
)

// ConnectionUse is how close containers are to the limit on tracked connections.
type ConnectionUse struct {
	netstate.ConnectionLimit
	// bySource counts tracked connections by source address. It is nil if the whole conntrack table holds so few
	// entries that no container can be near its connection limit.
	bySource map[netip.Addr]int
	// Fast is the state of the fast path by link, if a container may be near its limit.
	Fast map[string]netstate.FastPath
	Err  error
}

// ConnectionUseOf reads the connection limit, and counts the tracked connections if a container may be near it.
func ConnectionUseOf(ctx context.Context, e *engine.Engine) (u ConnectionUse) {
	if u.ConnectionLimit, u.Err = e.ConnectionLimit(ctx); u.Err == nil && u.Limit > 0 {
		u.bySource, u.Err = e.Tracked(ctx, u.Limit/2)
	}
	if u.Err == nil && u.SparesFastPath && (u.bySource != nil || len(u.Drops) > 0) {
		u.Fast, u.Err = e.FastPaths(ctx)
	}
	return u
}

// ContainerUse has one container's number of tracked connections, its limit, and the drops caused by that limit.
type ContainerUse struct {
	netstate.LimitDrops
	Open, Limit int
}

// UseOf returns one container's share of the tracked connections.
func (s *Scene) UseOf(u ConnectionUse, sb *cnm.Sandbox) ContainerUse {
	out := ContainerUse{LimitDrops: u.Drops[netstate.AccountOf(sb.ID)], Limit: u.Limit}
	if u.bySource == nil || !s.Counted(sb, "") {
		return out
	}
	ports, sources := make(map[string]bool), make(map[netip.Addr]bool)
	for _, ep := range s.Members[sb.ID] {
		ports[s.PortOf(ep).Name] = true
	}
	for _, i := range s.Intents {
		if i.Kind == netstate.Sender && ports[i.Link] {
			sources[i.Source] = true
		}
	}
	for _, address := range sb.Runtime.Uplink.Addresses() {
		sources[address] = true
	}
	for address := range sources {
		out.Open += u.bySource[address]
	}
	return out
}

// Counted reports whether a container's connections through the given bridge count towards its connection limit. An
// empty bridge name means any bridge.
func (s *Scene) Counted(sb *cnm.Sandbox, bridge string) bool {
	account, byUplink := netstate.AccountOf(sb.ID), bridge == cnm.GatewayNetwork && !sb.Runtime.Uplink.MAC.IsZero()
	_, found := s.Intent(func(i netstate.Intent) bool {
		onBridge := bridge == "" || i.Link == bridge || byUplink
		return i.Kind == netstate.Count && i.Account == account && onBridge
	})
	return found
}

// DroppedWithin reports whether the limit has dropped a connection of the container in the given period before now.
func (c ContainerUse) DroppedWithin(period time.Duration) bool {
	return c.Packets > 0 && c.Ago < period
}

// Near reports whether the container is so close to its connection limit that the next connection may be dropped. That
// can happen below the limit, because the count is split into shards and some shards fill before the others.
func (c ContainerUse) Near() bool {
	if c.Limit <= 0 {
		return false
	}
	return c.Open*4 >= c.Limit*3 || (c.Open*2 >= c.Limit && c.DroppedWithin(DropsReported)) || c.DroppedWithin(dropsCurrent)
}

// keepaliveTime is when Linux sends its first TCP keepalive by default. Conntrack keeps an idle connection for five days by default.
const keepaliveTime = 2 * time.Hour

// shortTimeout is a conntrack timeout for idle TCP connections that is shorter than keepaliveTime.
type shortTimeout struct {
	Timeout time.Duration
	Message string
}

// ShortTimeouts returns the short conntrack timeouts of the host and of the given containers.
func ShortTimeouts(e *engine.Engine, sandboxes ...*cnm.Sandbox) (out []shortTimeout) {
	const key = "net.netfilter.nf_conntrack_tcp_timeout_established"
	add := func(where, namespace string) {
		if timeout := survey.IdleTimeout(namespace); timeout != 0 && timeout < keepaliveTime {
			const format = "conntrack of %s forgets a TCP connection that is idle for %s (%s), which can break it behind NAT or a VIP"
			out = append(out, shortTimeout{timeout, fmt.Sprintf(format, where, timeout, key)})
		}
	}
	add("the host", e.HostNamespace())
	for _, sb := range sandboxes {
		if sb != nil && sb.NamespacePath() != "" {
			add(fmt.Sprintf("container %q", sb.Called()), sb.NamespacePath())
		}
	}
	return out
}
