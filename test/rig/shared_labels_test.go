package rig_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

func TestOtherHostsGetOnlyDigestsOfLabels(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		labels := map[string]string{"traefik.http.middlewares.auth.basicauth.users": "ana:secret", "team": "billing"}
		web := s.there.MustAttach(s.shop, engine.Endpoint{Name: "web", Labels: labels})
		shared := func() map[string]string {
			s.Advance(time.Second)
			return cnm.RemotesOf(s.here.View(), s.shop.ID).Get(web.Endpoint.ID).Labels
		}

		if text := fmt.Sprint(shared()); strings.Contains(text, "secret") || strings.Contains(text, "billing") {
			s.T.Errorf("the other host has the labels %s", text)
		}

		// A new policy must match before the container's host has published anything for it.
		policies := []*cnm.Policy{{To: map[string]string{"team": "billing"}}, {To: map[string]string{"team": "sales"}}}
		if got := cnm.IndexPolicies(policies).Matching(shared()); len(got) != 1 || got[0] != policies[0] {
			s.T.Errorf("the digests match %v, want only the first policy", got)
		}

		policy, err := engine.NewPolicy("billing", "app=db", []string{"team=billing"})
		must(s.Cluster, err)
		must(s.Cluster, s.here.CreatePolicy(s.T.Context(), s.shop, policy))
		if text := fmt.Sprint(shared()); strings.Contains(text, "secret") || strings.Contains(text, "billing") {
			s.T.Errorf("with a policy for the team, the other host has the labels %s", text)
		}
	})
}
