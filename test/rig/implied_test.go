package rig_test

import (
	"errors"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

func TestImpliedServiceIsCreatedAfterARivalFails(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, h := c.CreateNetwork("shop", false), c.Hosts()[0]
		taken := c.Hosts()[1].MustAttach(shop, engine.Endpoint{Name: "taken"})
		c.Advance(time.Minute)
		rival, failed := heirOf(taken), make(chan error)
		rival.Name, rival.Balanced = "web", true
		go func() { // it holds the name while it waits for the address
			_, err := h.CreateEndpoint(c.T.Context(), rival)
			failed <- err
		}()
		c.Advance(100 * time.Millisecond)
		h.MustAttach(shop, engine.Endpoint{Name: "backend", Service: "web"})
		if <-failed == nil {
			c.T.Fatal("a service has got a container's address")
		}
		c.Eventually(10*time.Second, func() error {
			if len(h.Services(c.T.Context(), shop.ID)) != 1 {
				return errors.New("the backend has no service")
			}
			return nil
		})
	})
}

// A service that a backend has created goes with its last backend, even if that is one only by an alias.
func TestImpliedServiceGoesWithItsLastAlias(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		n, h := c.CreateNetwork("shop", false), c.Hosts()[0]
		first := h.MustAttach(n, engine.Endpoint{Name: "first", Service: "web"})
		last := h.MustAttach(n, engine.Endpoint{Name: "last", MyAliases: []string{"web"}})
		for _, container := range []*rig.Container{first, last} {
			stop(c, container)
			c.Advance(time.Minute)
			if exists := cnm.DirectoryOf(h.View(), n.ID).IsService("web"); exists != (container == first) {
				t.Errorf("after %s has stopped, the service exists: %t", container, exists)
			}
		}
	})
}

// A container that names a service keeps it in existence, whichever host deletes the service.
func TestDeletedServiceReturnsForItsBackend(t *testing.T) {
	for name, backendHost := range map[string]int{"backend on the deleting host": 0, "backend on another host": 1} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 2, func(c *rig.Cluster) {
				n, h := c.CreateNetwork("shop", false), c.Hosts()[0]
				declared, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: n.ID, Balanced: true, MyAliases: []string{"www"}})
				if err != nil {
					c.T.Fatal(err)
				}
				c.Hosts()[backendHost].MustAttach(n, engine.Endpoint{Name: "backend", Service: "web"})
				c.Advance(time.Minute)

				if err := h.DeleteEndpoint(c.T.Context(), declared, false); err != nil {
					c.T.Fatal(err)
				}
				c.Advance(time.Minute)

				for _, host := range c.Hosts() {
					d := cnm.DirectoryOf(host.View(), n.ID)
					if !d.IsService("web") || d.IsService("www") {
						c.T.Errorf("%s: web is a service: %t, and so is its old alias: %t; want only web", host, d.IsService("web"), d.IsService("www"))
					}
				}
			})
		})
	}
}
