package deploy

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/test/deploy/story"
)

// Compose creates a container's successor before it stops the container. A command after an interruption must not start both.
func TestInterruptedUpdateLeavesOneContainer(t *testing.T) {
	for _, verb := range []string{"up", "start", "restart"} {
		for step, finished := 1, false; !finished && !t.Failed(); step += requestStride() {
			withSite(t, func(s *fakeSite) {
				s.Image("host1", "app", "1")
				s.place("services: {db: {image: app}}", "host1 db")
				s.succeeds("up")
				s.Image("host1", "app", "2")
				s.fault, s.faultAt = story.Kill, step
				_, err := s.run("up")
				s.fault, finished = "", err == nil
				s.succeeds(verb)
				if got := s.Observe("host1").Containers; len(got) != 1 || got[0].Name != "app-db-1" || got[0].Started == "" {
					s.t.Errorf("%s after a kill at step %d leaves %+v", verb, step, got)
				}
			})
		}
	}
}

func TestCommandAfterACancelledDrainKeepsTheNewContainer(t *testing.T) {
	for _, verb := range []string{"up", "start", "restart"} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", "1")
			s.place("services: {web: {image: app, stop_grace_period: 60s}}", "host1;service web: start-first")
			s.succeeds("up")

			s.Image("host1", "app", "2")
			s.after(20*time.Second, func() { s.signals.RequestAbort(nil) })
			s.fails("up")
			faketime.Wait()
			successor := s.hosts[0].containers[1]

			s.succeeds(verb+" --dry-run", "would remove container app-web-1-retired")
			s.succeeds(verb)
			if left := s.hosts[0].containers; len(left) != 1 || left[0] != successor {
				s.t.Errorf("%s leaves %+v", verb, s.Observe("host1").Containers)
			}
		})
	}
}
