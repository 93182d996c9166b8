package diag

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// checkMTU reports the bridges that are wider than an uplink: our own, and those of Docker's by which our containers leave.
func (x *examination) checkMTU() (out []complaint) {
	add := func(subject, bridge string, ipv6, builtIn bool) {
		link, found := x.machine.Host.Link(bridge)
		uplink, routed := x.machine.Host.Link(x.defaultLink(ipv6))
		if !found || !routed || link.MTU <= uplink.MTU {
			return
		}
		if c := x.tooWide(subject, link, uplink, builtIn); !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	for _, n := range x.records.Networks {
		if n.Internal {
			continue
		}
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			add(fmt.Sprintf("network %q", n.Name), bridgeOf(x.records, n).Name, subnet.Pool.Prefix.Addr().Is6(), n.IsGateway() || n.Name == x.defaultNetwork)
		}
	}
	for _, sb := range x.records.Sandboxes {
		for _, address := range sb.Runtime.Uplink.Addresses() {
			if way, _ := x.machine.Host.Way(address); x.bridges[way.Link] == nil {
				add(fmt.Sprintf("Docker's bridge %q", way.Link), way.Link, address.Is6(), way.Link == cnm.GatewayNetwork)
			}
		}
	}
	return out
}

// tooWide returns the finding for such a bridge. builtIn is true for a network that the user did not create.
func (x *examination) tooWide(subject string, bridge, uplink survey.Link, builtIn bool) complaint {
	const datagrams = "%s; TCP's MSS is lowered to fit, but longer UDP datagrams may be lost"
	what := fmt.Sprintf("%s has an MTU of %d, but uplink %q has only %d", subject, bridge.MTU, uplink.Name, uplink.MTU)
	fix := fmt.Sprintf("re-create the network with the option com.docker.network.driver.mtu=%d", uplink.MTU)
	switch {
	case !x.filtered || !bridge.Clamped:
		return warn(fix, "%s; connections may stall", what)
	case builtIn:
		return inform("", datagrams, what)
	}
	return warn(fix, datagrams, what)
}
