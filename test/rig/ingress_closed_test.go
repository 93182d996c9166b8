package rig_test

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// findOpenTunnels returns the host's ingress tunnels that let IP packets in.
func findOpenTunnels(c *rig.Cluster, h *rig.Host) (open []string) {
	parts, err := h.Kernel().Observe(c.T.Context(), "")
	if err != nil {
		c.T.Error(err)
	}

	for _, link := range []string{netstate.IngressLink, netstate.EncryptedIngressLink} {
		exists := func(p netstate.Part) bool {
			return slices.ContainsFunc(p.Links, func(l netstate.Link) bool { return l.Name == link })
		}
		drops := func(p netstate.Part) bool {
			return slices.ContainsFunc(p.Intents, func(i netstate.Intent) bool { return i.Kind == netstate.Bound && i.Link == link })
		}
		if slices.ContainsFunc(parts, exists) && !slices.ContainsFunc(parts, drops) {
			open = append(open, link)
		}
	}

	return open
}

// requireRulesForOpenTunnels checks after each change of a kernel that the ingress table handles every open tunnel.
func requireRulesForOpenTunnels(c *rig.Cluster) {
	c.Invariant(func(h *rig.Host, _ netstate.Changes) {
		var handled []string
		for _, table := range h.Kernel().Tables("") {
			if ingress, is := table.(netstate.Ingress); is && len(ingress.Ports) > 0 {
				handled = ingress.Links
			}
		}

		for _, link := range findOpenTunnels(c, h) {
			if !slices.Contains(handled, link) {
				c.T.Errorf("%s accepts packets from %s, for which its ingress table has no rules", h, link)
			}
		}
	})
}

// Other hosts can learn of a backend before its own host has written the ingress table. Without that table, the host would
// route their connections like any packet, and a firewall would reject them.
func TestIngressTunnelIsOpenOnlyWithItsRules(t *testing.T) {
	runSite(t, func(s *site) {
		c := s.c
		networks := []*engine.Network{s.network, c.CreateNetwork("encrypted", true)}
		requireRulesForOpenTunnels(c)
		defer c.OnApply(nil)

		awaitOpen := func(h *rig.Host, want int) {
			await(c, "the tunnels follow the ports", func() bool { return len(findOpenTunnels(c, h)) == want })
		}

		var backends []*rig.Container
		for i, n := range networks {
			backends = append(backends, s.other.MustAttach(n, engine.Endpoint{
				Name: "in-" + n.Name, Service: "web", IngressPorts: []engine.PortBinding{{Protocol: 6, Port: 80, HostPort: uint16(8080 + i)}},
			}))
			awaitOpen(s.other.Host, i+1)
			awaitOpen(s.admin.Host, i+1)
		}

		s.admin.PowerOff()
		s.admin.Start()
		awaitOpen(s.admin.Host, len(networks))

		for i, backend := range backends {
			must(c, s.other.DeleteSandbox(c.T.Context(), backend.Sandbox))
			awaitOpen(s.admin.Host, len(networks)-i-1)
		}
		c.Advance(time.Second)
	})
}

func TestKeptPortClosesTheIngressTunnel(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		requireRulesForOpenTunnels(l.Cluster)
		defer l.OnApply(nil)

		holder := l.start(h1, l.shop, "prod")
		l.start(h2, l.shop, "dev")
		l.stop(holder)
		l.wantHolder("without a backend", "prod")

		l.start(h2, l.shop, "prod")
		if len(findOpenTunnels(l.Cluster, h2)) == 0 {
			l.T.Error("the tunnel has stayed closed for the new backend")
		}
	})
}

// The tunnel carries connections while the daemon is stopped, so a restart must not close it even briefly.
func TestRestartKeepsTheIngressTunnelOpen(t *testing.T) {
	runSite(t, func(s *site) {
		c := s.c
		s.other.MustAttach(s.network, engine.Endpoint{
			Name: "backend", Service: "web", IngressPorts: []engine.PortBinding{{Protocol: 6, Port: 80, HostPort: 8080}},
		})
		await(c, "the tunnel opens", func() bool { return len(findOpenTunnels(c, s.admin.Host)) == 1 })

		c.Invariant(func(h *rig.Host, _ netstate.Changes) {
			if h == s.admin.Host && len(findOpenTunnels(c, h)) == 0 {
				c.T.Errorf("%s has closed its tunnel", h)
			}
		})
		defer c.OnApply(nil)

		s.admin.Kill()
		s.admin.Start()
		c.Advance(time.Minute)
	})
}
