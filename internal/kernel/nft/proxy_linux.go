package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// Sets and chains that limit the clients of a runtime's proxy. The sets of ports have no intervals, for the reason given at
// setFilteredPorts.
const (
	setProxyPorts    = "proxyports"    // a protocol, a host address and a port
	setProxyAnyPorts = "proxyanyports" // a protocol and a port, on all host addresses
	setProxyClients  = "proxyclients"  // a protocol, and ranges of host addresses, ports and allowed sources
	setCovered       = "covered"       // the addresses of netstate.Covered
	chainProxyPorts  = "proxyports"
	chainHostPorts   = "hostports"
	chainMoved       = "moved"
)

// unlistedPriority is the packet priority that tags a client which is not on a port's allow list. The tag is set before
// DNAT, while a rule can still see that the client connected to a host address, and is read after DNAT. A service at a
// floating address replaces the tag with its own.
const unlistedPriority = 0xfff7 << 16

// addProxyFilter adds the sets and chains for netstate.FilterProxy and netstate.Covered. They use the input hook, because
// only that hook sees exactly the packets that reach a socket, including broadcasts and redirected connections. The chain is
// a filter chain, because a nat chain would miss loopback traffic.
func (l *layout) addProxyFilter() {
	moved := chain{name: chainMoved}
	for _, f := range families() {
		address, proto, service := nftables.TypeIPAddr, nftables.TypeInetProto, nftables.TypeInetService
		if f.suffix == ipv6 {
			address = nftables.TypeIP6Addr
		}
		l.shapes = append(l.shapes,
			setShape{name: setCovered + f.suffix, key: types(address)},
			setShape{name: setProxyPorts + f.suffix, key: types(proto, address, service)},
			setShape{name: setProxyAnyPorts + f.suffix, key: types(proto, service)},
			setShape{name: setProxyClients + f.suffix, key: types(proto, address, service, address), interval: true})
		moved.rules = append(moved.rules, static("drop: the port has moved, and no policy allows this client",
			f.is(), f.address(f.destination, register1), notInSet(setCovered+f.suffix), drop()))
	}
	unanswered := answers()
	unanswered[len(unanswered)-1].(*expr.Cmp).Op = expr.CmpOpEq
	l.chains = slices.Concat(
		checkHostPorts(chainProxyPorts, static("drop: no policy allows this client of the proxy", drop())),
		checkHostPorts(chainHostPorts, static("tag the other clients", setPriority(unlistedPriority))),
		[]chain{moved}, l.chains, []chain{
			base("proxied", nftables.ChainHookInput, priorityOffset(nftables.ChainPriorityFilter, 1), nftables.ChainTypeFilter,
				static("check new connections to a runtime's proxy", unanswered, goTo(chainProxyPorts)).onlyFor(needProxyFilter)),
			base("before-dnat", nftables.ChainHookPrerouting, priorityOffset(nftables.ChainPriorityNATDest, -2), nftables.ChainTypeNAT,
				static("check new connections to a runtime's ports", toHost(), goTo(chainHostPorts)).onlyFor(needProxyFilter)),
		})
}

// checkHostPorts returns the chain with the given name, and a helper chain. Together they apply the rule "unlisted" to each
// client of a netstate.FilterProxy port that is not on the port's allow list.
func checkHostPorts(name string, unlisted rule) []chain {
	ports, clients := chain{name: name}, chain{name: name + "-clients"}
	for _, f := range families() {
		ports.rules = append(ports.rules,
			static("check the clients of a port on this address", f.is(), f.service(), inSet(setProxyPorts+f.suffix), goTo(clients.name)),
			static("check the clients of a port on all addresses", f.is(), transport(), destinationPort(behindOne), inSet(setProxyAnyPorts+f.suffix), goTo(clients.name)))
		clients.rules = append(clients.rules, static("accept clients on the port's allow list",
			f.is(), f.serviceBy(trackedProtocol()), f.address(f.source, f.afterProtocolAddress+1), inSet(setProxyClients+f.suffix), accept()))
	}
	clients.rules = append(clients.rules, unlisted)
	return []chain{clients, ports}
}

// proxyElements returns the set elements for a netstate.FilterProxy or netstate.AllowProxy rule.
func proxyElements(i netstate.Intent, suffix string) (out []element) {
	protocol, set, address, end := number(i.Protocol), setProxyPorts, i.Target.AsSlice(), i.Target
	if i.Target.IsUnspecified() {
		set, address, end = setProxyAnyPorts, nil, last(netip.PrefixFrom(i.Target, 0))
	}
	if i.Kind == netstate.AllowProxy {
		return []element{{set: setProxyClients + suffix, item: nftables.SetElement{
			Key:    join(protocol, i.Target.AsSlice(), port(i.Port), i.Prefix.Addr().AsSlice()),
			KeyEnd: join(protocol, end.AsSlice(), port(i.PortEnd), last(i.Prefix).AsSlice()),
		}}}
	}
	for p := int(i.Port); p <= int(i.PortEnd); p++ {
		out = append(out, element{set: set + suffix, item: nftables.SetElement{Key: join(protocol, address, port(uint16(p)))}})
	}
	return out
}
