package deploy

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// readListings is mounted.ReadListings below the root of the machine that runs the command.
func (s *fakeSite) readListings(ctx context.Context, q mounted.ListingQuery) map[string]mounted.Listing {
	top := s.localHost().root

	q.Directory = top + q.Directory
	q.Roots = s.newAgent(s.localHost()).paths(q.Roots)

	return withoutPrefix(mounted.ReadListings(ctx, q), top)
}

// runGit runs a script in the checkout, which it first makes a repository.
func (s *fakeSite) runGit(script string, args ...string) {
	cmd := exec.Command("sh", append([]string{"-c", `{ test -d .git || git init -q --template=; } && ` + script, "sh"}, args...)...)
	cmd.Dir = filepath.Join(s.laptop.root, s.laptop.directory)

	if output, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatal(err, string(output))
	}
}

// Track implements story.WritableSite.
func (s *fakeSite) Track(names ...string) {
	s.runGit(`for name; do if test -f "$name"; then git add -f -- "$name"; else git add -- "$name"; fi; done`, names...)
}

// Ignore implements story.WritableSite.
func (s *fakeSite) Ignore(names ...string) {
	s.runGit(`git rm -rqf --cached --ignore-unmatch -- "$@" && mkdir -p .git/info && printf '/%s\n' "$@" >>.git/info/exclude`, names...)
}

const configured = `services: {web: {image: app, volumes: ["./conf:/conf", "./token:/token"], healthcheck: {test: ["CMD", "true"]}}}`

// withConfiguration runs a test on a deployed service that mounts tracked files without ":ro".
func withConfiguration(t *testing.T, lines string, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("conf/local/key", "development", 0o644)
		s.Track("conf/page", "token")
		s.Ignore("conf/local")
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
		s.hasFiles("host2", "map[conf/page:page token:first token]")
		for _, m := range s.host("host2").containers[0].Mounts {
			if !m.RW || !strings.HasPrefix(m.Source, fakeDirectory) {
				s.t.Errorf("after the rollback, the container mounts %+v", m)
			}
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
		s.succeeds("rollback web")
		s.hasFiles("host2", "map[conf/page:page conf/rows:written token:first token]")
		s.succeeds("restart")
		s.hasFiles("host2", "map[conf/page:page conf/rows:written token:first token]")

		s.writeInCheckout("conf/page", "third page", 0o644)
		s.succeeds("up", "because it has a writable volume")
		s.hasFiles("host2", "map[conf/page:third page conf/rows:written token:first token]")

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

func TestEmptyDirectoryIsCreated(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("data/logs/.gitkeep", "\n", 0o644)
		s.Track("data", "token")
		s.must(os.Chmod(filepath.Join(s.laptop.root, s.laptop.directory, "data/logs"), 0o777))

		s.succeeds("up")
		s.hasFiles("host3", "map[]")
		s.hasMode("host3", "data/logs", 0o777)

		s.Write("host3", "data/rows", "written")
		s.place(shop, "host1 web;host2 web db;host3")
		s.fails("up --yes", "would leave its data on host3")
	})
}

// TestGeneratedWritableMounts runs stories about writable mounts that both sides change.
func TestGeneratedWritableMounts(t *testing.T) {
	const edits = 8
	tally := story.Tally{}

	// A container writes at its stop during an up with --overwrite-files: to another file, and to the overwritten one.
	kerneltest.PlayStories(t, listSeeds(1, 20, 782944, 263365), func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) {
			s.useLaptop("alice")
			story.RunWritable(s.t, checkoutSite{s}, seed, edits, tally)
		})
	})
	t.Log(tally)
}
