package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

// findEvent returns when a container of a service first started or stopped among some events, or zero.
func findEvent(events []story.Event, service string, isStart bool) time.Time {
	for _, event := range events {
		if event.Service == service && event.Start == isStart {
			return event.Time
		}
	}

	return time.Time{}
}

func TestDependentStopsOnlyWhenItsServerIsReady(t *testing.T) {
	const direct, indirect = "web: {image: app, depends_on: [db]}", "api: {image: base, depends_on: [db]}, web: {image: app, depends_on: [api]}"

	for _, test := range []struct{ services, command string }{
		{direct, "up"},
		{indirect, "up"},
		{direct, "up --force-recreate"},
		{direct, "restart"},
		{"web: {image: app, depends_on: {db: {condition: service_started, required: false}}}", "up"},
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "base", "1")
			s.Image("host1", "db", slow)
			s.place("services: {db: {image: db}, "+test.services+"}", "host1")
			s.releaseImages("1")
			advanceClock(time.Minute)

			s.Image("host1", "app", "2")
			s.place(strings.Replace(s.composeFile, "image: db", "image: db, command: other", 1), "host1")
			s.Observe("host1")
			s.succeeds(test.command)

			events := s.Observe("host1").Events
			if started, stopped := findEvent(events, "db", true), findEvent(events, "web", false); started.IsZero() || stopped.Sub(started) < 10*time.Second {
				s.t.Errorf("with %+v, web stops before db listens: %+v", test, events)
			}
		})
	}
}

func TestIndependentServicesShareTheFirstStep(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {api: {image: app}, db: {image: app}, web: {image: app, depends_on: [db]}, worker: {image: app}}", "host1")
		s.releaseImages("1")

		s.Image("host1", "app", "2")
		s.succeeds("up", "step 1 of 3\nhost1: up api worker\nstep 2 of 3\nhost1: up db\nstep 3 of 3\nhost1: up web\n")
	})
}

func TestFailedServerLeavesItsDependentAlone(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "db", "1")
		s.place("services: {db: {image: db}, web: {image: app, depends_on: [db]}}", "host1")
		s.releaseImages("1")

		s.Image("host1", "db", exitsWithError)
		s.Image("host1", "app", "2")
		s.fails("up", "db is rolled back")
		if done := strings.Join(s.log, "; "); strings.Contains(done, " web") {
			s.t.Errorf("the command has done: %s", done)
		}
	})
}

func TestSidecarFollowsItsOwner(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {vpn: {image: app}, web: {image: app, network_mode: 'service:vpn', depends_on: [vpn]}}", "host1")
		s.releaseImages("1")

		s.Image("host1", "app", "2")
		s.succeeds("up --no-deps vpn", "step 1 of 1\nhost1: up vpn web\n")

		s.succeeds("restart vpn")
		s.cycled("host1 stops vpn; host1 stops web")

		s.succeeds("stop vpn")
		if count := s.countRunning("web"); count != 0 {
			s.t.Errorf("%d sidecars run without a network", count)
		}
		s.succeeds("start vpn")
		s.cycled("host1 starts vpn; host1 starts web")

		// Docker restarts the owner.
		h := s.host("host1")
		advanceClock(time.Minute)
		h.stop(h.containers[0])
		h.start(h.containers[0])

		s.succeeds("ps", "has no network")
		s.succeeds("up", "updated web in")
		s.cycled("host1 stops web")
		s.succeeds("up", "changed: none")

		s.succeeds("down vpn")
		if count := s.countRunning("web"); count != 0 {
			s.t.Errorf("%d sidecars run after their owner was removed", count)
		}
	})
}

func TestServerThatIgnoresItsSignalServesUntilItIsKilled(t *testing.T) {
	for image, isHeldEarly := range map[string]bool{ignoresSignals: false, "1": true} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app, stop_grace_period: 40s}}", "host1")
			s.releaseImages(image)

			wantHeldAfter := func(delay time.Duration, want bool) {
				s.after(delay, func() {
					if isHeld := len(s.names.listHolds(story.Name+"_default")) > 0; isHeld != want {
						s.t.Errorf("the image %q is held after %s: %t", image, delay, isHeld)
					}
				})
			}

			s.Image("host1", "app", "2")
			wantHeldAfter(37*time.Second, isHeldEarly)
			wantHeldAfter(40*time.Second, true)
			s.succeeds("up")
		})
	}
}
