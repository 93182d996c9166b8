package rig_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// A repair needs the lock under which the WireGuard peers are written. If it caused such writes, it would collide with them.
func TestRepairOfNothingWritesNoPeers(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		for i := range 5 {
			c.CreateNetwork(fmt.Sprint("net", i), true)
		}
		c.Advance(time.Minute)
		var writes atomic.Int64
		c.OnApply(func(_ *rig.Host, changes netstate.Changes) {
			for _, change := range changes {
				if _, is := change.Object.(netstate.Encryption); is {
					writes.Add(1)
				}
			}
		})
		if differences, err := c.Hosts()[0].Repair(c.T.Context(), engine.RepairOptions{}); err != nil || len(differences) > 0 {
			c.T.Fatalf("the repair finds %v, %v", differences, err)
		}
		c.Advance(time.Second)
		if writes.Load() != 0 {
			c.T.Errorf("the peers were written %d times", writes.Load())
		}
	})
}
