package rig_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// populate starts one container on each host in each network, and waits until they reach each other.
func populate(c *rig.Cluster, networks ...*engine.Network) (all []*rig.Container) {
	c.T.Helper()
	for _, n := range networks {
		for _, h := range c.Hosts() {
			all = append(all, h.MustAttach(n, engine.Endpoint{Name: fmt.Sprint(n.Name, "-", h)}))
		}
	}
	c.Eventually(time.Second, func() error { return rig.Connected(all...) })
	return all
}

// wantQuiet fails the test if a host has drifted, or has logged a warning or an error.
func wantQuiet(c *rig.Cluster) {
	c.T.Helper()
	for _, h := range c.Hosts() {
		if err := h.Drift(); err != nil {
			c.T.Error(err)
		}
	}
	if trace := c.Trace(); strings.Contains(trace, "level=WARN") || strings.Contains(trace, "level=ERROR") {
		c.T.Error("a host has logged a warning or an error")
	}
}

// rotate replaces the keys of all hosts.
func rotate(c *rig.Cluster) {
	c.T.Helper()
	number, err := c.Hosts()[0].Cluster().RotateKeys(c.T.Context())
	if err != nil {
		c.T.Fatal(err)
	}
	c.Eventually(time.Minute, func() error {
		for _, h := range c.Hosts() {
			if self := h.Self(); self.Rotation < number || len(self.Keys) != 1 {
				return fmt.Errorf("%s is at rotation %d with %d keys, and waits for %q", h, self.Rotation, len(self.Keys), self.Waits)
			}
		}
		return nil
	})
}

func TestKeyRotationLosesNoFrame(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		containers := populate(c, c.CreateNetwork("shop", true), c.CreateNetwork("app", true), c.CreateNetwork("plain", false))
		c.Hosts()[1].Uplink.SetLatency(50 * time.Millisecond)
		c.Hosts()[2].Uplink.SetLag(700 * time.Millisecond)
		c.Advance(time.Minute)
		before := c.Hosts()[1].Self().Keys[0].Key
		c.Invariant(func(h *rig.Host, changes netstate.Changes) {
			if err := rig.Connected(containers...); err != nil {
				c.T.Errorf("%v, after %s applied:\n%s", err, h, changes)
			}
		})
		rotate(c)
		c.Advance(time.Minute)
		if c.Hosts()[1].Self().Keys[0].Key == before {
			c.T.Error("a host has kept its key")
		}
		wantQuiet(c)
	})
}

func TestKilledDuringKeyRotation(t *testing.T) {
	for _, after := range []time.Duration{0, 250 * time.Millisecond, 900 * time.Millisecond} {
		rig.Run(t, 3, func(c *rig.Cluster) {
			containers, killed := populate(c, c.CreateNetwork("shop", true)), c.Hosts()[1]
			if _, err := killed.Cluster().RotateKeys(c.T.Context()); err != nil {
				c.T.Fatal(err)
			}
			c.Advance(after)
			if len(killed.Self().Keys) != 2 {
				c.T.Fatalf("no rotation is under way after %s", after)
			}
			killed.Kill()
			c.Advance(time.Minute)
			if err := rig.Connected(containers...); err != nil {
				c.T.Errorf("while the daemon is down: %v", err)
			}
			killed.Start()
			c.Advance(time.Second)
			rotate(c)
			if err := errors.Join(rig.Connected(containers...), killed.Drift()); err != nil {
				c.T.Errorf("after the restart: %v", err)
			}
		})
	}
}

func TestIdleClusterWritesNothing(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		populate(c, c.CreateNetwork("shop", true), c.CreateNetwork("plain", false))
		c.Advance(2 * time.Minute)
		writes := func() string {
			return fmt.Sprintf("%d to the store and %d to disk", c.Store.Commits(), c.Hosts()[0].DiskWrites())
		}
		before := writes()
		c.Advance(10 * time.Minute)
		if after := writes(); after != before {
			c.T.Errorf("writes went from %s to %s", before, after)
		}
	})
}

func TestServiceAvoidsHostThatIsDown(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, hosts := c.CreateNetwork("shop", true), c.Hosts()
		web, err := hosts[0].CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true})
		if err != nil {
			c.T.Fatal(err)
		}
		client := hosts[0].MustAttach(shop, engine.Endpoint{Name: "client"})
		kept := hosts[1].MustAttach(shop, engine.Endpoint{Name: "kept", Service: "web"})
		hosts[2].MustAttach(shop, engine.Endpoint{Name: "lost", Service: "web"})
		wantBackends := func(count int) func() error {
			return func() error {
				if got := client.Backends(web.IPv4.Addr()); len(got) != count || !slices.Contains(got, kept.Endpoint.IPv4.Addr()) {
					return fmt.Errorf("the VIP leads to %v, want %d backends", got, count)
				}
				return nil
			}
		}
		c.Advance(time.Minute)
		c.Eventually(0, wantBackends(2))
		hosts[2].Uplink.SetCut(true)
		c.Eventually(3*time.Second, wantBackends(1))
		hosts[2].Uplink.SetCut(false)
		c.Eventually(time.Second, wantBackends(2))
	})
}

func TestNewAddress(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		containers := populate(c, c.CreateNetwork("shop", true), c.CreateNetwork("plain", false))
		c.Advance(time.Minute)
		c.Hosts()[1].SetAddress(netip.MustParseAddr("198.51.100.7"))
		if rig.Connected(containers...) == nil {
			c.T.Fatal("frames still reach the old address")
		}
		c.Eventually(3*time.Second, func() error { return rig.Connected(containers...) })
		c.Advance(time.Minute)
		for _, h := range c.Hosts() {
			if err := h.Drift(); err != nil {
				c.T.Error(err)
			}
		}
	})
}

func TestQuorumLoss(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, rebooted := c.CreateNetwork("shop", true), c.Hosts()[1]
		containers := populate(c, shop)
		c.Advance(time.Minute)
		c.Store.SetQuorum(false)
		c.Advance(time.Minute)
		if err := rig.Connected(containers...); err != nil {
			c.T.Fatalf("without quorum: %v", err)
		}
		if _, err := c.Hosts()[0].CreateNetwork(c.T.Context(), rig.Overlay("other", true)); err == nil {
			c.T.Error("a network was created without quorum")
		}
		rebooted.PowerOff()
		rebooted.Start()
		containers[1] = rebooted.MustAttach(shop, engine.Endpoint{Name: "new"})
		c.Store.SetQuorum(true)
		c.Eventually(15*time.Second, func() error { return rig.Connected(containers...) })
	})
}

func TestSparesEndWithTheirNetwork(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		hosts, draft := c.Hosts(), rig.Overlay("shop", true)
		draft.IPAM.IPv4 = []engine.PoolConfig{{Pool: netip.MustParsePrefix("10.1.0.0/24")}}
		var shop *engine.Network
		// The host that creates the network claims its spares first, so each host gets those that another had before.
		for i, h := range hosts {
			if shop != nil {
				must(c, h.DeleteNetwork(c.T.Context(), shop))
				c.Advance(3 * time.Second)
			}
			for j, other := range hosts {
				other.Uplink.SetLag(time.Duration((j+len(hosts)-i)%len(hosts)) * 100 * time.Millisecond)
			}
			var err error
			shop, err = h.CreateNetwork(c.T.Context(), draft)
			must(c, err)
			c.Advance(10 * time.Second)
		}
		c.Store.SetQuorum(false)
		c.Advance(time.Minute)
		holders := make(map[netip.Prefix]*rig.Container)
		for _, h := range hosts {
			for i := range 4 {
				container := h.MustAttach(shop, engine.Endpoint{Name: fmt.Sprint(h, "-", i)})
				if other := holders[container.Endpoint.IPv4]; other != nil {
					c.T.Fatalf("%s and %s both have %s", other, container, container.Endpoint.IPv4)
				}
				holders[container.Endpoint.IPv4] = container
			}
		}
	})
}
