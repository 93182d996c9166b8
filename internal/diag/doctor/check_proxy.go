package doctor

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// unservedIPv6 reports the published services that serve IPv4 clients but no IPv6 clients. It names one affected port of
// each service.
func (x *examination) unservedIPv6(e *engine.Engine) (out []complaint) {
	for _, n := range x.Records.Networks {
		published := e.DeclaredPorts(n.ID)
		for _, service := range slices.Sorted(maps.Keys(published)) {
			var found []complaint
			for _, b := range published[service] {
				found = append(found, x.checkIPv6Port(e, n, service, b)...)
			}

			// Report the service's first warning, or else its first note.
			if len(found) > 0 {
				warning := slices.IndexFunc(found, func(c complaint) bool { return c.level == httpapi.LevelWarning })
				out = append(out, found[max(warning, 0)])
			}
		}
	}
	return out
}

func (x *examination) hasGlobalIPv6() bool {
	global := func(p netip.Prefix) bool {
		return p.Addr().Is6() && p.Addr().IsGlobalUnicast() && !p.Addr().IsPrivate()
	}
	return slices.ContainsFunc(x.Machine.Host.Links, func(l survey.Link) bool { return x.Bridges[l.Name] == nil && slices.ContainsFunc(l.Addresses, global) })
}

// checkIPv6Port reports a service's published port if it has ready backends for IPv4 clients, but none for IPv6.
func (x *examination) checkIPv6Port(e *engine.Engine, n *cnm.Network, service string, b cnm.PortBinding) []complaint {
	const ipv4, ipv6 = false, true
	protocol := netstate.Protocol(b.Protocol)

	// Another service may hold the port, or this host may accept no clients on it at all.
	overIPv6, ok := e.PublishedAt(protocol, b.HostPort, ipv6)
	holdsPort := ok && overIPv6.Network.ID == n.ID && overIPv6.Service == service
	if !holdsPort || overIPv6.Closed {
		return nil
	}

	overIPv4, _ := e.PublishedAt(protocol, b.HostPort, ipv4) // if it is not published, it has no ready backends
	if diag.ReadyBackends(overIPv4) == 0 || diag.ReadyBackends(overIPv6) > 0 {
		return nil
	}
	return x.explainUnservedIPv6(overIPv6, b)
}

// explainUnservedIPv6 reports why IPv6 clients cannot use a published port whose backends have only IPv4. The userland
// proxy can relay such clients, but only if the port is published at [::], and the firewall admits them.
func (x *examination) explainUnservedIPv6(service engine.PublishedService, binding cnm.PortBinding) (out []complaint) {
	protocol := netstate.Protocol(binding.Protocol)
	const ipv6 = true
	defaultLink6 := x.DefaultLink(ipv6)
	problem := fmt.Sprintf("service %q serves no IPv6 clients at port %d/%s: no backend has IPv6",
		service.Service+"."+service.Network.Name, binding.HostPort, protocol)

	hasProxy := service.Relay != nil
	hasHostIP := binding.HostIP.IsValid()
	switch {
	case !hasProxy && !hasHostIP && (defaultLink6 != "" || x.hasGlobalIPv6()):
		// The user has not asked for IPv6, but IPv6 clients may reach this host, so this is only a note.
		return []complaint{inform("publish the port at [::] too, or "+diag.GiveIPv6(service.Network), "%s", problem)}
	case !binding.HostIP.IsUnspecified():
		return nil // not published at [::], so no proxy is expected
	case !hasProxy:
		return []complaint{warn(diag.GiveIPv6(service.Network),
			"%s, and the userland proxy relays neither SCTP nor ranges of more than %d ports", problem, cnm.MostProxiedPorts)}
	}

	// The client is only a placeholder, so ignore a refusal of its address by a policy.
	refusal := service.Relay(netip.IPv6Unspecified()).Refusal
	if refusal == cnm.RelayNoIPv4 || refusal == cnm.RelayUnknownPolicies {
		reason, fix := diag.ProxyRefusal(refusal, service)
		return []complaint{warn(fix, "%s, and the userland proxy refuses them: %s", problem, reason)}
	}

	// The proxy listens on the host, so its clients must pass the input chains. Assume that they arrive on the link of
	// the IPv6 default route.
	p := survey.Packet{In: defaultLink6, IPv6: true, Protocol: protocol, Port: binding.HostPort, Local: true}
	for _, c := range x.foreignChains("input") {
		if defaultLink6 != "" && diag.CoversFamily(c.Family, binding.HostIP) && c.Verdict(p) == survey.Dropped {
			closed := inbound{Opening: diag.Opening{Protocol: protocol, Ports: binding.HostPorts()}, packet: p}
			fix := x.commandToAdmit(c, c.Blocker(p), []inbound{closed})
			out = append(out, warn(fix, "%s, and %s drops them before the userland proxy", problem, diag.ChainName(c)))
		}
	}
	return out
}

// checkProxiedClients reports the containers on Docker's gateway bridge whose policies allow IPv6 clients of a port, but not
// the address from which docker-proxy relays them.
func (x *examination) checkProxiedClients(v *cnm.View) (out []complaint) {
	bridge := x.HostAddress(cnm.GatewayNetwork, false)
	for _, sb := range x.Records.Sandboxes {
		if uplink := sb.Runtime.Uplink; uplink.Gateway == "" || uplink.IPv6.IsValid() {
			continue
		}
		rules := cnm.RulesOf(v, v.Members(sb.ID)...)
		if i := slices.IndexFunc(sb.Runtime.Published, func(b cnm.PortBinding) bool {
			allowed := rules.Covering(b.Protocol, b.Port).Prefixes(v)
			return b.HostIP.Is6() && slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Addr().Is6() }) &&
				!slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(bridge) })
		}); i >= 0 {
			out = append(out, inform(fmt.Sprintf("allow %s too; that admits this host's processes, but no further clients of docker-proxy", bridge),
				"container %q: the IPv6 clients that its policies allow do not reach port %d, because docker-proxy relays them from %s", sb.Called(), sb.Runtime.Published[i].HostPort, bridge))
		}
	}
	return out
}
