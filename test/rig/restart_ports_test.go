package rig_test

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// runRestart calls test with three hosts, and a network whose containers can be reached from outside.
func runRestart(t *testing.T, test func(l portLab, hosts []*rig.Host)) {
	t.Helper()
	rig.Run(t, 3, func(c *rig.Cluster) {
		draft := rig.Overlay("shop", false)
		draft.Internal = false
		shop, err := c.Hosts()[0].CreateNetwork(c.T.Context(), draft)
		must(c, err)
		c.Advance(time.Second)
		test(portLab{c, shop}, c.Hosts())
	})
}

// takers returns the hosts to which a host's kernel sends the connections to port 8080, by number; 0 is the host itself.
func takers(h *rig.Host) (out []int) {
	for _, table := range h.Kernel().Tables("") {
		ingress, _ := table.(netstate.Ingress)
		for _, p := range ingress.Ports {
			for _, slot := range p.IPv4 {
				if p.Port == 8080 && !p.Closed {
					out = append(out, slot.Host)
				}
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// wantUndisturbed checks that a host sends connections to the same hosts at every moment while do runs.
func (l portLab) wantUndisturbed(h *rig.Host, count int, do func()) {
	l.T.Helper()
	before := takers(h)
	if len(before) != count {
		l.T.Fatalf("%s sends connections to %v, want %d hosts", h, before, count)
	}
	l.Invariant(func(changed *rig.Host, _ netstate.Changes) {
		if now := takers(h); changed == h && !slices.Equal(now, before) {
			l.T.Errorf("%s sends connections to %v, and not to %v", h, now, before)
		}
	})
	defer l.OnApply(nil)
	do()
	l.Advance(time.Minute)
	must(l.Cluster, h.Drift())
}

// forgetView stops a daemon, and deletes its saved view of the cluster, as a full disk does.
func (l portLab) forgetView(h *rig.Host) {
	l.T.Helper()
	must(l.Cluster, h.Shared.Discard(l.T.Context()))
	h.Stop()
}

func TestRestartWithoutAViewKeepsThePorts(t *testing.T) {
	runRestart(t, func(l portLab, hosts []*rig.Host) {
		h := hosts[0]
		l.create(h, l.local(h, "local"), "own", 9090)
		l.start(hosts[1], l.shop, "web")
		l.wantUndisturbed(h, 1, func() {
			l.forgetView(h)
			h.Uplink.SetStoreCut(true)
			h.Start()
			l.Advance(time.Minute)
			h.Uplink.SetStoreCut(false)
		})
	})
}

// The view reaches the disk a moment after the kernel has followed it.
func TestRestartWithAnOlderViewKeepsThePorts(t *testing.T) {
	runRestart(t, func(l portLab, hosts []*rig.Host) {
		h := hosts[0]
		l.create(hosts[1], l.shop, "web", 8080)
		hosts[1].MustAttach(l.shop, engine.Endpoint{Name: "web1", Service: "web"})
		l.Advance(10 * time.Millisecond)
		l.wantUndisturbed(h, 1, func() {
			h.Kill()
			h.Uplink.SetStoreCut(true)
			h.Start()
			l.Advance(10 * time.Second)
			h.Uplink.SetStoreCut(false)
		})
	})
}

func TestRestartAvoidsAHostThatIsDown(t *testing.T) {
	runRestart(t, func(l portLab, hosts []*rig.Host) {
		h := hosts[0]
		l.start(hosts[1], l.shop, "web")
		l.start(hosts[2], l.shop, "web")
		hosts[2].PowerOff()
		l.Advance(10 * time.Second)
		l.wantUndisturbed(h, 1, func() {
			h.Stop()
			h.Start()
		})
	})
}

// The inherited table must not delay what the daemon does know.
func TestRestartAppliesItsOwnChanges(t *testing.T) {
	runRestart(t, func(l portLab, hosts []*rig.Host) {
		h := hosts[0]
		local := l.local(h, "local")
		l.create(h, local, "own", 8080)
		backend := h.MustAttach(local, engine.Endpoint{Name: "own1", Service: "own"})
		await(l.Cluster, "the backend", func() bool { return len(takers(h)) == 1 })
		l.forgetView(h)
		h.Uplink.SetStoreCut(true)
		must(l.Cluster, h.DeleteNamespace(l.T.Context(), backend.Sandbox.Namespace.Path))
		h.Start()
		if len(takers(h)) > 0 {
			l.T.Error("the port leads to a backend that has ended while the daemon was stopped")
		}
		h.MustAttach(local, engine.Endpoint{Name: "own2", Service: "own"})
		h.Stop()
		h.ResetKernel()
		h.Start()
		if len(takers(h)) != 1 {
			l.T.Error("an empty kernel does not get the ports that are known")
		}
	})
}

// slowChecks is a kernel in whose containers every health check fails, after half a second.
type slowChecks struct{ kernel.Host }

func (s slowChecks) Container() kernel.Container { return slowDialer{s.Host.Container()} }

type slowDialer struct{ kernel.Container }

func (slowDialer) Dial(context.Context, string, string, string) (net.Conn, error) {
	<-time.After(time.Second / 2)
	return nil, syscall.ECONNREFUSED
}

func TestRestartAvoidsAFailingBackend(t *testing.T) {
	runRestart(t, func(l portLab, hosts []*rig.Host) {
		h := hosts[0]
		_, err := h.CreateEndpoint(l.T.Context(), engine.Endpoint{
			Name: "web", NetworkID: l.shop.ID, Balanced: true, IngressPorts: servicePorts(8080), ServiceOptions: cnm.ServiceOptions{HealthCheck: "tcp:80"},
		})
		must(l.Cluster, err)
		h.MustAttach(l.shop, engine.Endpoint{Name: "web1", Service: "web"})
		l.Advance(time.Minute)
		l.wantUndisturbed(h, 0, func() {
			h.Configure = func(config *engine.Config) { config.Machine = slowChecks{config.Machine} }
			h.Stop()
			h.Start()
		})
	})
}
