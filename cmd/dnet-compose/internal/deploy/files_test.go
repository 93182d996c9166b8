package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// DeployFrom implements story.CheckoutSite. The second login has no sudo, and so a state of its own.
func (s *fakeSite) DeployFrom(host string, login int) {
	i := slices.Index(s.hosts, s.host(host))
	s.hosts[0], s.hosts[i] = s.hosts[i], s.hosts[0]
	s.login = login
}

// Directories implements story.CheckoutSite.
func (s *fakeSite) Directories(host string) (projectName, state string) {
	root := s.host(host).root
	return filepath.Join(root, fakeDirectory), filepath.Join(root, "state")
}

// stateOf returns the state directory of the command's agent on a host.
func (s *fakeSite) stateOf(h *fakeHost) string {
	if s.lacksSudoEverywhere || (h == s.hosts[0] && s.login != 0) {
		return filepath.Join(h.root, "home")
	}
	return filepath.Join(h.root, "state")
}

// TestGeneratedCheckouts runs stories about mounted files on simulated hosts.
func TestGeneratedCheckouts(t *testing.T) {
	const edits = 8
	tally := story.Tally{}

	kerneltest.PlayStories(t, listSeeds(4, 30), func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) { story.RunCheckouts(s.t, s, seed, edits, tally) })
	})

	wantEach(t, tally, "refused files", "removed versions", "files that stay")
}

func TestFilesFromTwoHosts(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(`services: {web: {image: app, volumes: ["./conf:/conf:ro"]}}`, replicas)
		s.Write("host1", "conf/page", "first")
		s.Write("host1", "conf/key", "only key")
		s.succeeds("up")

		s.DeployFrom("host3", 0)
		s.Write("host3", "conf/page", "second")
		s.fails("up --yes", "conf/key", "conf/page", "--overwrite-files")
		s.fails("restart", "--overwrite-files")

		output := s.succeeds("up --overwrite-files")
		if page := s.Observe("host1").Files["conf/page"]; page != "second" {
			s.t.Errorf("the replica on the usual host has %q", page)
		}
		printed := regexp.MustCompile(`host2: keep the deleted files for 30 days in (.*)`).FindStringSubmatch(output)
		if printed == nil {
			s.t.Fatalf("the deletion does not say where the file is:\n%s", output)
		}
		if key, err := os.ReadFile(filepath.Join(printed[1], "conf/key")); string(key) != "only key" {
			s.t.Errorf("the kept key is %q, %v", key, err)
		}

		s.Write("host2", "conf/page", "edited")
		s.succeeds("ps", `host2 keeps files of service "web" that differ`)
	})
}
