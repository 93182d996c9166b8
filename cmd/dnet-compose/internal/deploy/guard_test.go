package deploy

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/test/deploy/story"
)

func (a *fakeAgent) Guard(ctx context.Context, container agent.Guarded) error {
	return a.site.step(ctx, false, func() error {
		a.guarded = append(a.guarded, container)
		return nil
	})
}

func (a *fakeAgent) EndGuard(ctx context.Context) error {
	return a.site.step(ctx, false, func() error {
		a.guarded = nil
		return nil
	})
}

// RoundTrip asks the host's Docker for its guard, which no fault of the command affects.
func (a *fakeAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}

	a.site.mu.Lock()
	defer a.site.mu.Unlock()

	status, reply := a.site.serveDocker(a.host, r, body)
	text, err := json.Marshal(reply)

	return &http.Response{StatusCode: status, Body: io.NopCloser(bytes.NewReader(text))}, err
}

// runGuards lets the guards of the last command do their work.
func (s *fakeSite) runGuards() {
	for _, a := range s.armed {
		agent.Resume(s.t.Context(), a, a, a.guarded, func(act func()) bool {
			act()
			return true
		})
	}
	s.armed = nil
}

func TestKilledCommandLeavesNoServiceStopped(t *testing.T) {
	const file = "{services: {db: {image: app, restart: always, stop_grace_period: 40s, volumes: ['data:/data']}}, volumes: {data: {}}}"

	for _, test := range []struct{ verb, image string }{{"up", "2"}, {"up", exitsWithError}, {"restart", "1"}} {
		for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
			withSite(t, func(s *fakeSite) {
				s.place(file, "host2 db")
				s.releaseImages("1")
				s.Image("host1", "app", test.image)

				s.fault, s.faultAt = story.Kill, request
				output, _ := s.run(test.verb)
				s.fault, finished = "", s.changes < request
				s.runGuards()

				// A container that has crashed by itself counts as running here, and a rollback may have started beside it.
				if count := s.countRunning("db"); count == 0 || (count > 1 && test.image != exitsWithError) {
					s.t.Fatalf("after a kill at request %d of %+v, the host has %+v:\n%s", request, test, s.Observe("host2").Containers, output)
				}
				for _, c := range s.host("host2").containers {
					if !c.started.IsZero() && c.Name() != "app-db-1" && test.image != exitsWithError { // a crashed one may keep the name
						s.t.Errorf("after a kill at request %d of %+v, the container is called %s", request, test, c.Name())
					}
				}

				s.releaseImages("3")
			})
		}
	}
}

func TestKilledCopyLeavesTheServiceOnItsOldHost(t *testing.T) {
	const file = "{services: {db: {image: app, restart: always, volumes: ['data:/data']}}, volumes: {data: {}}}"

	for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
		withSite(t, func(s *fakeSite) {
			s.place(file, "host1 db;host2")
			s.releaseImages("1")
			s.SetVolume("host1", "app_data", "rows")
			s.place(file, "host1;host2 db")

			s.fault, s.faultAt = story.Kill, request
			output, _ := s.run("up", "--move-data", "db")
			s.fault, finished = "", s.changes < request
			s.runGuards()
			advanceClock(time.Second)

			// The old container runs until the copy is complete, and never once that is in place.
			copied, old := s.host("host2").volumeAt(mountpointOf("app_data")), s.host("host1").containers
			runsOld := len(old) > 0 && !old[0].started.IsZero()
			isResumed := runsOld && strings.Contains(strings.Join(s.log, ";"), "stops db")
			if (copied.id != "" && runsOld) || (copied.id+copied.staged == "" && !runsOld) ||
				(isResumed && (old[0].Name() != "app-db-1" || old[0].policy.Name != "always")) {
				s.t.Fatalf("after a kill at request %d, host1 has %+v, and host2 %+v:\n%s", request, s.Observe("host1"), copied, output)
			}

			s.succeeds("up --move-data db")
		})
	}
}
