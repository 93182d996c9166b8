package rig_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/test/rig"
)

func withAddress(name string, address netip.Addr) engine.Endpoint {
	draft := engine.Endpoint{Name: name}
	draft.SetAddresses(address, netip.Addr{}, nil)
	return draft
}

// spareOf returns the spare address that a host uses first, by starting a container while the store is cut off.
func spareOf(c *rig.Cluster, h *rig.Host, n *engine.Network) netip.Addr {
	c.Advance(time.Minute)
	h.Uplink.SetStoreCut(true)
	c.Advance(30 * time.Second)
	scout := h.MustAttach(n, engine.Endpoint{Name: "scout"})
	stop(c, scout)
	h.Uplink.SetStoreCut(false)
	c.Advance(time.Minute)
	return scout.Endpoint.IPv4.Addr()
}

func TestSpareOfCutOffHostIsNotTaken(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, asker, owner := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
		address := spareOf(c, owner, shop)
		owner.Uplink.SetStoreCut(true)
		_, err := asker.Attach(c.T.Context(), shop, withAddress("fixed", address))
		if !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), "spare address") {
			t.Errorf("asking for the spare of a host that has just lost the store: %v", err)
		}
		c.Advance(30 * time.Second)
		if got := owner.MustAttach(shop, engine.Endpoint{Name: "local"}).Endpoint.IPv4.Addr(); got != address {
			t.Errorf("without the store, the owner uses %s, want its spare %s", got, address)
		}
	})
}

func TestSpareIsYieldedForGood(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, asker, owner := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
		address := spareOf(c, owner, shop)
		owner.Uplink.SetLag(time.Second) // it loses the store before it sees the new container
		asker.MustAttach(shop, withAddress("fixed", address))
		owner.Uplink.SetStoreCut(true)
		owner.Kill()
		owner.Start()
		c.Advance(30 * time.Second)
		for i := range 4 {
			local, err := owner.Attach(c.T.Context(), shop, engine.Endpoint{Name: fmt.Sprint("local", i)})
			if i == 3 && errors.Is(err, cnm.Unavailable) {
				break // the owner replaces the spare in the background, and was killed first
			}
			must(c, err)
			if local.Endpoint.IPv4.Addr() == address {
				t.Errorf("two containers have %s", address)
			}
		}
	})
}

// The store can show a spare that its owner does not know, as while the reply to its claim is on the way. The owner then
// answers each request to yield it, and frees nothing.
func TestUnknownSpareIsNotAskedForInABusyLoop(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, asker, owner := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
		spare := spareOf(c, owner, shop)
		unknown := shop.Subnets4[0].Pool.Prefix.Addr().Next().Next().Next()

		for _, entry := range c.Store.List(shared.Keys) {
			if pool, isSpare := strings.CutSuffix(entry.Key, "/"+spare.String()); isSpare {
				must(c, c.Store.Client(new(rig.Uplink)).Update(c.T.Context(), func(tx cnm.Tx) error {
					return tx.Put(pool+"/"+unknown.String(), entry.Value)
				}))
			}
		}

		before := c.Store.Commits()
		if _, err := asker.Attach(c.T.Context(), shop, withAddress("fixed", unknown)); !errors.Is(err, cnm.Exists) {
			t.Errorf("asking for the address: %v", err)
		}
		if commits := c.Store.Commits() - before; commits > 200 {
			t.Errorf("the request has caused %d commits", commits)
		}
	})
}

// Four hosts fill the part of a /26 that holds spares, so the owner finds no replacement.
func TestSpareIsYieldedWithoutReplacement(t *testing.T) {
	rig.Run(t, 4, func(c *rig.Cluster) {
		draft, asker := rig.Overlay("shop", false), c.Hosts()[0]
		draft.IPAM.IPv4 = []engine.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/26")}}
		shop, err := asker.CreateNetwork(c.T.Context(), draft)
		must(c, err)
		asker.MustAttach(shop, withAddress("fixed", spareOf(c, c.Hosts()[1], shop)))
	})
}

// Once a second host joins, the first claims spares, which it cannot save.
func TestFullDiskFreesAddressesForOtherHosts(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		shop, full := c.CreateNetwork("shop", false), c.Hosts()[0]
		old := full.MustAttach(shop, engine.Endpoint{Name: "old"})
		c.Advance(time.Second)
		full.SetDiskFull(true)
		other := c.AddHost()
		c.Advance(5 * time.Second)
		stop(c, old)
		other.MustAttach(shop, heirOf(old))

		full.SetDiskFull(false)
		c.Advance(time.Minute)
		c.Store.SetQuorum(false)
		full.Kill()
		full.Start()
		full.MustAttach(shop, engine.Endpoint{Name: "spare"}) // its spares are on disk by now
	})
}

// A host with a full disk cannot add a WireGuard peer, so a new host finds it down. Its daemon still answers.
func TestSpareIsYieldedWhileTunnelIsDown(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, owner := c.CreateNetwork("shop", true), c.Hosts()[1]
		_, err := c.Hosts()[0].CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true})
		must(c, err)
		owner.MustAttach(shop, engine.Endpoint{Name: "backend", Service: "web"})
		address := spareOf(c, owner, shop)
		owner.SetDiskFull(true)
		asker := c.AddHost()
		c.Advance(time.Second)
		asker.MustAttach(shop, engine.Endpoint{Name: "client"})
		c.Advance(time.Minute)
		if !strings.Contains(c.Trace(), "answers no probes") {
			t.Fatal("the owner is not down")
		}
		asker.MustAttach(shop, withAddress("fixed", address))
	})
}
