package service

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// withGuestAsBackend returns a group in which the guest's address replaces the sandbox's own addresses among the backends. A
// connection is DNATed only once in a namespace, so it would otherwise end in the sandbox, and not in its VM.
func withGuestAsBackend(g *netstate.BalancerGroup, own []*cnm.Endpoint) *netstate.BalancerGroup {
	out := g
	for _, ep := range own {
		for _, address := range cnm.Addresses(ep) {
			gateway, six := netstate.GuestGateways()
			if address.Is6() {
				gateway = six
			}

			for vip, backends := range g.Backends {
				i := slices.Index(backends, address)
				if i < 0 {
					continue
				}
				if out == g {
					out = &netstate.BalancerGroup{Backends: maps.Clone(g.Backends)}
				}
				out.Backends[vip] = slices.Concat(backends[:i], []netip.Addr{netstate.GuestAddress(gateway).Addr()}, backends[i+1:])
			}
		}
	}
	return out
}
