package rig_test

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// unrouted returns the placeholder addresses that the host's ingress table steers packets to, but that have no route.
func unrouted(c *rig.Cluster, h *rig.Host) (out []netip.Addr) {
	parts, err := h.Kernel().Observe(c.T.Context(), "")
	if err != nil {
		c.T.Error(err)
	}
	for _, table := range h.Kernel().Tables("") {
		ingress, _ := table.(netstate.Ingress)
		for _, peer := range ingress.Hosts {
			if !slices.ContainsFunc(parts, func(p netstate.Part) bool {
				return slices.ContainsFunc(p.Routes, func(r netstate.Route) bool { return r.Destination.Bits() > 0 && r.Destination.Contains(peer.IPv4) })
			}) {
				out = append(out, peer.IPv4)
			}
		}
	}
	return out
}

// A packet to a placeholder without a route leaves by the default route. If it is masqueraded, Linux then deletes its
// conntrack entry, and a stateful firewall drops the client's later segments instead of letting them be reset.
func TestIngressTunnelOutlastsItsRules(t *testing.T) {
	runSite(t, func(s *site) {
		c := s.c
		c.Invariant(func(h *rig.Host, _ netstate.Changes) {
			if addresses := unrouted(c, h); len(addresses) > 0 {
				c.T.Errorf("%s steers packets to %v without a route", h, addresses)
			}
		})
		defer c.OnApply(nil)
		var backends []*rig.Container
		for i, n := range []*engine.Network{s.network, c.CreateNetwork("encrypted", true)} {
			port := uint16(8080 + i)
			backends = append(backends, s.other.MustAttach(n, engine.Endpoint{
				Name: "in-" + n.Name, Service: "web", IngressPorts: []engine.PortBinding{{Protocol: 6, Port: 80, HostPort: port}},
			}))
			await(c, "the port opens", func() bool { return s.admin.publishes(port) })
		}
		for i, backend := range backends {
			must(c, s.other.DeleteSandbox(c.T.Context(), backend.Sandbox))
			await(c, "the port closes", func() bool { return !s.admin.publishes(uint16(8080 + i)) })
		}
		c.Advance(time.Second)
	})
}
