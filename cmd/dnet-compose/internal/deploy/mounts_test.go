package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

const (
	withMounts    = `services: {web: {image: app, volumes: ["./secret:/secret:ro", "./conf:/conf:ro"]}}`
	recreatesBoth = "host1 stops web; host1 starts web; host2 stops web; host2 starts web"
)

// deployWithMounts deploys two replicas that mount a file and a directory.
func (s *fakeSite) deployWithMounts() {
	s.Image("host1", "app", "1")
	s.Write("host1", "secret", "one")
	s.Write("host1", "conf/a", "one")
	s.place(withMounts, replicas)
	s.succeeds("up")
	advanceClock(time.Minute)
}

// cycled checks which containers the last command has stopped and started.
func (s *fakeSite) cycled(want string) {
	s.t.Helper()

	s.log = slices.DeleteFunc(s.log, func(entry string) bool {
		return !strings.Contains(entry, " stops ") && !strings.Contains(entry, " starts ")
	})
	s.did(want)
}

func (s *fakeSite) dropMountLabels() {
	for _, h := range s.hosts {
		for _, c := range h.containers {
			delete(c.Labels, project.LabelMounts)
			c.Labels[labelConfigHash] = s.hashService(s.project.Services[c.service()], c.Labels)
		}
	}
}

func TestChangedMountsRecreate(t *testing.T) {
	write := func(name, content string) func(*fakeSite) {
		return func(s *fakeSite) { s.Write("host1", name, content) }
	}

	tests := []struct {
		name   string
		change func(*fakeSite)
		want   string
	}{
		{name: "nothing", change: func(*fakeSite) {}},
		{name: "a file", change: write("secret", "two"), want: recreatesBoth},
		{name: "a fresh copy of the same file", change: write("secret", "one")},
		{name: "a file in a directory", change: write("conf/a", "two"), want: recreatesBoth},
		{name: "a fresh copy of a file in a directory", change: write("conf/a", "one")},
		{name: "a file in a directory that an earlier command has copied", want: recreatesBoth, change: func(s *fakeSite) {
			s.Write("host1", "conf/b", "new")
			s.succeeds("up --no-recreate")
		}},
		{name: "a file that is edited in place", want: recreatesBoth, change: func(s *fakeSite) {
			path := filepath.Join(s.hosts[0].root, fakeDirectory, "secret")
			s.must(os.WriteFile(path, []byte("two"), 0o644))
			s.must(os.Chtimes(path, time.Time{}, time.Now()))
		}},
		{name: "a replaced directory", want: "host1 stops web; host1 starts web", change: func(s *fakeSite) {
			s.Write("host1", "conf", "")
			s.Write("host1", "conf/a", "one")
		}},
		{name: "lost state", change: func(s *fakeSite) {
			for _, h := range s.hosts {
				s.must(os.RemoveAll(filepath.Join(h.root, "state")))
			}
		}},
		{name: "a file that is reverted after a restart", want: recreatesBoth, change: func(s *fakeSite) {
			s.Write("host1", "secret", "two")
			s.succeeds("restart")
			s.Write("host1", "secret", "one")
		}},
	}

	for _, test := range tests {
		for _, hasLabel := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, label %t", test.name, hasLabel), func(t *testing.T) {
				withSite(t, func(s *fakeSite) {
					s.deployWithMounts()
					if !hasLabel {
						s.dropMountLabels()
					}

					test.change(s)
					s.succeeds("up")
					s.cycled(test.want)

					s.succeeds("up")
					s.cycled("")
				})
			})
		}
	}
}

func TestOnlyUpRecreatesForAFile(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployWithMounts()
		s.Write("host1", "secret", "two")

		for _, line := range []string{"up --no-recreate", "start"} {
			s.succeeds(line)
			s.cycled("")
		}

		s.succeeds("up")
		s.cycled(recreatesBoth)
	})
}

// If equal files gave equal labels everywhere, a reader of the label could test guesses on a machine of their own.
func TestMountLabelDependsOnTheEngine(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		s.deployWithMounts()

		first := s.hosts[0].containers[0].Labels[project.LabelMounts]
		second := s.hosts[1].containers[0].Labels[project.LabelMounts]
		if first == "" || first == second {
			t.Errorf("the labels are %q and %q", first, second)
		}
	})
}
