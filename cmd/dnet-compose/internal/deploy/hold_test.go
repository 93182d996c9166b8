package deploy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/test/deploy/story"
)

// wantHeld checks which containers were held at their stops since its last call, and that no hold is left.
func (s *fakeSite) wantHeld(want string) {
	s.t.Helper()

	if got := strings.Join(slices.Sorted(slices.Values(s.names.stoppedHeld)), " "); got != want {
		s.t.Errorf("the held containers were %q, want %q", got, want)
	}
	if left := s.names.listHolds(story.Name + "_default"); len(left) > 0 {
		s.t.Errorf("the command has left the holds %v", left)
	}
	s.names.stoppedHeld = nil
}

func TestOnlyReplacedContainersAreHeld(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		const services = "services: {web: {image: app}, db: {image: app}}"
		s.place(services, "host1 web db;host2 web")
		s.releaseImages("1")

		for _, host := range []string{"host1", "host2"} {
			s.Image(host, "app", "2")
		}
		s.succeeds("up")
		s.wantHeld("host1/db")

		s.succeeds("restart db")
		s.wantHeld("host1/db")

		s.place(services, "host1 web;host2 web db")
		s.succeeds("up")
		s.wantHeld("host1/db")

		s.place("services: {web: {image: app}}", "host1 web;host2 web")
		s.succeeds("up --remove-orphans")
		s.succeeds("stop")
		s.succeeds("start")
		s.succeeds("down")
		s.wantHeld("")
	})
}

func TestScalingDownHoldsNothing(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {web: {image: app, scale: 2}}", "host1 web")
		s.succeeds("up")
		s.place("services: {web: {image: app, scale: 1}}", "host1 web")
		s.succeeds("up")
		s.wantHeld("")
	})
}

func TestHoldDrainsAndIsRenewed(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {web: {image: app, stop_grace_period: 40s, ports: ['8080:80']}}", "host1 web")
		s.succeeds("up")

		s.clients.requestTime = 2 * time.Second
		s.Image("host1", "app", "2")
		time.AfterFunc(time.Second, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.names.stoppedHeld) > 0 {
				t.Error("the container was stopped while it had a connection")
			}
		})
		time.AfterFunc(2*fleet.HoldTime, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			holds := s.names.listHolds(story.Name + "_default")
			if len(holds) != 1 || len(holds[0].Published) != 1 || holds[0].Published[0].Port() != 8080 {
				t.Errorf("during a slow stop, the holds are %v", holds)
			}
		})

		began := time.Now()
		s.succeeds("up")
		s.took(began, 2*fleet.HoldTime, time.Minute)
		s.wantHeld("host1/web")
	})
}

func TestClientsRestartIfANameLosesItsAddress(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		const services = "services: {proxy: {image: base}, web: {image: app, depends_on: [db]}, db: {image: base}}"
		for _, host := range []string{"host1", "host2"} {
			s.Image(host, "app", "1")
			s.Image(host, "base", "1")
		}
		s.place(services, "host1 proxy web db;host2")
		s.succeeds("up")

		s.place(services, "host1 proxy db;host2 web")
		s.succeeds("up")
		if slices.Contains(s.log, "host1 stops proxy") {
			t.Errorf("the name has kept its address, but the command has done %q", s.log)
		}

		s.names.losesAddresses = true
		s.place(services, "host1 proxy web db;host2")
		s.succeeds("up", `service "web" could not keep its address 10.1.0.`, "restarting proxy, which")
		s.didInOrder("host2 stops web", "host1 stops proxy")

		s.succeeds("up")
		s.did("")
	})
}
