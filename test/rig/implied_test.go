package rig_test

import (
	"errors"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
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
