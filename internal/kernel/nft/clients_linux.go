package nft

import (
	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// These constants name the sets and chain of a client filter. A client filter limits the source addresses that may
// connect to a container's published port. The inet policy table has one, and so does each table for published service
// ports. The filter cannot be in a table of the bridge family, because only conntrack knows the host port that the
// client connected to.
const (
	// setFilteredPorts holds the published ports that have a client allow list. Each element consists of a host port, a
	// protocol and a container address.
	//
	// It must not be an interval set. Rules and hash elements take effect when the kernel starts to commit a
	// transaction, but intervals only when it has finished. Any client could connect in between.
	setFilteredPorts  = "limitedports"
	setFilteredBlocks = "limitedblocks" // like setFilteredPorts, for aligned blocks of portBlock ports
	setClients        = "clients"       // a protocol, a container address, a range of host ports and the allowed sources
	chainClients      = "clients"
)

// portBlock is the number of ports that one element of setFilteredBlocks covers. With it, no range needs more than 764
// elements.
const portBlock = 256

// addClientFilter adds the sets and chains that limit which clients may connect to a published port. The chains run
// after SNAT, and so see the same source address as the container. If the "when" parameter names a condition, the base
// chain is installed only while that condition holds. Zero means always.
func (l *layout) addClientFilter(o Options, when needs, of ...family) {
	drops := o.verdictLog(netstate.LogClientDrop, expr.MetaKeyOIFNAME)
	l.chains = append([]chain{{name: chainDenied, rules: []rule{static("log the drop", drops.log()), static("drop: no policy allows this client", drop())}}}, l.chains...)
	drops.addTo(l)
	check := chain{name: chainClients}
	for _, f := range of {
		address, proto, service := nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.shapes = append(l.shapes,
			setShape{name: setFilteredPorts + f.suffix, key: types(service, proto, address)},
			setShape{name: setFilteredBlocks + f.suffix, key: types(service, proto, address)},
			setShape{name: setClients + f.suffix, key: types(proto, address, service, address), interval: true})
		var inFamily match
		if l.table.Family == tableFamily {
			inFamily = f.is()
		}
		check.rules = append(check.rules, f.denyClients(inFamily)...)
	}
	l.chains = append(l.chains, check,
		base("published", nftables.ChainHookPostrouting, priorityOffset(nftables.ChainPriorityNATSource, 2), nftables.ChainTypeFilter,
			static("check the clients of new connections to published ports", bits(expr.CtKeySTATE, stateNew), translated(), goTo(chainClients)).onlyFor(when)))
}

// denyClients returns the rules that drop a connection to a filtered port unless its client is on the allow list.
func (f family) denyClients(inFamily match) (out []rule) {
	hostPort := func(register uint32) match {
		return match{&expr.Ct{Key: expr.CtKeyPROTODST, Direction: original, Register: register}}
	}
	// The port is the key's first field, because the nft command accepts a mask only there.
	block := match{&expr.Bitwise{SourceRegister: register1, DestRegister: register1, Len: 2, Mask: port(1<<16 - portBlock), Xor: port(0)}}
	target := all(match{&expr.Ct{Key: expr.CtKeyPROTOCOL, Register: behindOne}}, f.address(f.destination, behindTwo))
	unlisted := all(trackedProtocol(), f.address(f.destination, behindOne), hostPort(f.afterProtocolAddress),
		f.address(f.source, f.afterProtocolAddress+1), notInSet(setClients+f.suffix))
	// Use separate rules for each protocol. The nft command needs a protocol match to infer the port's data type.
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		start := all(inFamily, transport(), equals(byte(protocol)), hostPort(register1))
		out = append(out,
			static("deny clients that are not on the port's allow list", start, target, inSet(setFilteredPorts+f.suffix), unlisted, goTo(chainDenied)),
			static("deny clients that are not on the port range's allow list", start, block, target, inSet(setFilteredBlocks+f.suffix), unlisted, goTo(chainDenied)))
	}
	return out
}

// clientElements returns the set elements for a netstate.FilterClients or netstate.AllowClients rule.
func clientElements(i netstate.Intent) (out []element) {
	suffix, protocol, target := ipv4, number(i.Protocol), i.Target.AsSlice()
	if i.Is6() {
		suffix = ipv6
	}
	if i.Kind == netstate.AllowClients {
		return []element{{set: setClients + suffix, item: nftables.SetElement{
			Key:    join(protocol, target, port(i.Port), i.Prefix.Addr().AsSlice()),
			KeyEnd: join(protocol, target, port(i.PortEnd), last(i.Prefix).AsSlice()),
		}}}
	}
	for next, end := int(i.Port), int(i.PortEnd)+1; next < end; {
		set, count := setFilteredPorts, 1
		if next%portBlock == 0 && next+portBlock <= end {
			set, count = setFilteredBlocks, portBlock
		}
		out = append(out, element{set: set + suffix, item: nftables.SetElement{Key: join(port(uint16(next)), protocol, target)}})
		next += count
	}
	return out
}
