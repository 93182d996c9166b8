package rig_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

func TestNetworkDeletedRightAfterRestartLeavesNoRules(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		shop, restarted := c.CreateNetwork("shop", false), c.Hosts()[1]
		web := c.Hosts()[0].MustAttach(shop, engine.Endpoint{Name: "web"})
		c.Eventually(time.Second, wantAdmitted(restarted, web.Host, shop, true))
		restarted.Stop()
		must(c, errors.Join(web.Host.DeleteSandbox(c.T.Context(), web.Sandbox), web.Host.DeleteNetwork(c.T.Context(), shop)))
		restarted.Uplink.SetLag(time.Second) // it reads the networks before the endpoints
		restarted.Start()
		c.Eventually(time.Minute, func() error {
			for _, part := range restarted.Observed() {
				if part.Owner == shop.Owner() {
					return fmt.Errorf("the kernel still has %v", part)
				}
			}
			return nil
		})
	})
}
