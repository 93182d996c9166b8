package rig_test

import (
	"context"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	icmp "github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/rig"
)

// TestHostsAsked: of many hosts, one never answers and one answers nonsense. Both are waited for once, and all others are
// heard.
func TestHostsAsked(t *testing.T) {
	rig.Run(t, kerneltest.Count(4, 8), func(c *rig.Cluster) {
		hosts := c.Hosts()
		populate(c, c.CreateNetwork("app", false))
		for _, h := range hosts {
			doctor.AnswerHosts(diag.Options{Engine: h.Engine})
		}
		store.Handle(hosts[1].Shared.Requests, "", func(ctx context.Context, _ string, _ struct{}) []byte { <-ctx.Done(); return nil })
		store.Handle(hosts[2].Shared.Requests, "", func(context.Context, string, struct{}) []byte { return make([]byte, 1<<19) })
		ask := func() (time.Duration, httpapi.ClusterReach) {
			c.T.Helper()
			there, err := hosts[0].Cluster().Hosts(c.T.Context())
			must(c, err)
			var all []httpapi.ReachHost
			for _, h := range there {
				all = append(all, httpapi.ReachHost{Host: httpapi.Host{ID: h.ID, Name: h.Name, Seen: h.Seen}})
			}
			start := time.Now()
			r, err := diag.Reach(c.T.Context(), diag.Options{Engine: hosts[0].Engine}, all)
			must(c, err)
			return time.Since(start), r
		}
		first, _ := ask()
		second, r := ask()
		const timeout = 3*icmp.Limit + time.Second // after which diag.Reach gives up on a host
		if second >= first || second >= timeout {
			c.T.Errorf("the second answer took %v, the first one %v", second, first)
		}
		for _, h := range r.Hosts {
			if wrong := h.ID == hosts[1].ID() || h.ID == hosts[2].ID(); h.Measured == wrong {
				c.T.Errorf("host %s: measured %t", h.ID, h.Measured)
			}
		}
	})
}
