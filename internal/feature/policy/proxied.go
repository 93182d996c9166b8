package policy

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file applies policies to the clients of userland proxies. A proxy connects to a container from an address of the
// host, which a policy may allow, so each client must be checked before it is relayed.

// Proxied reports whether ingress policies allow a client to connect through the userland proxy. The firewall cannot
// enforce the policies here, because the proxy hides the client's address. The binding b must be for a single port. The
// "restricted" result is true if any policy applies to the port.
func Proxied(v *cnm.View, entry *cnm.Endpoint, b cnm.PortBinding, client netip.Addr) (allowed, restricted bool) {
	own, others := atBridge(v, entry), layers(nil)
	if b.Sandbox {
		others = inherited(v, entry)
	}
	if client.IsLoopback() { // check a loopback client as the gateway address, to which the firewall would SNAT it
		client = hostAddress(v.Network(entry.NetworkID), b.IP)
	}
	packet := cnm.Packet{Protocol: b.Protocol, Port: b.Port, Source: client}
	denies := func(r cnm.Rules) bool { return !r.Verdict(v, packet).Allowed() }
	return !denies(own) && !slices.ContainsFunc(others, denies), len(own)+len(others) > 0
}

// hostAddress returns the gateway address of the subnet that contains the given container address. It returns the zero
// Addr if the network has no such subnet.
func hostAddress(n *cnm.Network, container netip.Addr) netip.Addr {
	if n == nil {
		return netip.Addr{}
	}
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if subnet.Pool.Prefix.Contains(container) {
			return subnet.Gateway.Addr()
		}
	}
	return netip.Addr{}
}

// ofBackend returns all policies that a connection to a published service must pass to reach a local backend at target.
func ofBackend(v *cnm.View, backend *cnm.Endpoint, target netip.Addr) layers {
	sb := v.Sandbox(backend.SandboxID)
	if sb == nil || !restricts(v, sb) {
		return nil
	}
	l, members := besideBridge(v, backend, target), v.Members(sb.ID)
	for _, ep := range members {
		if r := atBridge(v, ep); len(r) > 0 && slices.Contains(cnm.Addresses(ep), target) {
			l = append(l, r)
		}
	}
	if sb.Runtime.Uplink.Gateway != "" {
		l = l.with(cnm.ContainerRules(v, sb))
	}
	return l
}

// ProxiedToBackend is [Proxied] for a client of a published service, and a local backend that is reached at target.
func ProxiedToBackend(v *cnm.View, backend *cnm.Endpoint, target netip.Addr, p cnm.Packet) (allowed, restricted bool) {
	l := ofBackend(v, backend, target)
	return !slices.ContainsFunc(l, func(r cnm.Rules) bool { return !r.Verdict(v, p).Allowed() }), len(l) > 0
}

// atRuntimeProxy returns the firewall rules that enforce a container's policies on the clients of its runtime's proxy, such
// as docker-proxy. The rules depend only on the host ports, so they keep working while the runtime moves these ports to
// another network.
func atRuntimeProxy(v *cnm.View, sb *cnm.Sandbox) (out []netstate.Intent) {
	all, uplink := layers{}.with(cnm.ContainerRules(v, sb)), sb.Runtime.Uplink
	if len(all) == 0 {
		return nil
	}
	var listening []cnm.PortBinding
	for _, b := range sb.Runtime.Published {
		addresses := []netip.Addr{b.HostIP.Unmap().WithZone("")}
		if !b.HostIP.IsValid() {
			addresses = []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
		}
		for _, address := range addresses {
			b.IP, b.Sandbox = address, true
			listening = append(listening, b)
		}
	}
	all.eachRange(listening, func(l layers, first hostPort, last uint16) {
		allowed := l.prefixes(v)
		// The proxy relays loopback clients from the bridge's address, so admit them if policies allow that address. On a gateway bridge
		// always admit them, because the filter at the container's bridge port makes the same check.
		if uplink.Gateway != "" || slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(uplink.Host) }) {
			allowed = disjoint(append(allowed, netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")))
		}
		if slices.Contains(allowed, netip.PrefixFrom(first.target, 0).Masked()) { // a port that allows any source needs no base chain
			return
		}
		i := netstate.Intent{Kind: netstate.FilterProxy, Protocol: netstate.Protocol(first.protocol), Target: first.target, Port: first.port, PortEnd: last}
		out = append(out, allowing(i, netstate.AllowProxy, allowed)...)
	})
	if len(out) > 0 {
		for _, address := range uplink.Addresses() { // see atUplink
			out = append(out, netstate.Intent{Kind: netstate.Covered, Target: address})
		}
	}
	return out
}
