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

// leaveToRuntime adjusts the port bindings for a host port that the container runtime binds itself. It drops the
// bindings that need the userland proxy, because the proxy cannot listen on the runtime's port. It returns an error if
// all bindings are dropped. The error is suppressed if the change detaches an endpoint, because detaching must not
// fail.
//
// If no host address is given, podman 5 binds IPv4 only, and podman 6 binds both families with one socket.
func (f *Feature) leaveToRuntime(ctx context.Context, c *cnm.Change, n *cnm.Network, ep *cnm.Endpoint, asked cnm.PortBinding, group []cnm.PortBinding) ([]cnm.PortBinding, error) {
	var out []cnm.PortBinding
	for _, b := range group {
		b.Held = asked.HostIP.IsValid() || b.HostIP.Is4() || (b.HostIP.Is6() && f.ports.DualStack(ctx, b))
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
