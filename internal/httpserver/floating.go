package httpserver

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// floatingOf returns the floating addresses of a service.
func (s *Server) floatingOf(networkID, service string) (out []httpapi.FloatingAddress) {
	if len(cnm.FloatingAddresses(s.engine.IngressPorts(networkID, service))) == 0 {
		return nil
	}
	for _, a := range s.engine.FloatingAddresses() {
		if slices.Contains(a.Services, engine.FloatingService{NetworkID: networkID, Name: service}) {
			out = append(out, httpapi.FloatingAddress{
				Address: a.Address, Host: a.Host, HostID: a.HostID, Problem: a.Problem,
				Fault: a.Fault, Routed: a.Routed, Pending: a.Pending, CommandError: a.CommandError,
			})
		}
	}
	return out
}

// addFloating sets the Floating field of each host to the floating addresses currently assigned to it.
func (s *Server) addFloating(hosts []httpapi.ReachHost) {
	held := make(map[string][]netip.Addr)
	for _, a := range s.engine.FloatingAddresses() {
		held[a.HostID] = append(held[a.HostID], a.Address)
	}
	for i, h := range hosts {
		if addresses := held[h.ID]; addresses != nil {
			hosts[i].Floating = &addresses
		}
	}
}

// updatePorts returns a service's published ports after an update. If in.Floating is not nil, its value decides whether
// the ports use floating addresses, which move between hosts. Otherwise, if the old ports used floating addresses, the
// new ports use them too where possible.
func updatePorts(ports, updated []engine.PortBinding, in *httpapi.BalancedServiceUpdate) ([]engine.PortBinding, error) {
	floated := len(cnm.FloatingAddresses(ports)) > 0
	replace(&ports, in.IngressPorts, updated)
	if in.Floating != nil {
		return cnm.Float(ports, *in.Floating)
	}
	if floating, err := cnm.Float(ports, true); err == nil && floated && in.IngressPorts != nil {
		return floating, nil
	}
	return ports, nil
}
