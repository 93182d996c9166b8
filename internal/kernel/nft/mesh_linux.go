package nft

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// setTargets maps a published port and a round-robin index to a target.
const setTargets = "targets"

// Mesh writes a swarm routing mesh table, of family ip, in the calling thread's namespace. The zero Mesh removes it.
// Open connections keep their targets.
//
// The returned closeSocket function may take 10 ms, so callers run it in the background. It is nil if there is an
// error.
func Mesh(table string, want netstate.Mesh) (closeSocket func() error, err error) {
	l, targets := meshLayout(table, want)
	if want.IsZero() {
		return update("ports of a swarm", l.remove)
	}
	return update("ports of a swarm", func(s socket) error { return l.sync(s, nil, targets) })
}

// HasMesh reports whether the table that [Mesh] writes has all its rules and, if deep is true, its targets. It returns true
// for the zero Mesh.
func HasMesh(table string, want netstate.Mesh, deep bool) (bool, error) {
	if want.IsZero() {
		return true, nil
	}
	l, targets := meshLayout(table, want)
	return query("look for the ports of a swarm", func(s socket) (bool, error) { return l.holds(s, targets, deep) })
}

// meshLayout returns the layout of a swarm routing mesh table, and the elements of its map of targets. The drop rules
// in the table's NAT chains do not affect replies, because NAT chains see only a connection's first packet.
func meshLayout(table string, want netstate.Mesh) (layout, setElements) {
	v4 := families()[0]
	l := layout{table: &nftables.Table{Name: table, Family: nftables.TableFamilyIPv4}, shapes: []setShape{{
		name: setTargets,
		key:  types(nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeMark),
		data: types(nftables.TypeIPAddr, nftables.TypeInetService),
	}}}
	var first []rule
	for _, virtual := range slices.SortedFunc(maps.Keys(want.Direct), netip.Addr.Compare) {
		first = append(first, static("DNAT a service's VIP to this task's own address", v4.address(v4.destination, register1), equals(virtual.AsSlice()...),
			match{immediate(want.Direct[virtual].AsSlice()), &expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: register1}}))
	}
	by := func(link expr.MetaKey) match { return all(meta(link, register1), equals(linkName(want.Link)...)) }
	published, targets := meshPorts(want.Ports)
	l.chains = []chain{published}
	if want.Balancer {
		first = append(first,
			static("drop new connections from the ingress network", by(expr.MetaKeyIIFNAME), drop()),
			static("look up published ports for connections that the host forwards here", goTo(published.name)))
		l.chains = append(l.chains,
			base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter,
				static("drop invalid packets, which would be forwarded without NAT", invalid(), drop())),
			base("postrouting", nftables.ChainHookPostrouting, nftables.ChainPriorityNATSource, nftables.ChainTypeNAT,
				static("masquerade connections to tasks, so that replies return through this host", by(expr.MetaKeyOIFNAME), masquerade())))
	} else if want.Link != "" {
		first = append(first, static("look up published ports for connections from load balancers", by(expr.MetaKeyIIFNAME), goTo(published.name)))
	}
	l.chains = append(l.chains, base("prerouting", nftables.ChainHookPrerouting, nftables.ChainPriorityNATDest, nftables.ChainTypeNAT, first...))
	return l.withCachedMark(), setElements{setTargets: targets}
}

// meshPorts returns the chain that load-balances each published port over its targets. It also returns the elements of
// the map in which the chain looks up those targets.
func meshPorts(ports []netstate.MeshPort) (chain, elements) {
	out, targets := chain{name: chainPublish}, make(elements)
	for _, p := range ports {
		if len(p.Targets) == 0 {
			continue
		}
		for turn, to := range p.Targets {
			targets.put(join(to.Addr().AsSlice(), port(to.Port())), []byte{byte(p.Protocol)}, port(p.Port), native(uint32(turn)))
		}
		among := func(count int) match {
			return all(transport(), equals(byte(p.Protocol)), destinationPort(register1), equals(port(p.Port)...),
				transport(), destinationPort(behindOne),
				match{&expr.Numgen{Register: behindTwo, Type: unix.NFT_NG_INCREMENTAL, Modulus: uint32(count)}}, inMap(setTargets),
				match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: register1, RegProtoMin: behindOne}})
		}
		out.rules = append(out.rules, static("DNAT to the port's next target, in round-robin order", among(len(p.Targets))),
			static("DNAT to the first target if that one has just been removed", among(1)))
	}
	out.rules = append(out.rules, static("drop connections to ports that are not published or have no target", drop()))
	return out, targets
}
