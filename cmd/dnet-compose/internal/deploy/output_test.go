package deploy

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/deploy/story"
)

func TestStepsNameOnlyWhatChanges(t *testing.T) {
	const file = "services: {db: {image: db}, proxy: {image: db}, web: {image: app}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "db", "db")
		s.Image("host1", "app", "1")
		s.place(file, "host1 db proxy web;host2 proxy;host3 proxy web")
		s.succeeds("up", "as with --detach", "step 1 of 3\nhost1: up db proxy web\n")

		s.Image("host1", "app", "2")
		output := s.succeeds("up", "step 1 of 2\nhost1: up web\nstep 2 of 2\nhost3: up web\nupdated web in ")
		if strings.Contains(output, "--detach") {
			s.t.Errorf("a later deployment has the note about --detach:\n%s", output)
		}

		if output := s.succeeds("up"); strings.Contains(output, ": up") {
			s.t.Errorf("Compose runs with nothing to change:\n%s", output)
		}

		s.host("host2").stop(s.host("host2").containers[0])
		s.succeeds("up", "step 1 of 1\nhost2: up proxy\n")
		s.succeeds("up --force-recreate db", "step 1 of 1\nhost1: up db\n")
	})
}

func TestCrashIsExplainedAtOnce(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}}", "host1")

		// The log appears although the container recovers, so it cannot come from the report of a failure.
		s.Image("host1", "app", retries)
		s.succeeds("up", "app-web-1 has exited, and Docker restarts it\n", "  log of "+retries)

		if output := s.fails("up --force-recreate --wait-timeout=4"); strings.Count(output, "log of ") != 1 {
			s.t.Errorf("the log is not printed once:\n%s", output)
		}
	})
}

func TestLogsAreAdvisedOnlyForAContainerThatRemains(t *testing.T) {
	for lines, remains := range map[string]bool{
		"host1":                          true,
		"host1;service web: start-first": false,
		"host1;service web: rollback":    false,
	} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app, "+checked+", "+pauses+"}}", lines)
			s.releaseImages("1")

			s.Image("host1", "app", story.Bad)
			if output := s.fails("up", "is unhealthy"); strings.Contains(output, "logs web") != remains {
				s.t.Errorf("with %s, up prints:\n%s", lines, output)
			}
		})
	}
}
