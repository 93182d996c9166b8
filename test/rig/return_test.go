package rig_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// begin starts a container of the holder "api" whose runtime has not reported it yet.
func (s *holdSite) begin() *rig.Container {
	s.started++
	labels := map[string]string{cnm.LabelHolder: "api"}
	return s.here.MustAttach(s.shop, engine.Endpoint{Name: fmt.Sprint("id", s.started), Anonymous: true, Labels: labels})
}

// report plays the runtime's report on a container. Each container has another ID, which is also an alias.
func (s *holdSite) report(c *rig.Container, name, role string, aliases ...string) *rig.Container {
	must(s.Cluster, s.here.EditContainer(s.T.Context(), c.Sandbox, func(sb *engine.Sandbox, members []*engine.Endpoint) {
		sb.Runtime = cnm.Runtime{ID: fmt.Sprintf("%012x", s.started), Name: name, Labels: map[string]string{"role": role}}
		members[0].MyAliases = append([]string{name, sb.Runtime.ID}, aliases...)
	}))
	s.Advance(time.Second)
	return c
}

func (s *holdSite) wantFence(when string, want bool) {
	s.T.Helper()
	if admitted := s.here.Admits(s.there, s.shop.TunnelID); admitted == want {
		s.T.Errorf("%s: the unaware host is admitted: %t", when, admitted)
	}
}

// cutOffThere puts the other host behind a partition, and waits until it counts as down.
func (s *holdSite) cutOffThere() {
	s.there.Uplink.SetSide(1)
	s.Advance(10 * time.Second)
}

func TestSameContainerGetsItsAddressWhileAHostIsDown(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.report(s.begin(), "api-1", "web")
		s.cutOffThere()

		for range 3 {
			stop(s.Cluster, api)
			stopped := time.Now()
			next := s.begin()
			if took := time.Since(stopped); took > 3*time.Second {
				s.T.Errorf("the start took %s", took)
			}
			s.wantSame("the restarted container", api, next, true)
			s.wantFence("before the report", true)

			api = s.report(next, "api-1", "web")
			s.wantFence("after the report", false)
		}

		s.there.Uplink.SetSide(0)
		s.Eventually(10*time.Second, func() error { return s.there.Reaches(api) })
	})
}

func TestOtherContainerInheritsNoRights(t *testing.T) {
	for difference, report := range map[string][]string{"name": {"api-2", "web"}, "label": {"api-1", "admin"}, "alias": {"api-1", "web", "www"}} {
		t.Run(difference, func(t *testing.T) {
			runHolding(t, func(s *holdSite) {
				api := s.report(s.begin(), "api-1", "web")
				s.cutOffThere()
				stop(s.Cluster, api)

				impostor := s.report(s.begin(), report[0], report[1], report[2:]...)
				s.here.Stop()
				s.here.Start()
				s.Advance(time.Minute)
				s.wantFence("after the report", true)

				// The host that is down still knows the first container, so the second one's return proves nothing.
				stop(s.Cluster, impostor)
				s.report(s.begin(), report[0], report[1], report[2:]...)
				s.wantFence("after the next restart", true)

				s.there.Uplink.SetSide(0)
				s.Advance(10 * time.Second)
				s.wantFence("after the acknowledgement", false)
			})
		})
	}
}

// The containers of a host work while its daemon is stopped, so a fence would interrupt them.
func TestHostThatAnswersProbesIsNeverFenced(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.report(s.begin(), "api-1", "web")
		s.there.Stop()

		for _, alias := range []string{"blue", "blue", "green"} {
			stop(s.Cluster, api)
			next := s.begin()
			s.wantSame("the next container", api, next, false)
			s.wantFence("before the report", false)

			api = s.report(next, "api-1", "web", alias)
			s.wantFence("after the report", false)
		}
	})
}

func TestContainerGetsItsLatestAddressBack(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		first := s.report(s.begin(), "api-1", "web")
		s.there.Stop()
		stop(s.Cluster, first)
		api := s.report(s.begin(), "api-1", "web")
		s.wantSame("beside a silent daemon, the container", first, api, false)
		s.cutOffThere()

		for range 8 { // the holds are in a map
			stop(s.Cluster, api)
			next := s.report(s.begin(), "api-1", "web")
			s.wantSame("the restarted container", api, next, true)
			api = next
		}
	})
}

func TestContainerGetsItsAddressAfterAPowerCut(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.report(s.begin(), "api-1", "web")
		down := s.there.ID()
		s.there.PowerOff()
		s.here.PowerOff()
		s.Advance(time.Hour)

		s.here.Start()
		s.wantSame("the container", api, s.report(s.begin(), "api-1", "web"), true)
		if s.here.Agent.Fences(s.shop.ID, down) {
			s.T.Error("the host that is down stays cut off")
		}
	})
}

// A Docker container that keeps crashing before it is inspected must neither lose its address nor leave a fence.
func TestFailedStartLeavesNoFence(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.report(s.begin(), "api-1", "web")
		s.cutOffThere()
		stop(s.Cluster, api)

		labels := map[string]string{cnm.LabelHolder: "api"}
		failed, err := s.here.CreateEndpoint(s.T.Context(), engine.Endpoint{Name: "failed", NetworkID: s.shop.ID, Labels: labels})
		must(s.Cluster, err)
		must(s.Cluster, s.here.DeleteEndpoint(s.T.Context(), failed, true))
		s.Advance(time.Second)
		s.wantFence("after the failed start", false)

		s.wantSame("the next start", api, s.begin(), true)
	})
}
