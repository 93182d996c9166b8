package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// readTracking is mounted.ReadTracking below the root of the machine that runs the command.
func (s *fakeSite) readTracking(ctx context.Context, directory string, roots []string) mounted.Tracking {
	top := s.localHost().root

	tracking := mounted.ReadTracking(ctx, top+directory, s.newAgent(s.localHost()).paths(roots))
	tracking.Files = withoutPrefix(tracking.Files, top)
	tracking.Untracked = lists.Map(tracking.Untracked, func(path string) string { return strings.TrimPrefix(path, top) })

	return tracking
}

// Track implements story.WritableSite.
func (s *fakeSite) Track(names ...string) {
	cmd := exec.Command("sh", append([]string{"-c", `git init -q --template= && git add -- "$@"`, "sh"}, names...)...)
	cmd.Dir = filepath.Join(s.laptop.root, s.laptop.directory)

	if output, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatal(err, string(output))
	}
}

const configured = `services: {web: {image: app, volumes: ["./conf:/conf", "./token:/token"], healthcheck: {test: ["CMD", "true"]}}}`

// withConfiguration runs a test on a deployed service that mounts tracked files without ":ro".
func withConfiguration(t *testing.T, lines string, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("conf/local/key", "development", 0o644)
		s.Track("conf/page", "token")
		s.place(configured, lines)
		s.succeeds("up")
		test(s)
	})
}

func (s *fakeSite) hasFiles(host, want string) {
	s.t.Helper()

	if got := fmt.Sprint(s.Observe(host).Files); got != want {
		s.t.Errorf("%s has %s, want %s", host, got, want)
	}
}

func TestConfigurationIsUpdatedAndRolledBack(t *testing.T) {
	withConfiguration(t, "host1;host2 web;service web: start-first", func(s *fakeSite) {
		s.hasFiles("host2", "map[conf/page:page token:first token]")

		startsFirst := func(command string) {
			s.t.Helper()

			s.Observe("host2")
			output := s.succeeds(command)
			if events := s.Observe("host2").Events; len(events) != 2 || !events[0].Start || strings.Contains(output, "warning") {
				s.t.Errorf("%s has caused %+v:\n%s", command, events, output)
			}
		}

		s.writeInCheckout("token", "second token", 0o644)
		startsFirst("up")
		s.hasFiles("host2", "map[conf/page:page token:second token]")
		if part := s.readPart("host2"); !strings.Contains(part, `"path":"/srv/app/token"`) {
			s.t.Errorf("the record does not list the mount: %s", part)
		}

		s.via("host1", func() { startsFirst("rollback") })
		mounts := s.host("host2").containers[0].Mounts
		if text, err := os.ReadFile(s.host("host2").root + mounts[len(mounts)-1].Source); string(text) != "first token" {
			s.t.Errorf("after the rollback, the container has %q, %v", text, err)
		}

		startsFirst("up")
	})
}

func TestConfigurationMovesWithItsService(t *testing.T) {
	withConfiguration(t, "host1;host2 web;host3", func(s *fakeSite) {
		for _, lines := range []string{"host1;host2;host3 web", "host1;host2 web;host3", "host1 web;host2 web;host3"} {
			s.place(configured, lines)
			if output := s.succeeds("up"); strings.Contains(output, "data") || strings.Contains(output, "each host") {
				s.t.Errorf("with %s:\n%s", lines, output)
			}
		}

		// A container on a host that is down may have written there.
		s.place(configured, "host1;host2 web;host3")
		s.succeeds("up")
		s.Power("host2", false)
		s.place(configured, "host1;host2;host3 web")
		s.fails("up --without host2", "--leave-data")
	})
}

func TestReinstalledReplicaHasLostNoDataWithItsConfiguration(t *testing.T) {
	withConfiguration(t, "host1 web;host2 web", func(s *fakeSite) {
		s.Reinstall("host2")

		if output := s.succeeds("up"); strings.Contains(output, "lost its data") {
			s.t.Errorf("up prints:\n%s", output)
		}
		s.hasFiles("host2", "map[conf/page:page token:first token]")
	})
}

func TestWrittenConfigurationIsData(t *testing.T) {
	withConfiguration(t, "host1;host2 web;host3;service web: start-first", func(s *fakeSite) {
		s.writeInCheckout("conf/page", "second page", 0o644)
		s.edit("image: app,", "image: app, command: [new],")
		s.succeeds("up")

		s.Write("host2", "conf/rows", "written")
		s.fails("rollback", "may have converted its data")
		s.succeeds("rollback web", "/srv/app/conf does not go back")

		s.writeInCheckout("conf/page", "third page", 0o644)
		s.succeeds("up", "host2 keeps its own version of", "conf/page", "because it has a writable volume")
		s.hasFiles("host2", "map[conf/page:second page conf/rows:written token:first token]")

		s.place(s.composeFile, "host1;host2;host3 web")
		s.fails("up --yes", "would leave its data on host2")
	})
}

func TestDownNamesOnlyWrittenConfigurationAsData(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		if output := s.succeeds("down"); strings.Contains(output, "data") {
			s.t.Errorf("down prints:\n%s", output)
		}

		s.succeeds("up")
		s.Write("host2", "conf/rows", "written")
		if output := s.succeeds("down", `the data of service "web" stays on host2`, "/srv/app/conf"); strings.Contains(output, "token") {
			s.t.Errorf("down prints:\n%s", output)
		}
	})
}

func TestPlaceholderIsNoConfiguration(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("data/.gitkeep", "\n", 0o644)
		s.Track("data", "token")
		s.fails("up", "host3 lacks /srv/app/data")
	})
}

// TestGeneratedWritableMounts runs stories about tracked and untracked files in writable mounts. To repeat one, name its subtest.
func TestGeneratedWritableMounts(t *testing.T) {
	const edits = 8
	first := kerneltest.Seed(t) % 1e6
	tally := story.Tally{}

	for i := range countSeeds(3, 100) {
		t.Run(fmt.Sprint(first+i), func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.useLaptop("alice")
				story.RunWritable(s.t, checkoutSite{s}, first+i, edits, tally)
			})
		})
	}
	t.Log(tally)
}
