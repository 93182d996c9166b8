package rig_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/rig"
)

func TestHostsShowTheirRelease(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		one := c.Hosts()[0]
		for fields, want := range map[string]string{
			`"reads":6`: "", `"reads":7,"release":"0.6.12"`: "0.6.12", `"reads":7,"release":"0.6.0\n\u001b[2J"`: "",
		} {
			must(c, one.Shared.Store().Update(c.T.Context(), func(tx cnm.Tx) error {
				return tx.Put("global/host/other", []byte(`{"schema":3,"id":"other","name":"other",`+fields+`}`))
			}))
			c.Advance(time.Second)
			var hosts []httpapi.Host
			_, answer := call(one, "GET", "/hosts", "")
			must(c, json.Unmarshal([]byte(answer), &hosts))
			releases := make(map[string]string)
			for _, h := range hosts {
				releases[h.ID] = h.Release
			}
			if len(hosts) != 3 || releases["other"] != want || releases[c.Hosts()[1].ID()] != cluster.Release {
				c.T.Errorf("with %s, the releases are %q", fields, releases)
			}
		}
	})
}
