package rig_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// heirOf returns the draft of a container that asks for another one's address.
func heirOf(old *rig.Container) engine.Endpoint {
	draft := engine.Endpoint{Name: "heir", NetworkID: old.Network.ID}
	draft.SetAddresses(old.Endpoint.IPv4.Addr(), netip.Addr{}, nil)
	return draft
}

func stop(c *rig.Cluster, container *rig.Container) {
	c.T.Helper()
	must(c, container.Host.DeleteSandbox(c.T.Context(), container.Sandbox))
}

// resolves reports whether a client's DNS server answers a container's name with its address.
func resolves(client, to *rig.Container) bool {
	answer, _ := client.Host.Resolve(client.Sandbox.ID, to.Endpoint.Name) // an error is no answer
	return slices.Contains(answer.Addresses, to.Endpoint.IPv4.Addr())
}

// remove does what "dnet cluster rm --force" does to a host that is off.
func remove(c *rig.Cluster, by, h *rig.Host) {
	c.T.Helper()
	listed, err := by.Cluster().Hosts(c.T.Context())
	must(c, err)
	h.PowerOff()
	must(c, by.Cluster().RemoveHost(c.T.Context(), listed[slices.IndexFunc(listed, func(l engine.ClusterHost) bool { return l.ID == h.ID() })], true))
}

// joinLater starts a container as Docker does: the endpoint exists before its sandbox.
func joinLater(c *rig.Cluster, h *rig.Host, n *engine.Network, draft engine.Endpoint) *rig.Container {
	c.T.Helper()
	draft.NetworkID = n.ID
	ep, err := h.CreateEndpoint(c.T.Context(), draft)
	must(c, err)
	return joinEndpoint(c, h, n, ep)
}

// joinEndpoint starts a container with an existing endpoint.
func joinEndpoint(c *rig.Cluster, h *rig.Host, n *engine.Network, ep *engine.Endpoint) *rig.Container {
	c.T.Helper()
	path, err := h.CreateNamespace(c.T.Context())
	must(c, err)
	sb, err := h.CreateSandbox(c.T.Context(), engine.Sandbox{ContainerID: ep.Name, Namespace: engine.Namespace{Kind: engine.Given, Path: path}})
	must(c, err)
	must(c, h.Engine.Join(c.T.Context(), engine.Attachment{Endpoint: ep, Sandbox: sb}))
	return &rig.Container{Host: h, Network: n, Sandbox: sb, Endpoint: h.View().Endpoint(ep.ID)}
}

func TestFirstContainerOfLaggingHost(t *testing.T) {
	for name, start := range map[string]func(*rig.Cluster, *rig.Host, *engine.Network, engine.Endpoint) *rig.Container{
		"in one step": func(_ *rig.Cluster, h *rig.Host, n *engine.Network, draft engine.Endpoint) *rig.Container {
			return h.MustAttach(n, draft)
		},
		"in two steps": joinLater,
	} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 2, func(c *rig.Cluster) {
				shop, first, lagging := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
				earlier, later := first.MustAttach(shop, engine.Endpoint{Name: "earlier"}), first.MustAttach(shop, engine.Endpoint{Name: "later"})
				c.Advance(time.Second)
				lagging.Uplink.SetLag(4 * time.Second)
				stop(c, earlier)
				first.MustAttach(shop, heirOf(earlier))
				client := start(c, lagging, shop, engine.Endpoint{Name: "client"})
				if resolves(client, earlier) {
					t.Error("the name of a container that stopped earlier leads to the new holder of its address")
				}
				stop(c, later)
				draft := heirOf(later)
				draft.Name = "second-heir"
				if _, err := first.Attach(c.T.Context(), shop, draft); err == nil && resolves(client, later) {
					t.Error("the name of a container that stopped later leads to the new holder of its address")
				}
			})
		})
	}
}

func TestFirstContainerNeedsTheReleases(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, stuck := c.CreateNetwork("shop", false), c.Hosts()[1]
		old := c.Hosts()[0].MustAttach(shop, engine.Endpoint{Name: "old"})
		c.Advance(time.Second)
		stuck.Uplink.SetLag(time.Minute)
		stop(c, old)
		if _, err := stuck.Attach(c.T.Context(), shop, engine.Endpoint{Name: "client"}); !errors.Is(err, cnm.Timeout) || !strings.Contains(err.Error(), "behind the cluster store") {
			t.Errorf("starting a container a minute behind the store: %v", err)
		}
		stuck.Uplink.SetLag(0)
		c.Advance(time.Minute)
		stuck.MustAttach(shop, engine.Endpoint{Name: "client"})
	})
}

func TestFirstContainerWithoutQuorum(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, cut := c.CreateNetwork("shop", false), c.Hosts()[1]
		old := c.Hosts()[0].MustAttach(shop, engine.Endpoint{Name: "old"})
		c.Advance(time.Second)
		cut.Uplink.SetStoreCut(true)
		c.Advance(30 * time.Second)
		stop(c, old)
		heir := old.Host.MustAttach(shop, heirOf(old))
		client := cut.MustAttach(shop, engine.Endpoint{Name: "client"})
		c.Advance(0)
		must(c, wantAdmitted(cut, heir.Host, shop, false)())
		cut.Uplink.SetStoreCut(false)
		c.Eventually(15*time.Second, func() error { return rig.Connected(client, heir) })
	})
}

func TestFirstContainerRightAfterAnOutage(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, cut := c.CreateNetwork("shop", false), c.Hosts()[1]
		old := c.Hosts()[0].MustAttach(shop, engine.Endpoint{Name: "old"})
		c.Advance(time.Second)
		cut.Uplink.SetStoreCut(true)
		c.Advance(30 * time.Second)
		stop(c, old)
		c.Advance(time.Second)
		cut.Uplink.SetStoreCut(false)
		heir, err := cut.Attach(c.T.Context(), shop, heirOf(old))
		if err != nil { // it is refused until the host has caught up
			c.Advance(30 * time.Second)
			heir = cut.MustAttach(shop, heirOf(old))
		}
		if resolves(heir, old) {
			c.T.Error("the name of the stopped container leads to the new holder of its address")
		}
	})
}

// A host that was down gets a reused address before its view shows the release.
func TestReusedAddressNeedsACurrentView(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, stale := c.CreateNetwork("shop", false), c.Hosts()[1]
		old := c.Hosts()[0].MustAttach(shop, engine.Endpoint{Name: "old"})
		client := stale.MustAttach(shop, engine.Endpoint{Name: "client", Service: "web"}) // hosts with backends are probed
		c.Advance(time.Minute)
		stale.Uplink.SetLag(3 * time.Minute)
		stale.Uplink.SetCut(true)
		c.Advance(10 * time.Second)
		stop(c, old)
		stop(c, old.Host.MustAttach(shop, heirOf(old))) // a container with the same rights then needs no acknowledgement
		c.Advance(10 * time.Second)
		stale.Uplink.SetCut(false)
		c.Advance(5 * time.Second)
		if !resolves(client, old) {
			c.T.Fatal("the view is not stale")
		}
		if _, err := stale.Attach(c.T.Context(), shop, heirOf(old)); err == nil || !strings.Contains(err.Error(), "behind the cluster store") {
			c.T.Fatalf("starting a container at an address that the view shows on another host: %v", err)
		}
		stale.MustAttach(shop, engine.Endpoint{Name: "other"})

		stale.Uplink.SetLag(0)
		c.Advance(3 * time.Minute)
		stale.MustAttach(shop, heirOf(old))
		if resolves(client, old) {
			c.T.Error("the name of the stopped container leads to the new holder of its address")
		}
	})
}

func TestAddressesOfRemovedHostRest(t *testing.T) {
	for name, lags := range map[string]int{"the remover lags": 0, "a third host lags": 1} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 4, func(c *rig.Cluster) {
				shop, hosts := c.CreateNetwork("shop", false), c.Hosts()
				all := populate(c, shop)
				client, old := all[lags], all[3]
				client.Host.Uplink.SetLag(2 * time.Second)
				remove(c, hosts[0], old.Host)
				hosts[2].MustAttach(shop, heirOf(old))
				if resolves(client, old) {
					t.Error("the name of the removed host's container leads to the new holder of its address")
				}
			})
		})
	}
}

// The addresses rest in a network that the remover has not copied yet, too.
func TestAddressesRestIfRemoverLacksTheNetwork(t *testing.T) {
	rig.Run(t, 4, func(c *rig.Cluster) {
		hosts := c.Hosts()
		remover := hosts[3]
		remover.Uplink.SetWatchLag(func(prefix string) time.Duration {
			if prefix == record.Networks {
				return time.Minute
			}
			return 0
		})

		shop, err := hosts[0].CreateNetwork(c.T.Context(), rig.Overlay("shop", false))
		must(c, err)
		c.Advance(time.Second)

		client := hosts[1].MustAttach(shop, engine.Endpoint{Name: "client"})
		old := hosts[2].MustAttach(shop, engine.Endpoint{Name: "old"})
		other := hosts[2].MustAttach(shop, engine.Endpoint{Name: "other"})
		c.Advance(time.Second)
		if remover.View().Network(shop.ID) != nil || !resolves(client, old) {
			c.T.Fatal("the remover has the network, or the client does not know the container")
		}

		client.Host.Uplink.SetLag(2 * time.Second)
		remove(c, remover, old.Host)
		hosts[0].MustAttach(shop, heirOf(old))
		if resolves(client, old) {
			c.T.Error("the name of the removed host's container leads to the new holder of its address")
		}

		// Once it has the network, the remover can use the addresses that it has inherited.
		remover.Uplink.SetWatchLag(func(string) time.Duration { return 0 })
		c.Advance(2 * time.Minute)
		draft := heirOf(other)
		draft.Name = "second-heir"
		remover.MustAttach(shop, draft)
	})
}

// fenceOff has the first host reuse the address of the second one's container while the third is cut off. It returns the network.
func fenceOff(c *rig.Cluster) *engine.Network {
	c.T.Helper()
	shop, hosts := c.CreateNetwork("shop", false), c.Hosts()
	var all []*rig.Container
	for _, h := range hosts {
		all = append(all, h.MustAttach(shop, engine.Endpoint{Name: h.String(), Service: "web"})) // hosts with backends are probed
	}
	c.Advance(time.Minute)
	hosts[2].Uplink.SetCut(true)
	c.Advance(10 * time.Second)
	stop(c, all[1])
	hosts[0].MustAttach(shop, heirOf(all[1]))
	return shop
}

func wantAdmitted(by, from *rig.Host, n *engine.Network, want bool) func() error {
	return func() error {
		if by.Admits(from, n.TunnelID) != want {
			return fmt.Errorf("%s admits %s: %t", by, from, !want)
		}
		return nil
	}
}

func TestFencedHostIsNotAdmitted(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, hosts := fenceOff(c), c.Hosts()
		must(c, wantAdmitted(hosts[0], hosts[2], shop, false)())
		hosts[2].Uplink.SetCut(false)
		c.Eventually(30*time.Second, wantAdmitted(hosts[0], hosts[2], shop, true))
	})
}

func TestFenceOutlivesTheReleasingHost(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		shop, hosts := fenceOff(c), c.Hosts()
		remove(c, hosts[0], hosts[1])
		c.Advance(time.Minute)
		must(c, wantAdmitted(hosts[0], hosts[2], shop, false)())
		hosts[2].Uplink.SetCut(false)
		c.Eventually(30*time.Second, wantAdmitted(hosts[0], hosts[2], shop, true))
	})
}
