package runtimes

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// On an overlay network, a published port leads to the container's address on the gateway network. A server that
// listens at the address of its host name would refuse these connections, so they are DNATed once more, inside the
// container. This file decides for which ports. See docs/internals/decisions/0140-own-address.md.

// maxTranslations limits the rules and the record of a container that opens many ports of a published range.
const maxTranslations = 256

// exposure describes how published ports reach a container.
type exposure struct {
	ports []cnm.PortBinding
	// gateway holds the container's addresses on the gateway network. own holds its addresses on the networks that use
	// the gateway network, which internal networks do not.
	gateway, own []netip.Addr
}

// exposureOf collects a sandbox's published TCP and UDP ports, its addresses on the gateway network, and its own
// addresses. reported is the runtime's report on the container, and servicePorts are the service ports that lead to it.
func exposureOf(v *cnm.View, sandboxID string, reported cnm.Runtime, servicePorts []cnm.PortBinding) exposure {
	e := exposure{ports: slices.Concat(reported.Published, servicePorts)}
	if reported.Uplink.Gateway != "" { // Docker has attached the container to its gateway bridge
		e.gateway = reported.Uplink.Addresses()
	}

	for _, ep := range v.Members(sandboxID) {
		e.ports = slices.Concat(e.ports, ep.Published, ep.IngressPorts)
		if ep.SeeksGateway { // its network relies on the gateway network for external connectivity
			e.own = append(e.own, cnm.Addresses(ep)...)
		} else if n := v.Network(ep.NetworkID); n != nil && n.IsGateway() {
			e.gateway = append(e.gateway, cnm.Addresses(ep)...)
		}
	}

	e.ports = slices.DeleteFunc(e.ports, func(b cnm.PortBinding) bool {
		return netstate.Protocol(b.Protocol) == netstate.SCTP // survey.Sockets does not list its sockets
	})
	return e
}

// mayNeedTranslations reports whether the container has published ports that arrive at its address on the gateway network, while
// it also has an address of its own at which a server might listen.
func (e exposure) mayNeedTranslations() bool {
	return len(e.ports) > 0 && len(e.gateway) > 0 && len(e.own) > 0
}

// leadsTo reports whether a port of the container is among a binding's targets.
func leadsTo(b cnm.PortBinding, protocol netstate.Protocol, port uint16) bool {
	return netstate.Protocol(b.Protocol) == protocol && port >= b.Port && int(port) < int(b.Port)+b.Count()
}

// translations returns, sorted, the translations that the container's sockets need. A previous translation stays while
// its port has no listener, so that a server which restarts is reachable at once.
func (e exposure) translations(sockets []survey.Port, previous []netstate.Translation) []netstate.Translation {
	// Each socket gives one candidate per gateway address: DNAT from that address to the socket's, at the same port.
	bound := make(map[survey.Port]bool)
	var candidates []netstate.Translation
	for _, s := range sockets {
		bound[survey.Port{Protocol: s.Protocol, Address: s.Address}] = true
		for _, address := range e.gateway {
			from := netip.AddrPortFrom(address, s.Address.Port())
			candidates = append(candidates, netstate.Translation{Protocol: s.Protocol, From: from, To: s.Address.Addr()})
		}
	}
	slices.SortFunc(candidates, func(a, b netstate.Translation) int { return a.To.Compare(b.To) })

	// No DNAT is needed if a server already listens at the gateway address or at the wildcard address.
	isNeedless := func(t netstate.Translation) bool {
		wildcard := netip.AddrPortFrom(netip.IPv6Unspecified(), t.From.Port())
		if t.To.Is4() {
			wildcard = netip.AddrPortFrom(netip.IPv4Unspecified(), t.From.Port())
		}
		return !e.permits(t) ||
			bound[survey.Port{Protocol: t.Protocol, Address: t.From}] ||
			bound[survey.Port{Protocol: t.Protocol, Address: wildcard}]
	}
	byPort := func(a, b netstate.Translation) int {
		return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), a.From.Compare(b.From))
	}

	// Keep one translation per source. The stable sort prefers the lowest current target to a previous translation.
	out := slices.DeleteFunc(append(candidates, previous...), isNeedless)
	slices.SortStableFunc(out, byPort)
	out = slices.CompactFunc(out, func(a, b netstate.Translation) bool { return byPort(a, b) == 0 })
	return slices.Clone(out[:min(len(out), maxTranslations)])
}

// permits reports whether a translation leads from a published port on the gateway network to an own address.
func (e exposure) permits(t netstate.Translation) bool {
	if t.From.Addr().Is4() != t.To.Is4() || !slices.Contains(e.gateway, t.From.Addr()) || !slices.Contains(e.own, t.To) {
		return false
	}
	return slices.ContainsFunc(e.ports, func(b cnm.PortBinding) bool { return leadsTo(b, t.Protocol, t.From.Port()) })
}

// isServed reports whether every published port has a listener that is not on loopback.
func (e exposure) isServed(sockets []survey.Port) bool {
	for _, b := range e.ports {
		listening := make(map[uint16]bool)
		for _, s := range sockets {
			if leadsTo(b, s.Protocol, s.Address.Port()) && !s.Address.Addr().IsLoopback() {
				listening[s.Address.Port()] = true
			}
		}
		if len(listening) < b.Count() {
			return false
		}
	}
	return true
}
