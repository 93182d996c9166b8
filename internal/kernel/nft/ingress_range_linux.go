package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// Sets and chains for published port ranges. A packet's backend is found in two lookups. The first maps the destination
// port to a numeric tag, with one interval element per range. The second maps the tag to a backend in a hash map.
// Changing the backends therefore leaves the interval elements untouched.
//
// Between the lookups, the tag is stored in the "meta priority" field of the connection's first packet. Using the tag
// directly is not possible, because "nft list" cannot print a lookup that uses the result of another lookup.
const (
	setRanges         = "ranges"         // all ranges, also those that only other hosts publish
	setRangeTags      = "rangetags"      // maps each published port range to its numeric tag
	setRangeAddresses = "rangeaddresses" // ranges that this host publishes, with their addresses
	setRangeHostOnly  = "rangehostonly"  // ranges published on the loopback
	setRangeFront     = "rangefront"     // maps a range's tag and load-balancing slot to the chain that marks the backend's host
	setRangeBack      = "rangeback"      // maps a range's tag and load-balancing slot to the address of a backend on this host
	setShiftedBack    = "shiftedback"    // like setRangeBack, for ranges whose backends use other ports
	setShiftedPorts   = "shiftedports"   // maps each published port to the backends' port, since nftables cannot add an offset

	// rangePriority is the base of the numeric tags that identify published port ranges. A range's tag is this base
	// plus the range's first port. Rules store the tag in the packet priority; the base is chosen to match no qdisc
	// class.
	rangePriority = 0xfff9 << 16
)

func rangeShapes(address nftables.SetDatatype) []setShape {
	proto, service, tag := nftables.TypeInetProto, nftables.TypeInetService, nftables.TypeClassID
	return []setShape{
		{name: setRanges, key: types(proto, service), interval: true},
		{name: setRangeAddresses, key: types(proto, address, service), interval: true},
		{name: setRangeHostOnly, key: types(proto, service), interval: true},
		{name: setRangeTags, key: types(proto, service), data: types(tag), interval: true},
		{name: setRangeFront, key: types(proto, tag, typeNumber), data: types(nftables.TypeVerdict)},
		{name: setRangeBack, key: types(proto, tag, typeNumber), data: types(address)},
		{name: setShiftedBack, key: types(proto, tag, typeNumber), data: types(address)},
		{name: setShiftedPorts, key: types(proto, service), data: types(service)},
	}
}

// trackedPort loads the protocol and the destination port as the key of an interval set.
func trackedPort() match { return all(trackedProtocol(), destinationPort(behindOne)) }

// tagRange matches packets to a published port range. It stores the number that identifies the range (its tag) in the
// packet's priority.
func tagRange() match {
	return all(trackedPort(), inMap(setRangeTags), match{&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: register1}})
}

// rangeSlot loads a map key of the protocol, the range's tag (from the packet priority) and the load-balancing slot.
func (l ingressLayout) rangeSlot(s slotting) match {
	return l.slotBy(meta(expr.MetaKeyPRIORITY, behindOne), s)
}

// rangeBack returns the rules that DNAT a connection for a published port range to a backend on this host.
func (l ingressLayout) rangeBack(s slotting) []rule {
	backend := func(set string) match { return all(tagRange(), l.rangeSlot(s), inMap(set)) }
	shifted := match{&expr.Lookup{SourceRegister: register2, SetName: setShiftedPorts, DestRegister: register2, IsDestRegSet: true}}
	to := func(port uint32) match {
		return match{&expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(l.protocol), RegAddrMin: register1, RegProtoMin: port}}
	}
	var out []rule
	// Use one rule per protocol. The nft program refuses to load a rule that translates a port but does not match on
	// the protocol.
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		out = append(out, static("DNAT a port range to a local backend that listens on different ports", transport(), equals(byte(protocol)),
			backend(setShiftedBack), meta(expr.MetaKeyL4PROTO, register2), destinationPort(behindOneAnd16), shifted, to(register2)))
	}
	return append(out, static("DNAT a port range to a local backend, keeping the port", backend(setRangeBack), to(0)))
}

// addRange adds the set elements for a published port range.
func (l ingressLayout) addRange(sets setElements, p netstate.IngressPort, slots []netstate.IngressSlot) {
	protocol, tag := number(p.Protocol), native(rangePriority|uint32(p.Port))
	first, end := join(protocol, port(p.Port)), join(protocol, port(p.PortEnd))
	sets[setRanges].putInterval(nil, first, end)
	sets[setRangeTags].putInterval(tag, first, end)
	if !p.Closed {
		l.openRange(sets, p)
	}
	shift := addTaggedSlots(sets, p, tag, slots)
	for asked := int(p.Port); shift != 0 && asked <= int(p.PortEnd); asked++ {
		sets[setShiftedPorts].put(port(uint16(asked)+shift), protocol, port(uint16(asked)))
	}
}

// addTaggedSlots adds the map elements that assign each load-balancing slot of a published port range to a backend. The
// "tag" parameter is the number that identifies the range in those maps. The result is the backends' port number minus
// the published port number.
func addTaggedSlots(sets setElements, p netstate.IngressPort, tag []byte, slots []netstate.IngressSlot) (shift uint16) {
	protocol := number(p.Protocol)
	for number, slot := range slots {
		key := [][]byte{protocol, tag, slotKey(p, slots, number)}
		if slot.Host != 0 {
			sets[setRangeFront].lead(expr.VerdictGoto, chainTo(slot.Host), key...)
		}
		if slot.Target.IsValid() {
			back := setRangeBack
			if shift = slot.Target.Port() - p.Port; shift != 0 {
				back = setShiftedBack
			}
			sets[back].put(slot.Target.Addr().AsSlice(), key...)
		}
	}
	return shift
}

// openRange adds the set elements that make a published port range accept new connections.
func (l ingressLayout) openRange(sets setElements, p netstate.IngressPort) {
	protocol := number(p.Protocol)
	at := func(first, end netip.Addr) {
		sets[setRangeAddresses].putInterval(nil, join(protocol, first.AsSlice(), port(p.Port)), join(protocol, end.AsSlice(), port(p.PortEnd)))
	}
	if len(p.Addresses) == 0 {
		zero, _ := netip.AddrFromSlice(make([]byte, l.bytes))
		at(zero, last(netip.PrefixFrom(zero, 0)))
	}
	for _, address := range p.Addresses {
		switch {
		case address.Is6() != (l.suffix == ipv6):
		case address.IsUnspecified():
			at(address, last(netip.PrefixFrom(address, 0)))
		case address.IsLoopback():
			sets[setRangeHostOnly].putInterval(nil, join(protocol, port(p.Port)), join(protocol, port(p.PortEnd)))
		default:
			at(address, address)
		}
	}
}
