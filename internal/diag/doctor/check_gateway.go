package doctor

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// checkMTU reports the bridges whose MTU exceeds the uplink's. It checks our bridges, and the Docker bridges that our containers use.
func (x *examination) checkMTU() (out []complaint) {
	add := func(subject, bridge string, ipv6, builtIn bool) {
		link, found := x.Machine.Host.Link(bridge)
		uplink, routed := x.Machine.Host.Link(x.DefaultLink(ipv6))
		if !found || !routed || link.MTU <= uplink.MTU {
			return
		}
		if c := x.tooWide(subject, link, uplink, builtIn); !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	for _, n := range x.Records.Networks {
		if n.Internal {
			continue
		}
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			add(fmt.Sprintf("network %q", n.Name), diag.BridgeOf(x.Records, n).Name, subnet.Pool.Prefix.Addr().Is6(), n.IsGateway() || n.Name == x.defaultNetwork || overlay.Wide(n))
		}
	}
	for _, sb := range x.Records.Sandboxes {
		for _, address := range sb.Runtime.Uplink.Addresses() {
			if way, _ := x.Machine.Host.Way(address); x.Bridges[way.Link] == nil {
				add(fmt.Sprintf("Docker's bridge %q", way.Link), way.Link, address.Is6(), way.Link == cnm.GatewayNetwork)
			}
		}
	}
	return out
}

// tooWide returns the finding for a bridge whose MTU exceeds the uplink's. builtIn is true for a network that the user did
// not create, and for an overlay's gateway, whose MTU has no option of its own.
func (x *examination) tooWide(subject string, bridge, uplink survey.Link, builtIn bool) complaint {
	const datagrams = "%s; TCP's MSS is lowered to fit, but longer UDP datagrams may be lost"
	what := fmt.Sprintf("%s has an MTU of %d, but uplink %q has only %d", subject, bridge.MTU, uplink.Name, uplink.MTU)
	fitting := uplink.MTU
	for _, l := range x.Machine.Host.Links {
		if l.Master == bridge.Name && l.Kind == "vxlan" { // the option sets the tunnel's MTU too
			fitting = min(fitting, l.MTU)
		}
	}
	fix := fmt.Sprintf("re-create the network with the option com.docker.network.driver.mtu=%d", fitting)
	switch {
	case !x.Filtered || !bridge.Clamped:
		return warn(fix, "%s; connections may stall", what)
	case builtIn:
		return inform("", datagrams, what)
	}
	return warn(fix, datagrams, what)
}

// checkGatewayIPv6 reports the networks with IPv6 whose Docker containers have no outbound IPv6. That is only a note on a
// host without an IPv6 default route.
func (x *examination) checkGatewayIPv6() (out []complaint) {
	report := warn
	if x.DefaultLink(true) == "" {
		report = inform
	}
	for _, ep := range x.Records.Endpoints {
		if !x.LacksGateway6(ep) {
			continue
		}
		cause, cure := x.GatewayWithoutIPv6(x.Sandboxes[ep.SandboxID])
		c := report(cure, "network %q: %s, so containers cannot connect out by IPv6, and IPv6 clients reach them only through a proxy", x.NetworkName(ep.NetworkID), cause)
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
