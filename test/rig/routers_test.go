package rig_test

import (
	"errors"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

func router(name string) engine.Endpoint {
	return engine.Endpoint{Name: name, Options: map[string]string{cnm.OptSourceCheck: "false"}}
}

func TestNoPolicyBesideARouter(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx, n, policy := c.T.Context(), c.CreateNetwork("shop", true), allowApp("db", "db", "web", 5432)
		one, two := c.Hosts()[0], c.Hosts()[1]
		vpn := two.MustAttach(n, router("vpn"))
		c.Advance(time.Second)

		for _, h := range c.Hosts() {
			wantRefusal(c, "may send from any address", h.CreatePolicy(ctx, n, policy))
		}
		two.Kill()
		c.Advance(time.Minute)
		wantRefusal(c, `container "vpn" on another host`, one.CreatePolicy(ctx, n, policy))

		two.Start()
		stop(c, vpn)
		c.Advance(time.Minute)
		must(c, one.CreatePolicy(ctx, n, policy))
		_, err := two.Attach(ctx, n, router("late"))
		wantRefusal(c, "may send from any address", err)
	})
}

// A host of the previous release does not know of routers, and nor does one that creates a policy while a router starts.
func TestPolicyFromElsewhereChecksARouter(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx, n := c.T.Context(), c.CreateNetwork("shop", true)
		one, two := c.Hosts()[0], c.Hosts()[1]
		two.MustAttach(n, router("vpn"))
		c.Advance(time.Second)
		before := countIntents(two, netstate.Bound)
		want := func(when string, checked int) {
			t.Helper()
			c.Advance(time.Second)
			if got := countIntents(two, netstate.Bound) - before; got != checked {
				t.Errorf("%s, %d more ports have the source check, want %d", when, got, checked)
			}
			must(c, errors.Join(one.Drift(), two.Drift()))
		}

		was := one.View().Network(n.ID)
		edited := *was
		edited.Policies = []cnm.Policy{allowApp("db", "db", "web", 5432)}
		edited.NumberPolicies(one.View())
		cnm.RecordPolicyChanges(was, &edited, time.Now())
		must(c, one.Shared.ChangePolicies(ctx, was.PolicyRevision, &edited))
		want("with the policy", 1)

		two.Kill()
		two.Start()
		want("after a restart", 1)

		must(c, one.DeletePolicy(ctx, n, "db"))
		want("without the policy", 0)
	})
}
