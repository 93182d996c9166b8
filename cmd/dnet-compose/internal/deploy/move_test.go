package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/test/deploy/story"
)

const (
	movingDatabase = "{services: {db: {image: app, restart: always, volumes: ['data:/data', /scratch]}}, volumes: {data: {}}}"
	beforeTheMove  = "host1;host2 db;host3"
	afterTheMove   = "host1;host2;host3 db"
	move           = "up --move-data db"
)

// prepareMove deploys a database on host2, and then assigns it to host3. It returns the contents of its volumes.
func (s *fakeSite) prepareMove() string {
	s.Image("host1", "app", "1")
	s.place(movingDatabase, beforeTheMove)
	s.succeeds("up")
	s.place(movingDatabase, afterTheMove)

	return s.servedData("host2")
}

// servedData describes a host's running containers with the contents of their volumes.
func (s *fakeSite) servedData(name string) (text string) {
	h := s.host(name)
	for _, c := range h.containers {
		if c.started.IsZero() {
			continue
		}

		text += c.Name() + " restarts " + c.policy.Name
		for _, m := range c.Mounts {
			text += ", has " + h.volumes[m.Name].id
		}
	}

	return text
}

func (s *fakeSite) serves(host, want string) {
	s.t.Helper()
	if got := s.servedData(host); got != want {
		s.t.Errorf("%s serves %q, want %q", host, got, want)
	}
}

func TestMoveSurvivesAFaultAtAnyRequest(t *testing.T) {
	for _, fault := range []story.FaultKind{story.Kill, story.Fail, story.Interrupt} {
		for request, finished := 1, false; !finished && !t.Failed(); request += requestStride() {
			withSite(t, func(s *fakeSite) {
				data := s.prepareMove()

				s.fault = fault
				s.faultAt = request
				output, _ := s.run("up", "--move-data", "db")
				finished = s.changes < request
				s.fault = ""

				if strings.Contains(output, "db stays on host2") {
					s.serves("host2", data)
				}
				if served := s.servedData("host2") + s.servedData("host3"); fault == story.Interrupt && served != data {
					s.t.Errorf("a signal leaves %q", served)
				}

				if _, err := s.run("up"); err == nil { // it must not start on a part of the data
					s.serves("host3", data)
				}

				s.succeeds(move)
				s.serves("host2", "")
				s.serves("host3", data)
				if len(s.hosts[1].volumes) != 2 || s.t.Failed() {
					s.t.Errorf("after %s at request %d, host2 has %v:\n%s", fault, request, s.hosts[1].volumes, output)
				}
			})
		}
	}
}

func TestAbandonedMoveRestoresTheRestartPolicy(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		data := s.prepareMove()

		s.after(30*time.Second, func() { s.signals.RequestAbort(nil) })
		s.fails(move)
		if policy := s.hosts[1].containers[0].policy.Name; policy != "no" {
			s.t.Errorf("during the copy, the restart policy is %q", policy)
		}

		s.place(movingDatabase, beforeTheMove)
		s.succeeds("up")
		s.serves("host2", data)
	})
}

func TestMoveNoticesAWriter(t *testing.T) {
	for want, write := range map[string]func(*fakeHost){
		"was written during the copy": func(h *fakeHost) { h.volumes["app_data"].id += " and a row" },
		"was started during the copy": func(h *fakeHost) { h.start(h.containers[0]) },
	} {
		withSite(t, func(s *fakeSite) {
			s.prepareMove()

			s.after(30*time.Second, func() { write(s.hosts[1]) })
			s.fails(move, want, "db stays on host2")
			if left := s.hosts[2].volumes; len(left) > 0 {
				s.t.Errorf("host3 has %v", left)
			}
		})
	}
}

func TestMoveIsRefusedBeforeTheStop(t *testing.T) {
	for want, change := range map[string]func(*fakeSite){
		"host3 has no room": func(s *fakeSite) { s.hosts[1].volumes["app_data"].id = strings.Repeat("x", 100) },
		"a move overwrites nothing": func(s *fakeSite) {
			s.hosts[2].volumes["app_data"] = &fakeVolume{Volume: s.hosts[1].volumes["app_data"].Volume, id: "older"}
		},
		"container backup can write to volume app_data": func(s *fakeSite) {
			h := s.hosts[1]
			backup := survey.Container{ID: "backup", Mounts: h.containers[0].Mounts}
			h.containers = append(h.containers, &fakeContainer{Container: backup, started: time.Now()})
		},
		"container viewer can write to volume app_data": func(s *fakeSite) {
			h := s.hosts[1]
			viewer := survey.Container{ID: "viewer", Mounts: []survey.Mount{{Type: "bind", Source: "/var/lib/docker", RW: true}}}
			h.containers = append(h.containers, &fakeContainer{Container: viewer, started: time.Now()})
		},
		"no longer mounts volume app_data": func(s *fakeSite) { // a worker might claim that
			s.hosts[1].volumes["app_data"].Options = map[string]string{"o": "bind", "device": "/etc/cron.d/job"}
		},
		"several hosts": func(s *fakeSite) { s.place(movingDatabase, "host1 db;host2;host3 db") },
	} {
		withSite(t, func(s *fakeSite) {
			s.prepareMove()
			change(s)

			s.fails(move+" --dry-run", want)
			s.fails(move, want)
			s.did("")
		})
	}
}

func TestMoveAnnouncesTheStopOnce(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.prepareMove()

		output := s.succeeds(move, "host2: stop db\nhost2: copy volume")
		if count := strings.Count(output, "host2: stop"); count != 1 {
			s.t.Errorf("the stop is announced %d times:\n%s", count, output)
		}
	})
}
