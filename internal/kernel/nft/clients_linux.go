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
	// setFiltered holds the published ports that have a client allow list. Each element consists of a protocol, a
	// container address and a range of host ports. The name must differ from "filtered", which older releases use.
	// Otherwise, after a downgrade, an older release could add elements that no rule enforces (see setIsolate).
	setFiltered  = "limited"
	setClients   = "clients" // like setFiltered, plus the allowed source addresses
	chainClients = "clients"
)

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
			setShape{name: setFiltered + f.suffix, key: types(proto, address, service), interval: true},
			setShape{name: setClients + f.suffix, key: types(proto, address, service, address), interval: true})
		var inFamily match
		if l.table.Family == tableFamily {
			inFamily = f.is()
		}
		published := all(trackedProtocol(), f.address(f.destination, behindOne),
			match{&expr.Ct{Key: expr.CtKeyPROTODST, Direction: original, Register: f.afterProtocolAddress}})
		// Use one rule per protocol. The nft command needs a protocol match in the rule to infer the port's data type.
		for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
			check.rules = append(check.rules, static("deny clients that are not on the port's allow list", inFamily, transport(), equals(byte(protocol)),
				published, inSet(setFiltered+f.suffix),
				published, f.address(f.source, f.afterProtocolAddress+1), notInSet(setClients+f.suffix), goTo(chainDenied)))
		}
	}
	l.chains = append(l.chains, check,
		base("published", nftables.ChainHookPostrouting, priorityOffset(nftables.ChainPriorityNATSource, 2), nftables.ChainTypeFilter,
			static("check the clients of new connections to published ports", bits(expr.CtKeySTATE, stateNew), translated(), goTo(chainClients)).onlyFor(when)))
}

// clientElement returns the set element for a netstate.FilterClients or netstate.AllowClients rule.
func clientElement(i netstate.Intent) element {
	suffix := ipv4
	if i.Is6() {
		suffix = ipv6
	}
	first, end := join(number(i.Protocol), i.Target.AsSlice(), port(i.Port)), join(number(i.Protocol), i.Target.AsSlice(), port(i.PortEnd))
	if i.Kind == netstate.FilterClients {
		return element{set: setFiltered + suffix, item: nftables.SetElement{Key: first, KeyEnd: end}}
	}
	return element{set: setClients + suffix, item: nftables.SetElement{Key: join(first, i.Prefix.Addr().AsSlice()), KeyEnd: join(end, last(i.Prefix).AsSlice())}}
}
