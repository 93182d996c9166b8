package runtimes

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/test/rig"
)

func TestOnlyASupersededComposeContainerMustStop(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx, h, shop := c.T.Context(), c.Hosts()[0], c.CreateNetwork("shop", false)
		cron := map[string]string{cnm.LabelComposeService: "cron"}
		web := map[string]string{cnm.LabelComposeService: "web"}
		entries := []cnm.Supersession{{Owner: "shop", Host: h.ID(), Labels: cron}, {Owner: "shop", Host: c.Hosts()[1].ID(), Labels: web}}
		ok(c.T, h.SetSuperseded(ctx, shop, "shop", entries))

		f := &follower{Options: Options{Engine: h.Engine, Plugin: "dnet"}}
		attached := h.MustAttach(shop, engine.Endpoint{Name: "one"})

		for name, test := range map[string]struct {
			service, hash, oneOff, health string
			want                          bool
		}{
			"left behind":                {"cron", "1", "False", "", true},
			"a container of run":         {"cron", "1", "True", "", false},
			"stopped already":            {"cron", "1", "False", healthStopped, false},
			"left behind on other hosts": {"web", "1", "False", "", false},
			"only its image has labels":  {"cron", "", "", "", false},
		} {
			sb := *h.View().Sandbox(attached.Sandbox.ID)
			sb.Labels = map[string]any{server.LabelPlugin: "dnet"}
			sb.Runtime = cnm.Runtime{ID: "1", Health: test.health}
			sb.Runtime.Labels = map[string]string{cnm.LabelComposeService: test.service, labelComposeHash: test.hash, labelOneOff: test.oneOff}

			if got := f.mustStop(&sb); got != test.want {
				c.T.Errorf("%s: mustStop is %t", name, got)
			}
		}
	})
}
