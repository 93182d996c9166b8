package nodeport

import (
	"cmp"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// hairpins returns the sorted subnets and bridge ports of the local backends that are on a bridge of their runtime, such as
// docker_gwbridge. We must set up hairpin NAT for them, because the runtime does that only for ports that it publishes
// itself.
func hairpins(v *cnm.View, wanted map[portKey]publication) (subnets []netstate.IngressHairpin, ports []string) {
	for _, p := range wanted {
		for _, m := range p.members {
			if m.endpoint == nil {
				continue
			}
			sb := v.Sandbox(m.endpoint.SandboxID)
			if sb == nil || sb.Runtime.Uplink.Bridge == "" {
				continue
			}
			uplink := sb.Runtime.Uplink
			ports = append(ports, uplink.BridgePort)
			for _, subnet := range uplink.Subnets {
				subnets = append(subnets, netstate.IngressHairpin{Bridge: uplink.Bridge, Subnet: subnet})
			}
		}
	}
	slices.Sort(ports)
	slices.SortFunc(subnets, func(a, b netstate.IngressHairpin) int {
		return cmp.Or(cmp.Compare(a.Bridge, b.Bridge), a.Subnet.Addr().Compare(b.Subnet.Addr()), cmp.Compare(a.Subnet.Bits(), b.Subnet.Bits()))
	})
	return slices.Compact(subnets), slices.Compact(ports)
}
