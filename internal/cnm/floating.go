package cnm

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Candidacy is one host's status as a candidate for a floating address. Hosts share it to show users which host holds
// the address. The election on a LAN segment does not use the shared status; the standbys of a routed address do.
type Candidacy struct {
	Address netip.Addr `json:"address"`
	// MAC is the MAC address of the host's interface on the floating address's LAN segment.
	MAC  netstate.MAC `json:"mac,omitzero"`
	Held bool         `json:"held,omitempty"`
	// Problem says why the host cannot take the address.
	Problem string `json:"problem,omitempty"`
	// Fault says what the host has found wrong with the election on the LAN segment, such as a second holder. For a
	// routed address, it says why the host cannot answer outside clients.
	Fault string `json:"fault,omitempty"`

	// Routed is true for a [RoutedAddress]. Term and Pending are set only by the host that holds the address.
	Routed bool `json:"routed,omitempty"`
	// Term is the holder's RouteHolder.Term. It tells the holder from an earlier one whose record is out of date.
	Term uint64 `json:"term,omitempty"`
	// Pending is true until the holder's command has succeeded. CommandError is the error from the host's last run of its
	// command, if that failed. It stays set after the host has stopped being the holder.
	Pending      bool   `json:"pending,omitempty"`
	CommandError string `json:"commandError,omitempty"`
}

// Float returns a copy of ports with Floating set to the given value on each port that names one non-loopback host address.
// It returns an error if floating is true and there is no such port.
func Float(ports []PortBinding, floating bool) ([]PortBinding, error) {
	out := slices.Clone(ports)
	for i, b := range out {
		out[i].Floating = floating && b.HostIP.IsValid() && !b.HostIP.IsLoopback() && !b.HostIP.IsUnspecified()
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

// checkFloating validates the endpoint's floating addresses. Each must be a global unicast address, and must belong to
// a service's published port.
func (e *Endpoint) checkFloating() error {
	if len(FloatingAddresses(e.PortBindings)) > 0 {
		return invalid("floating: applies only to the published ports of a service")
	}
	if e.PublishLocal && (e.Balanced || len(FloatingAddresses(e.IngressPorts)) > 0) {
		return invalid("publish-local: applies only to a backend's ports, and not to floating addresses")
	}
	for _, address := range FloatingAddresses(e.IngressPorts) {
		if !address.IsGlobalUnicast() {
			return invalid("floating: the port needs a unicast address on a host's segment, such as 192.0.2.100:443:443")
		}
	}
	return nil
}
