package nodeport

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/netstate"
)

// filters apply the policies of the services' networks to this host's backends, whichever network a port enters them by.
//
// The firewall tells a backend's ports apart by the host port, and not by the host address. If one host port of two addresses leads to
// a backend under different policies, it is closed.
func filters(v *cnm.View, wanted map[portKey]publication) (out []netstate.Intent) {
	type entrance struct {
		protocol uint8
		port     uint16
		target   netip.Addr
	}
	var order []entrance
	intents := make(map[entrance][]netstate.Intent)
	for _, key := range slices.SortedFunc(maps.Keys(wanted), portKey.compare) {
		p := wanted[key]
		ports := key.binding(p.port, p.count)
		for _, m := range p.members {
			for _, target := range m.targets {
				if m.endpoint == nil || !target.IsValid() || key.floating.IsValid() && key.floating.Is4() != target.Is4() {
					continue
				}
				e, own := entrance{key.protocol, key.port, target}, policy.ServiceFilter(v, m.endpoint, target, ports)
				if other, twice := intents[e]; !twice {
					order, intents[e] = append(order, e), own
				} else if !slices.Equal(other, own) {
					intents[e] = []netstate.Intent{{Kind: netstate.FilterClients, Protocol: netstate.Protocol(key.protocol), Target: target, Port: key.port, PortEnd: ports.HostPorts().Last}}
				}
			}
		}
	}
	for _, e := range order {
		out = append(out, intents[e]...)
	}
	return out
}
