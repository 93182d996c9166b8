package nodeport

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/netstate"
)

// filters returns the firewall rules that apply the policies of each service's network to its local backends, whichever
// network the traffic enters them through.
//
// The firewall tells a backend's ports apart by the host port, and not by the host address. If the same host port on
// two addresses leads to one backend under different policies, the port is closed.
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
