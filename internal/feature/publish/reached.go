package publish

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// Reached returns the addresses by which the host leads packets from outside to a sandbox; the zero Addr for a family that it
// cannot.
func (f *Feature) Reached(v *cnm.View, sandboxID string) (four, six netip.Addr) {
	publishes := func(ep *cnm.Endpoint) bool {
		if ep == nil {
			return false
		}
		n := v.Network(ep.NetworkID)
		if n == nil {
			return false
		}
		sample := cnm.PortBinding{Protocol: uint8(netstate.TCP), Port: 1, HostPort: 1}
		bindings, err := f.driver(n.Driver).PortBindings(n, ep, sample)
		return err == nil && len(bindings) > 0
	}
	by4, by6 := core.Reached(v, sandboxID)
	if publishes(by4) {
		four = by4.IPv4.Addr()
	}
	if publishes(by6) {
		six = by6.IPv6.Addr()
	}
	return four, six
}
