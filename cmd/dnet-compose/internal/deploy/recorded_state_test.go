package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/test/deploy/story"
)

// testdata/RELEASE has the state directories that the code of a release has written on simulated hosts, after it has deployed
// the versions "one" and "two" of recordedProject.
const recordedProject = `
services:
  web: {image: "app:%[1]s", environment: {VERSION: %[1]s}}
  db: {image: "app:one", volumes: ["data:/data"]}
volumes: {data: }`

// deployAsRecorded leaves the hosts as a release has left them. hashes has the labels of its containers, by service.
func (s *fakeSite) deployAsRecorded(release, lines string, hashes map[string]string) {
	for _, version := range []string{"one", "two"} {
		s.publish("app:"+version, version)
		s.place(fmt.Sprintf(recordedProject, version), lines)
		s.succeeds("up")
	}

	for _, h := range s.hosts[:2] {
		s.must(os.RemoveAll(s.stateOf(h)))
		s.must(os.CopyFS(s.stateOf(h), os.DirFS(filepath.Join("testdata", release, h.name))))

		for _, c := range h.containers {
			c.Labels[labelConfigHash] = hashes[c.service()]
		}
	}
}

// wantRolledBack checks that the last command has returned both replicas of web to version "one", and has left db alone.
func (s *fakeSite) wantRolledBack() {
	s.t.Helper()

	if done := strings.Join(s.log, "; "); strings.Contains(done, "stops db") {
		s.t.Errorf("the rollback has done: %s", done)
	}
	for _, h := range s.hosts[:2] {
		for _, c := range s.Observe(h.name).Containers {
			if c.Service == "web" && (c.Version != "one" || c.Image != "one") {
				s.t.Errorf("%s runs %+v", h.name, c)
			}
		}
	}
}

func TestRollbackWithTheStateOfRelease8(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployAsRecorded("0.8.0", "host1 web;host2 web db", map[string]string{"web": "afebe918ce569e4d", "db": "b6d6128aaf1b8467"})

		s.succeeds("rollback")
		s.wantRolledBack()

		for _, h := range s.hosts[:2] {
			for _, blob := range []string{versions.FirstRecordBlob, versions.FirstDeployerBlob} {
				if left, err := s.newAgent(h).store.ReadBlob(story.Name, blob); left != nil || err != nil {
					s.t.Errorf("%s still has the blob %q: %s, %v", h.name, blob, left, err)
				}
			}
		}
	})
}

func TestCommandsWithTheStateOfRelease9(t *testing.T) {
	const lines = "localhost web;host2 web db"
	hashes := map[string]string{"web": "0baf3b6a813020dd", "db": "1e5d94c33dce28a1"}

	// The record does not say which host "localhost" is.
	withSite(t, func(s *fakeSite) {
		s.deployAsRecorded("0.9.0", lines, hashes)

		s.via("host2", func() { s.succeeds("rollback") })
		s.wantRolledBack()
	})

	// Only the record knows where the data is.
	withSite(t, func(s *fakeSite) {
		s.deployAsRecorded("0.9.0", lines, hashes)
		s.Power("host2", false)

		s.place(fmt.Sprintf(recordedProject, "two"), "localhost web db")
		s.fails("up --without host2", `service "db" would leave its data on host2`, "last seen in use at 2000-01-01T00:00:12Z")
	})
}
