package rig_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// wantPolicies checks the names of a network's policies on each host.
func wantPolicies(c *rig.Cluster, n *engine.Network, hosts []*rig.Host, want ...string) {
	c.T.Helper()
	for _, h := range hosts {
		var got []string
		for _, p := range h.View().Network(n.ID).Policies {
			got = append(got, p.Name)
		}
		if !slices.Equal(got, want) {
			c.T.Errorf("%s has the policies %q, want %q", h, got, want)
		}
	}
}

// Both sides of a partition change policies, and the side with the older data is recovered.
func TestRecoveryKeepsPolicyChanges(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx := c.T.Context()
		n := c.CreateNetwork("shop", true)
		member, standby := c.Hosts()[0], c.Hosts()[1]
		must(c, member.CreatePolicy(ctx, n, allowApp("guests", "db", "guest", 80)))
		must(c, member.CreatePolicy(ctx, n, allowApp("obsolete", "cache", "web", 80)))
		c.Advance(time.Second)
		restore := c.Store.Backup()

		standby.Stop()
		must(c, member.CreatePolicy(ctx, n, allowApp("db", "db", "web", 80)))
		must(c, member.DeletePolicy(ctx, n, "guests"))
		labelled(member, n, "db", "db")
		member.Stop()

		restore()
		standby.Start()
		c.Advance(time.Second)
		must(c, standby.DeletePolicy(ctx, n, "obsolete"))
		must(c, standby.CreatePolicy(ctx, n, allowApp("later", "queue", "web", 80)))

		c.Invariant(func(*rig.Host, netstate.Changes) {
			if got := countIntents(member, netstate.Restrict); got != 1 {
				c.T.Errorf("the running container has %d policies, want 1", got)
			}
		})
		member.Start()
		c.Advance(5 * time.Second)
		c.OnApply(nil)
		wantPolicies(c, n, c.Hosts(), "db", "later")

		member.Stop()
		must(c, standby.DeletePolicy(ctx, n, "db"))
		member.Start()
		c.Advance(5 * time.Second)
		wantPolicies(c, n, c.Hosts(), "later")
	})
}

func TestWorkerKeepsALostPolicyToItself(t *testing.T) {
	runSite(t, func(s *site) {
		ctx := s.t.Context()
		admin, worker := s.admin.Host, s.worker.Host
		wantUnpublished := func(want ...string) {
			s.t.Helper()
			s.c.Advance(5 * time.Second)
			if got, err := worker.Agent.UnpublishedPolicies(ctx); err != nil || !slices.Equal(got, want) {
				s.t.Errorf("the worker reports %q, want %q: %v", got, want, err)
			}
			s.must(worker.Drift())
		}

		restore := s.c.Store.Backup()
		admin.Stop()
		s.must(s.other.CreatePolicy(ctx, s.network, allowApp("db", "db", "web", 80)))
		labelled(worker, s.network, "db", "db")
		s.other.PowerOff()
		restore()
		admin.Start()

		wantUnpublished("policy db.app")
		wantPolicies(s.c, s.network, []*rig.Host{admin})
		labelled(worker, s.network, "db2", "db")
		if got := countIntents(worker, netstate.Restrict); got != 2 {
			s.t.Errorf("%d of the worker's two containers have the policy", got)
		}

		s.must(admin.CreatePolicy(ctx, s.network, allowApp("db", "db", "web", 80)))
		s.must(admin.DeletePolicy(ctx, s.network, "db"))
		wantUnpublished()
		wantPolicies(s.c, s.network, []*rig.Host{admin, worker})
	})
}

func TestOnlyAForcedRestoreDropsPolicies(t *testing.T) {
	for force, want := range map[bool][]string{false: {"db"}, true: nil} {
		rig.RunDaemons(t, 2, func(c *rig.Cluster) {
			ctx := c.T.Context()
			hosts := form(c)
			n := c.CreateNetwork("shop", true)
			c.Advance(5 * time.Second)
			backup := filepath.Join(c.T.TempDir(), "backup")
			must(c, os.CopyFS(backup, os.DirFS(string(directoryOf(hosts[1]).Standby()))))

			must(c, hosts[1].CreatePolicy(ctx, n, allowApp("db", "db", "web", 80)))
			hosts[0].PowerOff()
			_, err := hosts[1].Membership().Create(ctx, httpapi.ClusterCreate{Backup: backup, Force: force})
			must(c, err)

			c.Advance(5 * time.Second)
			wantPolicies(c, n, hosts[1:], want...)
		})
	}
}
