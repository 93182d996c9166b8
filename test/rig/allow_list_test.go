package rig_test

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestAllowListNamesContainersOfOtherHosts(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		ctx := s.T.Context()
		labels := map[string]string{"app": "vault"}
		early := s.there.MustAttach(s.shop, engine.Endpoint{Name: "early", Labels: labels})
		other := s.there.MustAttach(s.shop, engine.Endpoint{Name: "other"})
		s.Advance(time.Second)

		job, err := s.here.AddContainer(ctx, "job", engine.WithEgress("app=vault:80"), engine.WithNetwork(s.shop))
		must(s.Cluster, err)
		late := s.there.MustAttach(s.shop, engine.Endpoint{Name: "late", Labels: labels})

		wantAllowed := func(want ...*engine.Endpoint) {
			s.T.Helper()
			s.Advance(time.Second)
			_, installed, err := s.here.Filter(ctx)
			must(s.Cluster, err)

			for _, ep := range []*engine.Endpoint{early.Endpoint, other.Endpoint, late.Endpoint} {
				allows := func(i netstate.Intent) bool { return i.Kind == netstate.Reach && i.Target == ep.IPv4.Addr() }
				isOpen := slices.ContainsFunc(installed, func(p netstate.Part) bool { return slices.ContainsFunc(p.Intents, allows) })
				answer, _ := s.here.Resolve(job.Sandbox().ID, ep.Name) // the job may be gone
				if isWanted := slices.Contains(want, ep); isOpen != isWanted || answer.Known != isWanted {
					s.T.Errorf("%s: the firewall allows it: %t, and its name resolves: %t; want %t", ep.Name, isOpen, answer.Known, isWanted)
				}
			}
		}
		wantAllowed(early.Endpoint, late.Endpoint)

		must(s.Cluster, s.there.DeleteSandbox(ctx, early.Sandbox))
		wantAllowed(late.Endpoint)

		must(s.Cluster, job.SetEgress(ctx, "name=other"))
		wantAllowed(other.Endpoint)

		must(s.Cluster, job.Delete(ctx))
		wantAllowed()
	})
}
