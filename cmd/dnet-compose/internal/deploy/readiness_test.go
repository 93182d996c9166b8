package deploy

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/health"
)

// pauses is the key with which a failed release of a service stays.
const pauses = "deploy: {update_config: {failure_action: pause}}"

// release gives the image app a content, runs up, and checks its outcome and its duration in seconds.
func (s *fakeSite) release(content string, succeeds bool, least, most time.Duration, texts ...string) string {
	s.t.Helper()

	s.Image("host1", "app", content)
	began := time.Now()
	output := s.outcome(succeeds, "up", texts)
	s.took(began, least*time.Second, most*time.Second)

	return output
}

func TestSuccessorMustListen(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app, "+pauses+"}}", "host1")
		s.release("1", true, 2, 3)
		s.release(slow, true, 15, 17)
		s.release("2", true, 5, 7)

		// Neither a second attempt nor a second release forgets where the last working version has listened.
		s.release(deaf, false, 60, 63, "does not listen on any port")
		s.fails("up", "does not listen on any port")
		s.release(exitsWithError, false, 1, 3)
		s.release(slow, true, 15, 17)

		s.release(deaf, false, 60, 63)
		s.fails("up")
		s.succeeds("rollback")
		s.runsImages(slow + "||")
	})
}

func TestServerCanBecomeAWorker(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.place("services: {web: {image: app}}", "host1")
		s.release("1", true, 2, 3)
		s.release(deaf, false, 60, 63)

		s.succeeds("up --wait=false")
		s.succeeds("up")
	})
}

func TestSuccessorListensOnTheDeclaredPorts(t *testing.T) {
	for _, test := range []struct {
		before, after string
		imageExposes  bool
		succeeds      bool
	}{
		{before: "ports: ['8080:80']", after: "ports: ['8080:80']"},
		{before: "expose: ['70-90']", after: "expose: ['70-90']"},
		{imageExposes: true},
		{before: "ports: ['8080:80']", after: "ports: ['8080:9090']", imageExposes: true, succeeds: true},
		{before: "expose: ['80/udp']", after: "expose: ['80/udp']", succeeds: true},
		{succeeds: true},
	} {
		withSite(t, func(s *fakeSite) {
			if test.imageExposes {
				s.clients.exposedPorts = map[string]struct{}{"80/tcp": {}}
			}
			s.place("services: {web: {image: app, "+test.before+"}}", "host1")
			s.release("1", true, 2, 3)

			s.place("services: {web: {image: app, "+test.after+"}}", "host1")
			if test.succeeds {
				s.release(listensElsewhere, true, 5, 7)
			} else {
				s.release(listensElsewhere, false, 60, 63, "does not listen on port 80/tcp")
			}
		})
	}
}

func TestFirstDeploymentWaitsForAPublishedPort(t *testing.T) {
	const file = "services: {web: {image: app, ports: ['8080:80']}}"

	withSite(t, func(s *fakeSite) {
		s.place(file, "host1")
		s.release(slow, true, 12, 14)
	})
	withSite(t, func(s *fakeSite) {
		s.place(file, "host1")
		s.release(deaf, true, 30, 32, "warning: host1: container app-web-1 does not listen on port 80/tcp")

		s.place(strings.Replace(file, "app,", "app, command: other,", 1), "host1")
		s.release(deaf, true, 2, 4)
	})
}

func TestMinimumReadyTimeCountsFromReadiness(t *testing.T) {
	for _, options := range []string{"", ";service web: start-first", ";service web: monitor=12s"} {
		withSite(t, func(s *fakeSite) {
			s.place("services: {web: {image: app, "+pauses+"}}", "host1"+options)
			s.releaseImages("1")

			output := s.release(losesItsWorker, false, 11, 11+health.MinReadyTime/time.Second, "has exited with code 3")
			if strings.Contains(output, "job") {
				t.Errorf("up takes a server that has crashed for a job:\n%s", output)
			}

			s.succeeds("rollback")
			s.runsImages("1||")
		})
	}
}

func TestCrashLoopFailsAtItsThirdCrash(t *testing.T) {
	const web = "web: {image: app, " + pauses

	for _, services := range []string{web + "}", web + "}, worker: {image: app, " + pauses + "}", web + ", depends_on: [db]}, db: {image: db}"} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "db", "1")
			s.place("services: {"+services+"}", "host1")
			s.releaseImages("1")

			s.release(awaitsDatabase, false, 3, 6, "keeps restarting")
		})
	}
}

func TestCrashLoopGetsTimeForWhatItMayAwait(t *testing.T) {
	for _, test := range []struct{ keys, database, lines, flags string }{
		{database: slow, lines: "host1"},
		{database: slow, lines: "host1 db;host2 web"},
		{keys: "depends_on: [db]", database: "2", lines: "host1"},
		{lines: "host1", flags: " --wait-timeout=30"},
	} {
		withSite(t, func(s *fakeSite) {
			s.Image("host1", "db", "1")
			s.place("services: {db: {image: db}, web: {image: app, "+test.keys+"}}", test.lines)
			s.releaseImages("1")

			if test.database != "" {
				s.Image("host1", "db", test.database)
			}
			s.Image("host1", "app", awaitsDatabase)
			s.succeeds("up" + test.flags)
		})
	}
}
