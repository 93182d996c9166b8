package diag

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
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
			add(fmt.Sprintf("network %q", n.Name), bridgeOf(x.records, n).Name, subnet.Pool.Prefix.Addr().Is6(), n.IsGateway() || n.Name == x.defaultNetwork || overlay.Wide(n))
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

// tooWide returns the finding for such a bridge. builtIn is true for a network that the user did not create, and for an overlay's
// gateway, whose MTU has no option of its own.
func (x *examination) tooWide(subject string, bridge, uplink survey.Link, builtIn bool) complaint {
	const datagrams = "%s; TCP's MSS is lowered to fit, but longer UDP datagrams may be lost"
	what := fmt.Sprintf("%s has an MTU of %d, but uplink %q has only %d", subject, bridge.MTU, uplink.Name, uplink.MTU)
	fitting := uplink.MTU
	for _, l := range x.machine.Host.Links {
		if l.Master == bridge.Name && l.Kind == "vxlan" { // the option sets the tunnel's MTU too
			fitting = min(fitting, l.MTU)
		}
	}
	fix := fmt.Sprintf("re-create the network with the option com.docker.network.driver.mtu=%d", fitting)
	switch {
	case !x.filtered || !bridge.Clamped:
		return warn(fix, "%s; connections may stall", what)
	case builtIn:
		return inform("", datagrams, what)
	}
	return warn(fix, datagrams, what)
}

// gatewayIPv6Cures names the two ways to give Docker's containers on an overlay network an IPv6 default route.
const gatewayIPv6Cures = "re-create the network with the option " + cnm.OptOneInterface + "=true, with which docker ps shows no ports and host access is refused; " +
	"or give the gateway IPv6, which changes every container that uses it, Swarm's too: stop those, and run: " +
	"docker network rm docker_gwbridge && docker network create --ipv6 -o com.docker.network.bridge.name=docker_gwbridge " +
	"-o com.docker.network.bridge.enable_icc=false docker_gwbridge"

// lacksGateway6 reports whether an endpoint's network has IPv6, but the bridge by which Docker leads its container out has not.
func (s *scene) lacksGateway6(ep *cnm.Endpoint) bool {
	sb := s.sandboxes[ep.SandboxID]
	return sb != nil && ep.SeeksGateway && ep.IPv6.IsValid() && sb.Runtime.Uplink.IPv4.IsValid() && !sb.Runtime.Uplink.IPv6.IsValid()
}

// gatewayWithoutIPv6 names that bridge, and says what to do.
func (s *scene) gatewayWithoutIPv6(sb *cnm.Sandbox) (cause, cure string) {
	if sb.Runtime.Uplink.Gateway != "" {
		return "Docker's gateway " + cnm.GatewayNetwork + " has no IPv6", gatewayIPv6Cures
	}
	way, _ := s.machine.Host.Way(sb.Runtime.Uplink.IPv4)
	return fmt.Sprintf("Docker's bridge %q has the default route, and no IPv6", way.Link), "re-create that bridge's Docker network with --ipv6"
}

// checkGatewayIPv6 reports the networks with IPv6 whose Docker containers have none to the outside. That is only a note on a
// host without an IPv6 default route.
func (x *examination) checkGatewayIPv6() (out []complaint) {
	report := warn
	if x.defaultLink(true) == "" {
		report = inform
	}
	for _, ep := range x.records.Endpoints {
		if !x.lacksGateway6(ep) {
			continue
		}
		cause, cure := x.gatewayWithoutIPv6(x.sandboxes[ep.SandboxID])
		c := report(cure, "network %q: %s, so containers cannot connect out by IPv6, and IPv6 clients reach them only through a proxy", x.networkName(ep.NetworkID), cause)
		if !slices.Contains(out, c) {
			out = append(out, c)
		}
	}
	return out
}
