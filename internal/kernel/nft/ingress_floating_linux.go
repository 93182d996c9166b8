package nft

import (
	"hash/crc32"
	"math"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// Sets and chains for service ports that are published on a floating address. The same port number may belong to a
// different service on the host's other addresses. The lookup has two steps, as for published port ranges. First the
// address and port map to a numeric tag. Then the tag selects the backends, in the maps that port ranges also use.
const (
	setFloating        = "floating"        // ports at floating addresses
	setFloatingTags    = "floatingtags"    // maps each port at a floating address to its numeric tag
	setFloatingShifted = "floatingshifted" // maps a tag and published port to the backends' port, if the two ports differ

	chainFloatingTake = "take-floating"
	chainFloatingBack = "back-floating"

	// floatingPriority is the upper 16 bits of the numeric tag that identifies a port published on a floating address.
	// The tag's lower 16 bits differ for each port. Rules store the tag in the packet's priority field, so the upper bits
	// are chosen to match no qdisc class.
	floatingPriority = 0xfff8 << 16
)

// addFloating adds the sets and rules for ports that are published on floating addresses. These rules precede the rules
// for other published ports.
func (l *ingressLayout) addFloating() {
	proto, address, service, tag := nftables.TypeInetProto, nftables.TypeIPAddr, nftables.TypeInetService, nftables.TypeClassID
	if l.suffix == ipv6 {
		address = nftables.TypeIP6Addr
	}
	l.shapes = append(l.shapes,
		setShape{name: setFloating, key: types(proto, address, service), interval: true},
		setShape{name: setFloatingTags, key: types(proto, address, service), data: types(tag), interval: true},
		setShape{name: setFloatingShifted, key: types(tag, service), data: types(service)})
	key := l.serviceBy(trackedProtocol())
	tagged := all(key, inMap(setFloatingTags), match{&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1}})
	first := map[string]rule{
		chainDecide: static("pick a backend for ports published on a floating address of this host", key, inSet(setFloating), toHost(), tagged, goTo(chainFloatingTake)),
		chainBack:   static("use a local backend for ports published on a floating address", tagged, goTo(chainFloatingBack)),
	}
	for i, c := range l.chains {
		if r, is := first[c.name]; is {
			l.chains[i].rules = slices.Insert(c.rules, 0, r)
		} else if c.name == chainReturning {
			l.chains[i].rules = append(c.rules, static("use a separate conntrack zone for the host's own connections to a floating address that return through a tunnel",
				l.serviceBy(l.nextHeader()), inSet(setFloating), isLocal(&expr.Fib{FlagSADDR: true}), setOriginalZone(returningZone)))
		}
	}
	take, back := chain{name: chainFloatingTake}, chain{name: chainFloatingBack}
	for _, s := range l.variant.slottings {
		take.rules = append(take.rules, static("forward to the host of the client's slot", l.rangeSlot(s), verdictMap(setRangeFront)))
		back.rules = append(back.rules, l.floatingBack(s)...)
	}
	take.rules = append(take.rules, static("otherwise use a local backend", l.mark.set(hereUnits), goTo(chainFloatingBack)))
	// Insert the new chains early: a chain must exist before the rules that jump to it.
	l.chains = slices.Insert(l.chains, slices.IndexFunc(l.chains, func(c chain) bool { return c.name == chainBack }), back, take)
}

// floatingBack returns the rules that DNAT a connection for a floating address to a backend on this host.
func (l ingressLayout) floatingBack(s slotting) (out []rule) {
	to := func(port uint32) match {
		return match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(l.protocol), RegAddrMin: register1, RegProtoMin: port}}
	}
	shifted := all(meta(expr.MetaKeyPRIORITY, register2), destinationPort(behindOneAnd16),
		match{&expr.Lookup{SourceRegister: register2, SetName: setFloatingShifted, DestRegister: register2, IsDestRegSet: true}})
	// Use one rule per protocol: the nft program cannot load a port translation without a protocol match.
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		out = append(out, static("DNAT to a local backend that listens on a different port",
			transport(), equals(byte(protocol)), l.rangeSlot(s), inMap(setShiftedBack), shifted, to(register2)))
	}
	return append(out, static("DNAT to a local backend, keeping the port", l.rangeSlot(s), inMap(setRangeBack), to(0)))
}

// addFloatingPort adds the set elements for a port or range published at a floating address. The port gets a numeric
// tag, by which its backends are looked up. The tag is a hash of the protocol, address and port, so that it stays the
// same while other ports come and go. The "tags" parameter holds the hashes already in use.
func (l ingressLayout) addFloatingPort(sets setElements, p netstate.IngressPort, slots []netstate.IngressSlot, tags map[uint16]bool) {
	if p.Floating.Is6() != (l.suffix == ipv6) {
		return
	}
	protocol := number(p.Protocol)
	first, end := join(protocol, p.Floating.AsSlice(), port(p.Port)), join(protocol, p.Floating.AsSlice(), port(p.Last()))
	hash := uint16(crc32.ChecksumIEEE(first))
	for tags[hash] && len(tags) <= math.MaxUint16 {
		hash++
	}
	tags[hash] = true
	tag := native(floatingPriority | uint32(hash))
	sets[setFloating].putInterval(nil, first, end)
	sets[setFloatingTags].putInterval(tag, first, end)
	shift := addTaggedSlots(sets, p, tag, slots)
	for asked := int(p.Port); shift != 0 && asked <= int(p.Last()); asked++ {
		sets[setFloatingShifted].put(port(uint16(asked)+shift), tag, port(uint16(asked)))
	}
}
