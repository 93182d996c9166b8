package deploy

import (
	"slices"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/test/deploy/story"
)

// publishes checks the ports in the labels of a host's first container. "local" follows if only that host opens them.
func (s *fakeSite) publishes(host, want string) {
	s.t.Helper()

	labels := s.host(host).containers[0].Labels
	got := labels[project.LabelService] + " " + labels[project.LabelPublish]
	if labels["dnet.service.publish-local"] != "" {
		got += " local"
	}
	if got != want {
		s.t.Errorf("the container on %s has the labels %q, want %q", host, got, want)
	}
}

func withPort(port string) string {
	return "services: {web: {image: app, " + checked + `, ports: ["0.0.0.0:` + port + `:80"]}}`
}

func TestServiceKeepsItsVIPOnOneHost(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), replicas)
		s.releaseImages("1")

		s.place(withPort("80"), "host1 web;host2")
		s.succeeds("up --dry-run", "host1: would keep web")
		s.succeeds("up", "changed: host2; unchanged: host1")
		s.cycled("host2 stops web")
		s.succeeds("up", "changed: none")

		s.place(withPort("80"), replicas)
		s.succeeds("up", "changed: host2; unchanged: host1")

		s.place(withPort("81"), "host1;host2;host3 web")
		s.succeeds("up")
		s.cycled("host3 starts web; host2 stops web; host1 stops web")

		s.place(withPort("82"), "host1;host2;host3 web")
		s.succeeds("up")
		s.publishes("host3", "web 82:80/tcp")

		s.place(withPort("82"), "host1 web;host2;host3")
		s.succeeds("up", `service "web" has no container while it moves from host3 to host1`)
		s.cycled("host3 stops web; host1 starts web")
		s.publishes("host1", "web 82:80/tcp")

		s.succeeds("down")
		s.succeeds("up")
		s.publishes("host1", " ")
	})
}

func TestKeptVIPOpensNoFurtherPort(t *testing.T) {
	for before, lines := range map[string]string{
		withPort("80"):                  "host1;host2;service web: start-first",
		"services: {web: {image: app}}": replicas,
	} {
		withSite(t, func(s *fakeSite) {
			s.place(before, lines)
			s.releaseImages("1")

			s.place(withPort("80"), "host1;host2")
			s.succeeds("up")
			s.publishes("host1", "web 80:80/tcp local")
		})
	}
}

func TestSecondHostStartsFirst(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place(withPort("80"), "host1;host2")
		s.releaseImages("1")

		s.place(withPort("80"), replicas)
		for _, content := range []string{story.Bad, story.Bad, crashesLate, crashesLate} { // a repetition keeps the order
			s.Image("host1", "app", content)
			s.fails("up", "unchanged: host1")
		}

		s.Image("host1", "app", "1")
		s.names.stoppedHeld = nil
		s.succeeds("up")
		if !slices.Contains(s.names.stoppedHeld, "host1/web") {
			t.Error("the port was not held while it passed to the VIP")
		}
		s.cycled("host2 stops web; host2 starts web; host1 stops web; host1 starts web")

		s.place(withPort("80"), "host1 web;host2")
		s.succeeds("up")
		s.place(withPort("80"), replicas)
		s.Image("host1", "app", story.Bad)
		s.edit("image: app", "image: app, "+pauses)
		s.fails("up", "unchanged: host1")
		s.fails("up", "unchanged: host1")
	})
}
