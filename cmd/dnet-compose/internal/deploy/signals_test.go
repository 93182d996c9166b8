package deploy

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/deploy/story"
)

func (s *fakeSite) countRunning(service string) (count int) {
	for _, h := range s.hosts {
		for _, c := range h.containers {
			if c.service() == service && !c.started.IsZero() {
				count++
			}
		}
	}

	return count
}

func TestFirstSignalLeavesNoServiceStopped(t *testing.T) {
	const file = "services: {db: {image: app, stop_grace_period: 5s}, web: {image: app}}"

	for _, lines := range []string{"host1 db web;host2 web", "host1 web;host2 web db"} {
		for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
			withSite(t, func(s *fakeSite) {
				s.Image("host1", "app", "1")
				s.place(file, "host1 db web;host2 web")
				s.succeeds("up")

				s.Image("host1", "app", "2")
				s.place(file, lines)
				s.fault = story.Interrupt
				s.faultAt = request
				output, err := s.run("up")
				time.Sleep(time.Minute)

				finished = s.changes < request
				if (err == nil) != finished || s.countRunning("db") != 1 || s.countRunning("web") != 2 {
					s.t.Errorf("after a signal at request %d, the command has done %v:\n%s", request, s.log, output)
				}
			})
		}
	}
}

// after calls a function in the course of the next command.
func (s *fakeSite) after(delay time.Duration, do func()) {
	time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		do()
	})
}

func TestFailedStartFirstRemovesAddedContainers(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {web: {image: app, "+checked+"}}", "host1;service web: start-first")
		s.succeeds("up")

		s.Image("host1", "app", story.Bad)
		s.place("services: {web: {image: app, scale: 2, "+checked+"}}", "host1;service web: start-first")
		s.fails("up", "the old one still serves")
		if left := s.Observe("host1").Containers; len(left) != 1 || left[0].Image != "1" {
			s.t.Errorf("the host has %+v", left)
		}
	})
}

func TestEditDuringTheCommandStopsIt(t *testing.T) {
	for _, name := range []string{"compose.yaml", "web.env"} {
		withSite(t, func(s *fakeSite) {
			variables := filepath.Join(s.scratch, "web.env")
			s.Image("host1", "app", "1")
			s.place("services: {web: {image: app, env_file: [{path: "+variables+", required: false}]}}", replicas)
			s.succeeds("up")

			s.Image("host1", "app", "2")
			s.after(usualRequestTime, func() { s.must(os.WriteFile(filepath.Join(s.scratch, name), []byte("A=1"), 0o600)) })
			s.fails("up", name+`" has changed during the command`, "unchanged: host2")
			s.cycled("host1 stops web; host1 starts web")
		})
	}
}
