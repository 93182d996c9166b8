package nft

import (
	"encoding/binary"
	mathbits "math/bits"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// ingressLayout is the static part of one IP family's table for published service ports.
//
// A packet for a backend on another host is tunnelled there with its addresses unchanged. To route it into the tunnel,
// its destination is temporarily rewritten to an address that leads to that host, and restored after routing. Likewise,
// a packet from a tunnel temporarily gets the sending host's address as its source, so that it passes even a strict
// reverse path check (rp_filter). These temporary addresses never leave the host.
type ingressLayout struct {
	layout
	family
	variant ingressVariant
	links   []string
	mark    markFields
}

// ingressVariant holds all that an ingressLayout depends on, apart from its IP family.
type ingressVariant struct {
	// table and filter are Ingress.Table and Ingress.Filter.
	table, filter string
	links         []string
	mask          uint32
	mtu, lastHost int
	backendMTU    int
	// slottings lists the ways in which the table's ports hash connections to backend slots.
	slottings []slotting
	// hairpins lists the bridge subnets that need hairpin NAT in the table's IP family.
	hairpins []netstate.IngressHairpin
	// zones is true if the kernel has conntrack zones.
	zones bool
	// floating and filtered are true if a port is published at a floating address, or admits only some clients.
	floating, filtered bool
	// unused is true for the IPv6 table while all services are IPv4-only.
	unused bool
	// alone is true while there is no other host to exchange packets with.
	alone bool
}

const (
	chainCame      = "came"
	chainDecide    = "decide"
	chainTake      = "take"
	chainDecideIn  = "decide-in"
	chainBack      = "back"
	chainTrue      = "true-source"
	chainReturning = "from-tunnel"
	chainThrough   = "forward"
	chainLeave     = "leave"
)

// icmp6TooBig is the ICMPv6 type of Packet Too Big (RFC 4443 section 3.2).
const icmp6TooBig = 2

// newIngressLayout returns the layout of one IP family's table for published service ports. Each family has a separate
// table, because a shared inet table would have to test the packet's family in many rules.
func newIngressLayout(f family, v ingressVariant) ingressLayout {
	l := ingressLayout{family: f, variant: v, links: v.links, mark: markFields{v.mask}}
	address := nftables.TypeIPAddr
	l.table = f.tableNamed(v.table)
	if f.suffix == ipv6 {
		address = nftables.TypeIP6Addr
	}
	proto, service, slot := nftables.TypeInetProto, nftables.TypeInetService, typeNumber
	l.shapes = []setShape{
		{name: setFrom, key: types(nftables.TypeEtherAddr), data: types(nftables.TypeVerdict)},
		{name: setFromKeys, key: types(nftables.TypeEtherAddr)},
		{name: setFromAs, key: types(nftables.TypeEtherAddr), data: types(address)},
		{name: setTo, key: types(nftables.TypeMark, nftables.TypeCTDir), data: types(address)},
		{name: setServices, key: types(proto, service)},
		{name: setAddresses, key: types(proto, address, service)},
		{name: setHostOnly, key: types(proto, service)},
		{name: setPorts, key: types(proto, service)},
		{name: setFront, key: types(proto, service, slot), data: types(nftables.TypeVerdict)},
		{name: setBack, key: types(proto, service, slot), data: types(address, service)},
	}
	l.shapes = slices.Concat(l.shapes, rangeShapes(address), f.stayShapes())
	l.chains = append(l.noting(v.lastHost), l.came(), l.back(), l.stay(), l.take(), l.decide(), l.trueSource())
	l.chains = append(l.chains, l.deciding()...)
	l.chains = append(l.chains, l.routing()...)
	l.chains = append(l.chains, l.restoring(v.mtu)...)
	if v.zones {
		l.chains = append(l.chains, l.returning(), base("returning", nftables.ChainHookPrerouting, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
			static("choose the conntrack zone of packets from tunnels", l.over(expr.MetaKeyIIFNAME), goTo(chainReturning))))
	}
	if len(v.hairpins) > 0 {
		l.chains = append(l.chains, l.hairpin())
	}
	if v.floating {
		l.addFloating()
	}
	l.chains = slices.DeleteFunc(l.chains, v.omits)
	if v.filtered {
		l.addClientFilter(Options{Table: v.filter}, 0, f)
	}
	l.layout = l.withCachedMark()
	return l
}

// omits reports whether c is a base chain that this variant does not need. We leave such a chain out, because every packet
// of the host would have to pass it.
func (v ingressVariant) omits(c chain) bool {
	switch {
	case c.hook == nil:
		return false
	case v.unused: // the remaining chain drops new connections from a tunnel, in case IPv6 is enabled on it
		return c.name != chainDecideIn
	case v.alone: // the remaining filter chains set and clear the mark for Docker's firewall
		return c.kind != nftables.ChainTypeNAT && c.name != chainThrough && c.name != chainLeave
	}
	return false
}

// lastHost returns the highest host number that needs chains. It rounds up to the next power of two, so that adding a
// host rarely changes the table's layout.
func lastHost(hosts []netstate.IngressHost) int {
	last := 7
	for _, h := range hosts {
		last = max(last, 1<<mathbits.Len(uint(h.Number))-1)
	}
	return last
}

// noting returns the chains that record a remote host's number (IngressHost.Number) in the conntrack mark. Each number
// from 1 to last has two chains: one for connections from that host, and one for connections to it.
func (l ingressLayout) noting(last int) []chain {
	var out []chain
	for number := 1; number <= last; number++ {
		out = append(out,
			chain{name: chainFrom(number), rules: []rule{static("mark the connection: replies return to this host", l.mark.set(fromUnits(number)))}},
			chain{name: chainTo(number), rules: []rule{static("mark the connection: forward it to this host", l.mark.set(toUnits(number)))}})
	}
	return out
}

// came returns the chain for packets that another host forwards here through an ingress tunnel. It temporarily replaces
// the packet's source with that host's address, so that the packet passes the reverse path check.
func (l ingressLayout) came() chain {
	rules := append(l.sparingTooBig(), static("mark the connection with the host that forwarded it", isOriginal(), sourceMAC(), verdictMap(setFrom)))
	return chain{name: chainCame, rules: append(append(rules, l.sparingLongDatagrams()...),
		static("use that host's address as the source, for the reverse path check", sourceMAC(), inMap(setFromAs), l.writeAddress(l.source), leave()),
		static("drop packets from unknown hosts", drop()),
	)}
}

// sparingLongDatagrams returns a rule that preserves the source address of UDP datagrams that may not fit their receiver's
// network. The kernel checks the MTU before the source is restored. Its ICMP error would quote the temporary address, and
// the sender would never learn to send less. TCP needs no such error, because of its MSS.
func (l ingressLayout) sparingLongDatagrams() []rule {
	if l.variant.backendMTU == 0 {
		return nil
	}
	const offsetLength = 4 // RFC 768; the length includes the UDP header
	longest := l.variant.backendMTU - map[string]int{ipv4: 20, ipv6: 40}[l.suffix]
	var routable match
	if l.suffix == ipv4 { // IPv4 does not forward from an address of the host
		routable = isNotLocal(&expr.Fib{FlagSADDR: true})
	}
	return []rule{static("keep the source address of datagrams that may be too long, for the ICMP error",
		transport(), equals(byte(netstate.UDP)), match{
			&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: offsetLength, Len: 2, DestRegister: register1},
			&expr.Cmp{Op: expr.CmpOpGt, Register: register1, Data: binary.BigEndian.AppendUint16(nil, uint16(longest))},
		}, routable, sourceMAC(), inSet(setFromKeys), leave())}
}

// sparingTooBig returns a rule that preserves the source address of ICMPv6 Packet Too Big messages. Other packets from
// an ingress tunnel have their source address rewritten temporarily. A router's address could not be restored after
// such a rewrite, and the ICMPv6 checksum would then be wrong. For IPv4, sparingTooBig returns nil.
func (l ingressLayout) sparingTooBig() []rule {
	if l.suffix != ipv6 {
		return nil
	}
	return []rule{static("keep the source address of ICMPv6 Packet Too Big", icmp6(icmp6TooBig), bits(expr.CtKeySTATE, stateRelated), isOriginal(), leave())}
}

// back returns the chain that DNATs a connection for a published service port to a backend on this host. The
// connection's slot selects the backend.
func (l ingressLayout) back() chain {
	out := chain{name: chainBack}
	for _, s := range l.variant.slottings {
		out.rules = append(out.rules, static("DNAT to the local backend of the client's slot", l.slot(s), inMap(setBack), match{
			&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(l.protocol), RegAddrMin: register1, RegProtoMin: l.afterAddress},
		}))
		out.rules = append(out.rules, l.rangeBack(s)...)
	}
	return out
}

// returningZone is the conntrack zone for this host's own connections that another host forwards back to it. The number
// is arbitrary.
const returningZone = 0x6c6e

// returning returns the chain for connections that this host opened and that another host forwards back to it through a
// tunnel. The chain puts the returning packets in a separate conntrack zone. Conntrack would otherwise treat them as
// part of the outgoing connection, and apply no DNAT.
func (l ingressLayout) returning() chain {
	rules := []rule{
		static("use a separate conntrack zone for the host's own connections that return through a tunnel",
			transport(), destinationPort(behindOne), inSet(setPorts), isLocal(&expr.Fib{FlagSADDR: true}), setOriginalZone(returningZone)),
		static("use a separate conntrack zone for the host's own connections to port ranges that return through a tunnel",
			l.nextHeader(), destinationPort(behindOne), inSet(setRanges), isLocal(&expr.Fib{FlagSADDR: true}), setOriginalZone(returningZone)),
	}
	if l.suffix == ipv6 {
		// Test whether the packet quoted in an ICMPv6 error has a local destination, which means that the error
		// concerns a local client. The fib expression reads only the outer header, so first copy the quoted destination
		// there. After the lookup, restore the outer destination, which equals the quoted packet's source.
		quoted := func(offset uint32) match {
			const icmpHeader = 8
			return match{&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: icmpHeader + offset, Len: l.bytes, DestRegister: register1}}
		}
		rules = append(rules,
			static("use the separate conntrack zone for Packet Too Big about replies to the host's own connections",
				icmp6(icmp6TooBig), quoted(l.destination), l.writeAddress(l.destination), toHost(), setOriginalZone(returningZone)),
			static("restore the destination of Packet Too Big", icmp6(icmp6TooBig), quoted(l.source), l.writeAddress(l.destination)))
	}
	return chain{name: chainReturning, rules: rules}
}

// decide returns the chain that matches new connections to published ports.
func (l ingressLayout) decide() chain {
	return chain{name: chainDecide, rules: []rule{
		static("pick a backend for ports published on all addresses", transport(), destinationPort(behindOne), inSet(setServices), goTo(chainTake)),
		static("pick a backend for ports published on this address", l.service(), inSet(setAddresses), goTo(chainTake)),
		static("pick a backend for published port ranges", l.serviceBy(trackedProtocol()), inSet(setRangeAddresses), goTo(chainTake)),
	}}
}

// take returns the chain that assigns a new connection to another host or to a local backend.
func (l ingressLayout) take() chain {
	rules := []rule{static("skip packets to other addresses than the host's", isNotLocal(&expr.Fib{FlagDADDR: true}), leave())}
	if !l.variant.alone {
		rules = append(rules, enterStay())
	}
	for _, s := range l.variant.slottings {
		rules = append(rules,
			static("forward to the host of the client's slot", l.slot(s), verdictMap(setFront)),
			static("forward connections to a port range to the host of the client's slot", tagRange(), l.rangeSlot(s), verdictMap(setRangeFront)))
	}
	return chain{name: chainTake, rules: append(rules, static("otherwise use a local backend", l.mark.set(hereUnits), goTo(chainBack)))}
}

// deciding returns the base chains that pick a backend. They are of type nat, so they see only a connection's first
// packet.
func (l ingressLayout) deciding() []chain {
	incoming := []rule{
		static("DNAT for connections that another host forwards here", l.over(expr.MetaKeyIIFNAME), jump(chainBack)),
		static("drop connections that another host forwards here if there is no local backend", l.over(expr.MetaKeyIIFNAME), drop()),
		static("look up published services for other incoming connections", goTo(chainDecide)),
	}
	if l.variant.alone {
		incoming = slices.Replace(incoming, 0, 2, static("drop connections from unknown hosts", l.over(expr.MetaKeyIIFNAME), drop()))
	}
	return []chain{
		base(chainDecideIn, nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityNATDest, -1), nftables.ChainTypeNAT, incoming...),
		base("decide-out", nftables.ChainHookOutput, priorityOffset(nftables.ChainPriorityNATDest, -1), nftables.ChainTypeNAT,
			static("leave loopback connections to the userland proxy", l.toLoopback(), accept()),
			static("pick a backend for the userland proxy's connections to ports published on the loopback",
				transport(), destinationPort(behindOne), inSet(setHostOnly), goTo(chainTake)),
			static("pick a backend for the userland proxy's connections to port ranges published on the loopback", trackedPort(), inSet(setRangeHostOnly), goTo(chainTake)),
			static("look up published services for the host's own connections", goTo(chainDecide))),
	}
}

// routing returns the chains that steer service packets to other cluster hosts. The chains temporarily replace a
// packet's destination with an address that is routed to the chosen host. A base chain jumps to these rewrite rules
// only for packets that have our conntrack mark.
func (l ingressLayout) routing() []chain {
	const in, out = "marked-in", "marked-out"
	rewrite := slices.Concat(
		// The conntrack mark must be the first field of the key: the nft program accepts a mask only there.
		match{&expr.Ct{Key: expr.CtKeyMARK, Register: register1}, and(register1, l.mark.mask), &expr.Ct{Key: expr.CtKeyDIRECTION, Register: behindOne}},
		inMap(setTo), l.writeAddress(l.destination))
	to := static("route to the host that the connection mark names", rewrite, accept())
	own := []rule{static("tag the host's own packets, so that the guard table accepts them once they are encapsulated", setPriority(netstate.TunnelPriority))}
	if l.variant.backendMTU != 0 {
		narrow := &expr.Bitwise{
			SourceRegister: register1, DestRegister: register1, Len: l.bytes,
			Mask: slices.Repeat([]byte{0xff}, int(l.bytes)), Xor: netstate.NarrowBits(l.suffix == ipv6),
		}
		own = append(own, static("fragment the host's own datagrams for the backend's network", transport(), equals(byte(netstate.UDP)),
			rewrite, l.address(l.destination, register1), match{narrow}, l.writeAddress(l.destination), accept()))
	}
	return []chain{
		{name: in, rules: []rule{to,
			static("reply directly once the client's packets arrive here without a tunnel", l.mark.is(0, l.mark.value(1)), isOriginal(), l.mark.set(hereUnits))}},
		{name: out, rules: append(own, to)},
		base("route-in", nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityNATDest, 1), nftables.ChainTypeFilter,
			static("handle packets that another host forwards here", l.over(expr.MetaKeyIIFNAME), goTo(chainCame)),
			static("route incoming packets of published services", l.marked(), goTo(in))),
		base("route-out", nftables.ChainHookOutput, priorityOffset(nftables.ChainPriorityNATDest, 1), nftables.ChainTypeRoute,
			static("route the host's own packets of published services", l.marked(), goTo(out))),
	}
}

// marked matches connections to published services, by their conntrack mark. It is the cheapest test that tells them
// from other traffic, including untracked packets.
func (l ingressLayout) marked() match { return bits(expr.CtKeyMARK, l.mark.mask) }

// restoring returns the base chains that run after routing. They undo the temporary address rewrites by which service
// packets are routed to and from other hosts.
func (l ingressLayout) restoring(mtu int) []chain {
	const headerTCP = 20 // RFC 9293 section 3.1
	const forward, leaving = "marked-forward", "marked-leave"
	headerIP := map[string]int{ipv4: 20, ipv6: 40}[l.suffix]
	const fromTunnel = "restore the source of packets that another host forwards here"
	return []chain{
		{name: forward, rules: []rule{
			static("mark connections to backends here, for Docker's firewall", translated(), setMark(netstate.ServiceMark, netstate.ServiceMark)),
			static(fromTunnel, l.over(expr.MetaKeyIIFNAME), goTo(chainTrue)),
		}},
		{name: leaving, rules: slices.Concat([]rule{
			static("clear the mark for Docker's firewall", mark(netstate.ServiceMark, netstate.ServiceMark), setMark(0, netstate.ServiceMark)),
			static("skip packets that enter no tunnel", l.notOver(expr.MetaKeyOIFNAME), accept()),
			static("clamp the MSS to the tunnel's MTU", transport(), equals(byte(netstate.TCP)), synFlag(), match{
				immediate(binary.BigEndian.AppendUint16(nil, uint16(mtu-headerIP-headerTCP))),
				lowerMSS(),
			}),
		}, l.restoringTooBig(), []rule{
			static("restore the destination that the client used", isOriginal(), l.originalDestination(), l.writeAddress(l.destination), accept()),
			static("restore the client as the destination of replies", l.originalSource(), l.writeAddress(l.destination)),
		})},
		base(chainThrough, nftables.ChainHookForward, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
			static("handle forwarded packets of published services", l.marked(), goTo(forward))),
		base("input", nftables.ChainHookInput, nftables.ChainPriorityRaw, nftables.ChainTypeFilter,
			static(fromTunnel, l.marked(), l.over(expr.MetaKeyIIFNAME), goTo(chainTrue))),
		base(chainLeave, nftables.ChainHookPostrouting, priorityOffset(nftables.ChainPriorityNATSource, 1), nftables.ChainTypeFilter,
			static("handle outgoing packets of published services", l.marked(), goTo(leaving))),
	}
}

// restoringTooBig returns the rules that restore the destination of the ICMPv6 errors of [ingressLayout.sparingLongDatagrams].
// Unlike other rules they update the checksum, which NAT has just recomputed with the temporary address.
func (l ingressLayout) restoringTooBig() []rule {
	if l.suffix != ipv6 || l.variant.backendMTU == 0 {
		return nil
	}
	return []rule{
		static("restore the client as the destination of Packet Too Big", icmp6(icmp6TooBig), translated(), replying(),
			l.originalSource(), l.write(l.destination), accept()),
		static("restore the published address as the destination of Packet Too Big", icmp6(icmp6TooBig), bits(expr.CtKeySTATUS, statusSNAT), isOriginal(),
			l.originalDestination(), l.write(l.destination), accept()),
	}
}

// trueSource returns the chain that restores the real source address of packets from tunnels.
func (l ingressLayout) trueSource() chain {
	return chain{name: chainTrue, rules: append(l.sparingTooBig(),
		static("restore the client as the source", isOriginal(), l.originalSource(), l.writeAddress(l.source), leave()),
		static("restore the published address as the source of replies", l.originalDestination(), l.writeAddress(l.source)),
	)}
}

// writeAddress overwrites the IP address at the given header offset, to set a temporary address or to restore the real
// one. It does not update the transport checksum. Nothing verifies that checksum while the temporary address is in
// place, and restoring the real address makes it correct again.
func (f family) writeAddress(offset uint32) match {
	write := &expr.Payload{OperationType: expr.PayloadWrite, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.bytes, SourceRegister: register1}
	if f.suffix == ipv4 { // the kernel verifies the IPv4 header checksum if the packet came through br_netfilter
		write.CsumType, write.CsumOffset = expr.CsumTypeInet, 10
	}
	return match{write}
}

// over matches packets that pass through an ingress tunnel. The link parameter selects whether the input or the output
// link is tested. notOver matches all other packets.
func (l ingressLayout) over(link expr.MetaKey) match { return l.compareLink(link, expr.CmpOpEq) }

func (l ingressLayout) notOver(link expr.MetaKey) match { return l.compareLink(link, expr.CmpOpNeq) }

// compareLink tests whether a packet's link is an ingress tunnel. All ingress tunnels have names that start with
// netstate.IngressLink, so one prefix comparison suffices. A set lookup instead would slow all of the host's traffic.
func (l ingressLayout) compareLink(link expr.MetaKey, op expr.CmpOp) match {
	name := []byte(netstate.IngressLink)
	if len(l.links) == 1 {
		name = linkName(l.links[0])
	}
	return append(meta(link, register1), &expr.Cmp{Op: op, Register: register1, Data: name})
}

// sourceMAC loads the frame's source MAC address. It first tests that the link is Ethernet (ARPHRD_ETHER in
// include/uapi/linux/if_arp.h), because the nft program cannot list the rule without that test.
func sourceMAC() match {
	ethernet := all(meta(expr.MetaKeyIIFTYPE, register1), equals(binary.NativeEndian.AppendUint16(nil, unix.ARPHRD_ETHER)...))
	return append(ethernet, match{&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: etherSource.Offset, Len: etherSource.Len, DestRegister: register1}}...)
}

// toLoopback matches packets to 127.0.0.0/8 or ::1 (RFC 1122 section 3.2.1.3, RFC 4291).
func (l ingressLayout) toLoopback() match {
	if l.suffix == ipv6 {
		return append(l.address(l.destination, register1), equals(append(make([]byte, 15), 1)...)...)
	}
	first := &expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 4, Mask: []byte{0xff, 0, 0, 0}, Xor: make([]byte, 4)}
	return all(l.address(l.destination, register1), match{first}, equals(127, 0, 0, 0))
}

func isOriginal() match {
	return append(match{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register1}}, equals(original)...)
}

func (f family) originalSource() match {
	return match{&expr.Ct{Key: expr.CtKeySRC, Register: register1, Direction: original}}
}

func and(register, mask uint32) expr.Any {
	return &expr.Bitwise{SourceRegister: register, DestRegister: register, Len: 4, Mask: native(mask), Xor: make([]byte, 4)}
}

// is matches connections whose mark, masked with mask, equals value.
func (m markFields) is(value, mask uint32) match {
	return append(match{&expr.Ct{Key: expr.CtKeyMARK, Register: register1}, and(register1, mask)}, equals(native(value)...)...)
}

// set writes a number into our bits of the conntrack mark, and keeps the other bits. The number identifies the cluster
// host that the connection is forwarded to or from; see markFields for the encoding.
func (m markFields) set(units uint32) match {
	return match{
		&expr.Ct{Key: expr.CtKeyMARK, Register: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 4, Mask: native(^m.mask), Xor: native(m.value(units))},
		&expr.Ct{Key: expr.CtKeyMARK, Register: register1, SourceRegister: true},
	}
}

// synFlag matches TCP segments with SYN set (RFC 9293 section 3.1).
func synFlag() match {
	return match{
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 13, Len: 1, DestRegister: register1},
		&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 1, Mask: []byte{2}, Xor: []byte{0}},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: register1, Data: []byte{0}},
	}
}
