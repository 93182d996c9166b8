package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/deploy/story"
)

func TestConditionsAcrossHosts(t *testing.T) {
	const (
		healthy   = "{condition: service_healthy}"
		optional  = "{condition: service_healthy, required: false}"
		started   = "{condition: service_started}"
		completed = "{condition: service_completed_successfully}"
	)

	tests := []struct {
		image, rule, line string
		succeeds, starts  bool
		prints            string
	}{
		{image: "1", rule: healthy, line: "up", succeeds: true, starts: true},
		{image: story.Bad, rule: healthy, line: "up", prints: "  log of bad\n"},
		{image: story.Bad, rule: healthy, line: "up --wait=false", prints: "web depends on db"},
		{image: story.Bad, rule: healthy, line: "up --no-deps web", succeeds: true, starts: true},
		{image: story.Bad, rule: healthy, line: "up --no-start", succeeds: true},
		{image: story.Bad, rule: healthy, line: "run web", prints: "app-db-1 is unhealthy"},
		{image: story.Bad, rule: optional, line: "up --wait=false", succeeds: true, starts: true, prints: "optional dependency"},
		{image: story.Bad, rule: optional, line: "up", starts: true},
		{image: story.Bad, rule: started, line: "up", starts: true, prints: "app-db-1 is unhealthy"},
		{image: exitsWithError, rule: started, line: "run web", succeeds: true},
		{image: completes, rule: completed, line: "up", succeeds: true, starts: true},
		{image: exitsWithError, rule: completed, line: "up --wait=false", prints: "has exited with code 1"},
		{image: completes, rule: healthy, line: "up", prints: "has exited with code 0"},
	}

	for _, test := range tests {
		t.Run(fmt.Sprint(test.line, test.rule, test.image), func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.Image("host1", "app", "app")
				s.Image("host1", "db", test.image)
				s.place("services: {db: {image: db, "+checked+"}, web: {image: app, depends_on: {db: "+test.rule+"}}}", "host1 web;host2 db")

				s.outcome(test.succeeds, test.line, []string{test.prints})
				if slices.Contains(s.log, "host1 starts web") != test.starts {
					s.t.Errorf("the command has done %v", s.log)
				}
			})
		})
	}
}

func TestFailedJobLeavesTheOldVersion(t *testing.T) {
	const file = "services: {job: {image: job}, web: {image: app, depends_on: {job: {condition: service_completed_successfully}}}}"

	for before, after := range map[string]string{
		replicas:                      replicas,
		"host1 web job;host2 web job": "host1 web job;host2 web job",
		"host1;host2 web;host3":       "host1;host2;host3 web",
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", "1")
			s.Image("host1", "job", completes)
			s.place(file, before)
			s.succeeds("up")

			s.Image("host1", "app", "2")
			s.Image("host1", "job", exitsWithError)
			s.place(file, after)
			s.fails("up", "log of "+exitsWithError, "logs job")
			if done := strings.Join(s.log, "; "); strings.Contains(done, " web") {
				s.t.Errorf("with %s, the command has done: %s", after, done)
			}
		})
	}
}

// A job that runs at every "up" must not turn the repetition of a failed update into a success.
func TestRepeatedFailureBesideAJob(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", story.Bad)
		s.Image("host1", "job", completes)
		s.place("services: {job: {image: job}, web: {image: app, "+checked+", depends_on: {job: {condition: service_completed_successfully}}}}", "host1")

		s.fails("up", "app-web-1 is unhealthy")
		s.fails("up", "app-web-1 is unhealthy")
	})
}

// The health check of db may need cache, although the file does not say so.
func TestServicesWithoutConditionsStartFirst(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place("services: {db: {image: app, "+checked+"}, cache: {image: app}, web: {image: app, depends_on: {db: {condition: service_healthy}}}}",
			"host1 db;host2 web;host3 cache")

		s.succeeds("up")
		s.cycled("host1 starts db; host3 starts cache; host2 starts web")
	})
}

func TestRestartFollowsADependency(t *testing.T) {
	const file = "services: {db: {image: db}, web: {image: app, depends_on: {db: {condition: service_started, restart: true}}}}"

	for lines, want := range map[string]string{
		"host1 db;host2 web": "host1 stops db; host1 starts db; host2 stops web",
		"host1 db web":       "host1 stops db; host1 starts db; host1 stops web",
		"host1 db;host2 web;service web: start-first": "host1 stops db; host1 starts db; host2 starts web; host2 stops web",
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", "1")
			s.Image("host1", "db", "2")
			s.place(file, lines)
			s.succeeds("up")

			s.Image("host1", "db", "3")
			s.succeeds("up --dry-run", " web: it depends on db")
			s.succeeds("up", "updated db, web in ")
			s.cycled(want)

			s.succeeds("up", "updated no service in ")
		})
	}
}

// Compose's "create" stops such a dependent, so that the next "start" restarts it.
func TestCreateStopsWhatRestartsWithADependency(t *testing.T) {
	const file = "services: {db: {image: db}, web: {image: app, depends_on: {db: {condition: service_started, restart: true}}}}"

	for lines, host := range map[string]string{
		"host1 db;host2 web": "host2",
		"host1 db web":       "host1",
		"host1 db;host2 web;service web: start-first": "host2",
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "app", "1")
			s.Image("host1", "db", "2")
			s.place(file, lines)
			s.succeeds("up")

			s.Image("host1", "db", "3")
			s.succeeds("create --dry-run", "would stop web: it depends on db")
			s.succeeds("create", "updated db, web in ")
			s.cycled("host1 stops db; " + host + " stops web")

			s.Image("host1", "db", "4")
			s.succeeds("create --dry-run", "would keep web")

			s.succeeds("start")
			s.cycled("host1 starts db; " + host + " starts web")
		})
	}
}

func TestRestartFollowsAMovedDependency(t *testing.T) {
	const file = "services: {db: {image: app}, web: {image: app, depends_on: {db: {condition: service_started, restart: true}}}}"

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(file, "host1 db;host2 web;host3")
		s.succeeds("up")

		s.place(file, "host1;host2 web;host3 db")
		s.succeeds("up --dry-run", "would restart web: it depends on db")
		s.succeeds("up")
		s.cycled("host1 stops db; host3 starts db; host2 stops web")
	})
}

func TestRestartNeedsTheDependenciesThatItWaitsFor(t *testing.T) {
	const file = "services: {db: {image: app}, web: {image: app, depends_on: {db: {condition: service_healthy, restart: %t}}}}"

	for _, waits := range []bool{false, true} {
		withSite(t, func(s *fakeSite) {
			s.place(fmt.Sprintf(file, waits), "host1 db;host2 web")
			s.outcome(!waits, "restart", nil)
			s.succeeds("restart web")
		})
	}
}

// A restart for "restart: true" follows the step's run of Compose, so the restarted service's own dependents need a later step.
func TestRestartedServiceComesBeforeItsDependents(t *testing.T) {
	const file = `
services:
  db: {image: app}
  cache: {image: cache, depends_on: {db: {condition: service_started, restart: true}}}
  web: {image: app, depends_on: [cache]}`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "cache", "1")
		s.Image("host1", "app", "1")
		s.place(file, "host1 db;host2 cache web")
		s.succeeds("up")

		s.Image("host1", "app", "2")
		s.succeeds("up")
		s.cycled("host1 stops db; host1 starts db; host2 stops cache; host2 stops web; host2 starts web")
	})
}

func TestFailedOptionalDependencyUndoesNoWorkingService(t *testing.T) {
	const file = "services: {job: {image: job}, web: {image: app, depends_on: {job: {condition: service_completed_successfully, required: false}}}}"

	for image, want := range map[string]string{"2": "2", exitsWithError: "1"} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "job", completes)
			s.Image("host1", "app", "1")
			s.place(file, "host1 job web")
			s.succeeds("up")

			s.Image("host1", "job", exitsWithError)
			s.Image("host1", "app", image)
			output := s.fails("up")

			containers := s.Observe("host1").Containers
			if !slices.ContainsFunc(containers, func(c story.Container) bool { return c.Service == "web" && c.Image == want && c.Started != "" }) {
				t.Errorf("with the image %s, the host has %+v:\n%s", image, containers, output)
			}
		})
	}
}
