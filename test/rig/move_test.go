package rig_test

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// An endpoint that another host asks for comes back unless that host confirms the move, also if the daemon is killed meanwhile.
func TestEndpointMove(t *testing.T) {
	for name, test := range map[string]struct{ confirmed, killed bool }{"confirmed": {true, true}, "abandoned": {}, "killed": {false, true}} {
		t.Run(name, func(t *testing.T) {
			rig.Run(t, 2, func(c *rig.Cluster) {
				h, n := c.Hosts()[0], c.CreateNetwork("app", false)
				before, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: "web", NetworkID: n.ID})
				if err == nil {
					err = h.Agent.BeginMove(c.T.Context(), before)
				}
				c.Advance(5 * time.Second)
				if err != nil || h.View().Endpoint(before.ID) != nil {
					t.Fatalf("the endpoint is still here: %v", err)
				}
				if test.confirmed {
					h.Agent.EndMove(c.T.Context(), before.ID)
				}
				if test.killed {
					h.Kill()
					h.Start()
				}
				c.Advance(time.Minute)
				after := h.View().Endpoint(before.ID)
				if (after == nil) != test.confirmed || (after != nil && (after.Name != before.Name || after.IPv4 != before.IPv4 || after.MAC != before.MAC)) {
					t.Errorf("in place of %+v there is %+v", before, after)
				}
			})
		})
	}
}
