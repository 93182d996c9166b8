package nodeport

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/netstate"
)

// filters returns the firewall rules that apply the policies of each service's network to the service's local backends,
// ready or not. The rules apply even if the traffic enters a backend through another network.
//
// The rules match the host port but not the host address. They therefore cannot tell apart two host addresses that
// forward the same port to the same backend. If different policies apply to the two addresses, the rules block that
// port for the backend.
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
				if m.endpoint == nil || !target.IsValid() || (key.floating.IsValid() && key.floating.Is4() != target.Is4()) {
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
