package providers

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// Reached returns the container addresses to which the host forwards a sandbox's published ports. Each result is the
// zero Addr if the host cannot forward in that IP family. If the container runtime created the interface with the
// default route, Reached returns the addresses of that interface, because replies leave through it.
func (p *Set) Reached(v *cnm.View, sandboxID string) (four, six netip.Addr) {
	if sb := v.Sandbox(sandboxID); sb != nil && len(sb.Runtime.Uplink.Addresses()) > 0 {
		return sb.Runtime.Uplink.IPv4, sb.Runtime.Uplink.IPv6
	}
	publishes := func(ep *cnm.Endpoint) bool {
		if ep == nil {
			return false
		}
		n := v.Network(ep.NetworkID)
		if n == nil {
			return false
		}
		sample := cnm.PortBinding{Protocol: uint8(netstate.TCP), Port: 1, HostPort: 1}
		bindings, err := p.Driver(n.Driver).PortBindings(n, ep, sample)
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
