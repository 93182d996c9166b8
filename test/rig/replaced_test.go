package rig_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// wantNetworks waits until each host has exactly these networks, and none of its background work is failing.
func wantNetworks(c *rig.Cluster, want ...*engine.Network) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		for _, h := range c.Hosts() {
			got := h.View().Networks()
			if len(got) != len(want) || slices.ContainsFunc(want, func(n *engine.Network) bool { return h.View().Network(n.ID) == nil }) {
				return fmt.Errorf("%s has %d networks, not the %d wanted ones: %v", h, len(got), len(want), h.Failures())
			}
			if err := h.Drift(); err != nil {
				return err
			}
		}
		return nil
	})
}

// backUpAndRemove creates the network "shop" with containers, a service and a policy. It takes a backup, and then removes
// all of them.
func backUpAndRemove(c *rig.Cluster) (old *engine.Network, restore func()) {
	c.T.Helper()
	ctx, first := c.T.Context(), c.Hosts()[0]
	old = c.CreateNetwork("shop", true)
	containers, service := populate(c, old), createService(c, first, old)
	must(c, first.CreatePolicy(ctx, old, allowApp("old", "db", "web", 80)))
	must(c, first.CreatePolicy(ctx, old, allowApp("same", "db", "web", 81)))
	c.Advance(time.Second)
	restore = c.Store.Backup()
	for _, container := range containers {
		must(c, container.Host.DeleteSandbox(ctx, container.Sandbox))
	}
	must(c, first.DeleteEndpoint(ctx, service, false))
	c.Advance(5 * time.Second)
	must(c, first.DeleteNetwork(ctx, old))
	c.Advance(time.Minute)
	return old, restore
}

func TestRestoredNetworkGivesWay(t *testing.T) {
	for name, test := range map[string]struct {
		name        string
		otherSubnet bool
		lost, added []string
	}{
		"name and subnet": {"shop", false, []string{"policy old.shop"}, []string{"policy new.shop"}},
		"name":            {"shop", true, []string{"policy old.shop"}, []string{"policy new.shop"}},
		"subnet":          {"other", false, []string{"policy old.shop", "policy same.shop"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 3, func(c *rig.Cluster) {
				ctx, hosts := c.T.Context(), c.Hosts()
				old, restore := backUpAndRemove(c)
				draft := rig.Overlay(test.name, true)
				draft.IPAM.IPv4 = []engine.PoolConfig{{Pool: old.Subnets4[0].Pool.Prefix}}
				if test.otherSubnet {
					draft.IPAM.IPv4[0].Pool = netip.MustParsePrefix("10.77.0.0/24")
				}
				newer, err := hosts[1].CreateNetwork(ctx, draft)
				must(c, err)
				must(c, errors.Join(hosts[1].CreatePolicy(ctx, newer, allowApp("new", "db", "web", 82)), hosts[1].CreatePolicy(ctx, newer, allowApp("same", "db", "web", 81))))
				c.Advance(time.Second)
				containers := []*rig.Container{hosts[1].MustAttach(newer, engine.Endpoint{Name: "a"}), hosts[2].MustAttach(newer, engine.Endpoint{Name: "b"})}
				c.Advance(time.Second)
				hosts[1].Uplink.SetLag(3 * time.Second) // the first host adopts the restored service meanwhile
				hosts[2].Uplink.SetLag(3 * time.Second)
				restore()
				c.Advance(30 * time.Second)
				wantNetworks(c, newer)
				containers = append(containers, hosts[0].MustAttach(newer, engine.Endpoint{Name: "c"}))
				c.Eventually(time.Minute, func() error { return rig.Connected(containers...) })
				if conflicts := hosts[0].Agent.AddressConflicts(ctx, newer); conflicts != nil {
					c.T.Errorf("addresses are held twice: %+v", conflicts)
				}

				got, err := hosts[0].Shared.Replacements(ctx)
				want := []store.Replacement{{Deleted: "shop", NetworkID: newer.ID, Lost: test.lost, Added: test.added}}
				if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
					c.T.Errorf("the replacements are %+v, want %+v: %v", got, want, err)
				}
				_, err = hosts[2].Repair(ctx, engine.RepairOptions{})
				must(c, err)
				if got, err := hosts[0].Shared.Replacements(ctx); got != nil || err != nil {
					c.T.Errorf("after a repair, the replacements are %+v: %v", got, err)
				}
			})
		})
	}
}

func TestRestoredNetworkStaysWhileItIsUsed(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		first, second := c.Hosts()[0], c.Hosts()[1]
		old, restore := backUpAndRemove(c)
		newer := c.CreateNetwork("shop", true)
		second.MustAttach(newer, engine.Endpoint{Name: "a"})
		second.Stop()
		restore()
		await(c, "the restored network", func() bool { return first.View().Network(old.ID) != nil })
		user := first.MustAttach(old, engine.Endpoint{Name: "user"})
		second.Start()
		await(c, "the conflict to be reported", func() bool { return strings.Contains(fmt.Sprint(second.Failures()), `has the container "user"`) })
		if stored, err := first.Shared.ReadNetwork(c.T.Context(), old.ID); stored == nil {
			c.T.Fatalf("the network in use is gone: %v", err)
		}
		must(c, first.DeleteSandbox(c.T.Context(), user.Sandbox))
		wantNetworks(c, newer)
	})
}

// A host that missed the removal of a network still has containers on it. Its outdated network must not replace the newer
// one.
func TestOlderNetworkReplacesNone(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		first, second := c.Hosts()[0], c.Hosts()[1]
		old := c.CreateNetwork("shop", true)
		second.MustAttach(old, engine.Endpoint{Name: "early"})
		c.Advance(time.Second)
		second.Stop()
		c.Advance(time.Second)
		must(c, first.Shared.ForgetHost(c.T.Context(), second.ID(), func(context.Context, string) error { return nil }))
		must(c, first.DeleteNetwork(c.T.Context(), old))
		newer := c.CreateNetwork("shop", true)
		second.Start()
		await(c, "the conflict to be reported", func() bool { return strings.Contains(fmt.Sprint(second.Failures()), "is newer") })
		if stored, err := first.Shared.ReadNetwork(c.T.Context(), newer.ID); stored == nil {
			c.T.Fatalf("the newer network is gone: %v", err)
		}
	})
}

// The test makes the store forget who has an address, so that a second container gets it too.
func TestAddressThatIsHeldTwice(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		ctx, hosts := c.T.Context(), c.Hosts()
		n := c.CreateNetwork("shop", true)
		restore := c.Store.Backup()
		loser := hosts[0].MustAttach(n, engine.Endpoint{Name: "loser"})
		c.Advance(time.Second)
		hosts[0].Stop()
		restore()
		c.Advance(time.Second)
		hosts[1].MustAttach(n, engine.Endpoint{Name: "keeper", IPv4: loser.Endpoint.IPv4})
		hosts[0].Start()
		c.Advance(time.Minute)
		for _, h := range hosts {
			got := h.Agent.AddressConflicts(ctx, n)
			if len(got) != 1 || got[0].Address != loser.Endpoint.IPv4.Addr() || got[0].Containers[0].Name != "keeper" || got[0].Containers[1].Name != "loser" {
				c.T.Errorf("%s finds %+v, want the keeper before the loser", h, got)
			}
		}
		must(c, hosts[0].DeleteSandbox(ctx, loser.Sandbox))
		hosts[0].MustAttach(n, engine.Endpoint{Name: "loser"})
		await(c, "the end of the conflict", func() bool { return hosts[2].Agent.AddressConflicts(ctx, n) == nil })
	})
}

// A host can learn that the restored network was deleted before it learns that its service there was deleted too. It must
// not conclude that the network is in use, and store it again.
func TestReplacedNetworkStaysDeleted(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		owner, user := c.Hosts()[0], c.Hosts()[1]
		old, restore := backUpAndRemove(c)
		newer := c.CreateNetwork("shop", true)
		user.MustAttach(newer, engine.Endpoint{Name: "a"})
		c.Advance(time.Second)
		user.Uplink.SetLag(3 * time.Second)
		user.Uplink.SetLatency(50 * time.Millisecond) // leaves a gap between deleting one network and storing the other
		restore()
		await(c, "the restored service is adopted", func() bool { return owner.View().InUse(old.ID) })
		c.Advance(time.Second)
		owner.Uplink.SetEndpointLag(10 * time.Second)
		c.Advance(time.Minute)
		wantNetworks(c, newer)
		if got, err := owner.Shared.Replacements(c.T.Context()); len(got) != 1 || err != nil {
			c.T.Errorf("the restored network was deleted %d times, want once: %v", len(got), err)
		}
	})
}
