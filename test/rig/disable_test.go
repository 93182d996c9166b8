package rig_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

func TestDisableReturnsAfterTheClientsRules(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		h, n := c.Hosts()[0], c.CreateNetwork("shop", true)
		blue := h.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web"})
		h.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		h.MustAttach(n, engine.Endpoint{Name: "visitor"})
		c.Advance(5 * time.Second)
		var written atomic.Int64
		c.OnApply(func(_ *rig.Host, changes netstate.Changes) {
			if slices.ContainsFunc(changes, func(change netstate.Change) bool { _, is := change.Object.(netstate.Balancers); return is }) {
				time.Sleep(100 * time.Millisecond) // a slow kernel, in virtual time
				written.Add(1)
			}
		})
		if err := h.DisableMember(c.T.Context(), blue.Endpoint); err != nil || written.Load() != 3 {
			c.T.Errorf("got the error %v, and new rules in %d of 3 containers", err, written.Load())
		}
	})
}
