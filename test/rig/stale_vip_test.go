package rig_test

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

func TestBackendThatEndsWhileTheDaemonIsDownLeavesNoVIP(t *testing.T) {
	for name, declared := range map[string]bool{"implied service": false, "declared service": true} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 1, func(c *rig.Cluster) {
				shop, h := c.CreateNetwork("shop", false), c.Hosts()[0]
				if declared {
					_, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: shop.ID, Balanced: true})
					must(c, err)
				}
				backend, client := h.MustAttach(shop, engine.Endpoint{Name: "backend", Service: "web"}), h.MustAttach(shop, engine.Endpoint{Name: "client"})
				c.Advance(time.Second)
				answer, _ := h.Resolve(client.Sandbox.ID, "web")
				if len(answer.Addresses) != 1 || len(client.Backends(answer.Addresses[0])) != 1 {
					c.T.Fatalf("the service has the VIPs %v, or no backend", answer.Addresses)
				}
				h.Kill()
				must(c, h.DeleteNamespace(c.T.Context(), backend.Sandbox.Namespace.Path))
				h.Start()
				c.Advance(time.Second)
				if left := client.Backends(answer.Addresses[0]); len(left) > 0 {
					c.T.Errorf("the VIP still leads to %v", left)
				}
			})
		})
	}
}

// A restore can give two services one VIP. The operator then deletes one of them.
func TestSharedVIPStaysWithRemainingService(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, one, two := c.CreateNetwork("shop", false), c.Hosts()[0], c.Hosts()[1]
		restore, vip := c.Store.Backup(), shop.Subnets4[0].Pool.Prefix.Addr().Next().Next()
		declare := func(h *rig.Host, name string) *engine.Endpoint {
			draft := withAddress(name, vip)
			draft.NetworkID, draft.Balanced = shop.ID, true
			service, err := h.CreateEndpoint(c.T.Context(), draft)
			must(c, err)
			return service
		}
		declare(one, "web")
		backend := one.MustAttach(shop, engine.Endpoint{Name: "backend", Service: "web"})
		one.Uplink.SetStoreCut(true)
		restore()
		c.Advance(time.Second)
		rival := declare(two, "mail")
		one.Uplink.SetStoreCut(false)
		c.Advance(time.Minute)
		must(c, two.DeleteEndpoint(c.T.Context(), rival, false))
		c.Advance(time.Second)
		if len(backend.Backends(vip)) != 1 {
			c.T.Errorf("the VIP of web leads to %v", backend.Backends(vip))
		}
	})
}
