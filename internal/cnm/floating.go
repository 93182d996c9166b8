package cnm

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// FloatingFormat is the format that added PortBinding.Floating.
const FloatingFormat = 5

// Candidacy is one host's part in a floating address on its segment. Hosts publish it so that all can show the holder. The election
// does not depend on it.
type Candidacy struct {
	Address netip.Addr `json:"address"`
	// MAC is the address of the host's link to the segment.
	MAC  netstate.MAC `json:"mac,omitzero"`
	Held bool         `json:"held,omitempty"`
	// Problem says why the host cannot take the address.
	Problem string `json:"problem,omitempty"`
}

// Float makes the address of each port that has one a floating address, or with floating false an ordinary one. It returns a new slice.
func Float(ports []PortBinding, floating bool) ([]PortBinding, error) {
	out := slices.Clone(ports)
	for i, b := range out {
		out[i].Floating = floating && b.HostIP.IsValid() && !b.HostIP.IsLoopback()
	}
	if floating && len(FloatingAddresses(out)) == 0 {
		return nil, invalid("floating: no published port has an address; publish one as ADDRESS:PORT:PORT, such as 192.0.2.100:443:443")
	}
	return out, nil
}

// FloatingAddresses returns the floating addresses of ports, sorted.
func FloatingAddresses(ports []PortBinding) (out []netip.Addr) {
	for _, b := range ports {
		if b.Floating {
			out = append(out, b.HostIP)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// checkFloating refuses floating addresses that no host could hold.
func (e *Endpoint) checkFloating() error {
	if len(FloatingAddresses(e.PortBindings)) > 0 {
		return invalid("floating: applies only to the published ports of a service")
	}
	for _, address := range FloatingAddresses(e.IngressPorts) {
		if !address.IsGlobalUnicast() {
			return invalid("floating: the port needs a unicast address on a host's segment, such as 192.0.2.100:443:443")
		}
	}
	return nil
}
