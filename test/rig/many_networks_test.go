package rig_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// Reading the kernel takes longer with each network, so a restart must not read it once for each.
func TestRestartReadsTheKernelAFewTimes(t *testing.T) {
	const networks = 20

	rig.Run(t, 1, func(c *rig.Cluster) {
		h := c.Hosts()[0]
		for i := range networks {
			n, err := h.CreateNetwork(c.T.Context(), rig.Overlay(fmt.Sprint("n", i), false))
			must(c, err)
			h.MustAttach(n, engine.Endpoint{Name: fmt.Sprint("c", i)})
		}
		c.Advance(time.Second)

		h.Stop()
		before := h.Observations()
		h.Start()
		c.Advance(5 * time.Second)

		if count := h.Observations() - before; count > networks/2 {
			c.T.Errorf("a restart with %d networks reads the kernel %d times", networks, count)
		}
		for _, n := range h.View().Tunneled() {
			if h.View().Forwarding(n.ID) == nil {
				c.T.Errorf("network %s has no forwarding entries", n.Name)
			}
		}
	})
}
