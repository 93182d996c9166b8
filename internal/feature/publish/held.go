package publish

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// leaveToRuntime adapts the driver's bindings for a host port that the container runtime binds itself. It omits the
// bindings that need the userland proxy, because the proxy cannot listen on the same port. It returns an error if no
// binding remains, except in a change that takes an endpoint out of its sandbox, because such a change must not fail.
//
// If no host address is given, the runtime binds IPv4 only (podman 5), or both families with one socket (podman 6).
func (f *Feature) leaveToRuntime(ctx context.Context, c *cnm.Change, n *cnm.Network, ep *cnm.Endpoint, asked cnm.PortBinding, group []cnm.PortBinding) ([]cnm.PortBinding, error) {
	var out []cnm.PortBinding
	for _, b := range group {
		b.Held = asked.HostIP.IsValid() || b.HostIP.Is4() || b.HostIP.Is6() && f.ports.DualStack(ctx, b)
		if b.Held && b.Proxy {
			alone := *ep
			alone.Published = []cnm.PortBinding{b}
			intents, err := f.drivers.Driver(n.Driver).Publications(n, &alone)
			if err != nil {
				return nil, err
			}
			if len(intents) == 0 || b.HostIP.IsLoopback() {
				continue
			}
			b.Proxy = false
		}
		out = append(out, b)
	}
	if len(out) == 0 && len(group) > 0 && !slices.ContainsFunc(c.Endpoints, cnm.Leaves) {
		op := fmt.Sprintf("publish %s port %s", netstate.Protocol(asked.Protocol), netip.AddrPortFrom(group[0].HostIP, asked.HostPort))
		return nil, cnm.E(op, cnm.Unsupported, errors.New("it needs the userland proxy, but the runtime binds the port itself; "+
			"publish it on an address that the firewall can DNAT to the container"))
	}
	return out, nil
}
