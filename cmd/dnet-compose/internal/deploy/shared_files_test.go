package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// writeAs has the container on a host write a file, now or when it stops.
func (s *fakeSite) writeAs(host, name, content string, atStop bool) {
	s.WriteInContainer(host, name, content, atStop, func(string) {})
}

// runAdvice runs the command that follows a phrase in some output, in the laptop's checkout.
func (s *fakeSite) runAdvice(output, phrase string) {
	s.t.Helper()

	match := regexp.MustCompile(regexp.QuoteMeta(phrase) + `(.*)`).FindStringSubmatch(output)
	if match == nil {
		s.t.Fatalf("no command follows %q:\n%s", phrase, output)
	}

	script := strings.ReplaceAll(match[1], s.laptop.directory, s.laptop.root+s.laptop.directory)
	if printed, err := exec.Command("sh", "-c", script).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v: %s", script, err, printed)
	}
}

func (s *fakeSite) isRunningOn(host string) {
	s.t.Helper()

	if containers := s.Observe(host).Containers; len(containers) != 1 || containers[0].Started == "" {
		s.t.Errorf("%s has the containers %+v", host, containers)
	}
}

func TestFileThatBothSidesHaveChanged(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeInCheckout("conf/seed [1].db", "seed", 0o644)
		s.Track("conf")
		s.succeeds("up")

		s.writeAs("host2", "conf/seed [1].db", "rows", false)
		s.keepsContainers("a container's write", func() { s.succeeds("up") })

		s.writeInCheckout("conf/seed [1].db", "other seed", 0o644)
		output := s.fails("up --yes", "host2 has changed files that this checkout has changed too", "--overwrite-files")

		s.runAdvice(output, "take them out of Git: ")
		s.keepsContainers("a file that leaves Git", func() { s.succeeds("up") })
		s.hasFiles("host2", "map[conf/page:page conf/seed [1].db:rows token:first token]")
	})
}

func TestOverwrittenFileIsNeverPruned(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeAs("host2", "conf/page", "saved", false)

		for i := range 12 { // more than the versions that a host keeps of a replaced file
			s.writeInCheckout("conf/page", strings.Repeat("x", i+1), 0o644)
			s.succeeds("up --overwrite-files")
		}

		if paths := s.findOnHost(s.host("host2"), "saved"); len(paths) != 1 || !strings.Contains(paths[0], "/overwritten/") {
			s.t.Errorf("the host's version is in %v", paths)
		}
	})
}

func TestChangedOwnerOrModeIsNoEdit(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.must(os.Chmod(filepath.Join(s.host("host2").root, fakeDirectory, "conf/page"), 0o666))

		s.writeInCheckout("conf/page", "second page", 0o644)
		s.succeeds("up")
		s.hasFiles("host2", "map[conf/page:second page token:first token]")
	})
}

func TestSavedAtStopKeepsServiceInPlace(t *testing.T) {
	for name, change := range map[string]func(*fakeSite){
		"another host": func(s *fakeSite) { s.place(configured, "host1;host2;host3 web") },
		"another directory": func(s *fakeSite) {
			s.writeInCheckout("renamed/page", "page", 0o644)
			s.Track("renamed")
			s.edit("./conf:", "./renamed:")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withConfiguration(t, "host1;host2 web;host3", func(s *fakeSite) {
				s.writeAs("host2", "conf/dump", "rows", true)
				change(s)

				s.fails("up --yes", "a container has written to /srv/app/conf")
				s.isRunningOn("host2")
				s.fails("up --yes", "--leave-data")
			})
		})
	}
}

func TestMountWithDataMovesWithItsFiles(t *testing.T) {
	withConfiguration(t, "host1;host2 web;host3", func(s *fakeSite) {
		s.writeInCheckout("conf/settings", "defaults", 0o644)
		s.Track("conf")
		s.succeeds("up")

		s.writeAs("host2", "conf/rows", "written", false)
		s.writeAs("host2", "conf/settings", "saved", false)
		s.writeInCheckout("conf/page", "second page", 0o644)
		s.place(configured, "host1;host2;host3 web")

		s.fails("up --yes", "would leave its data on host2")
		s.succeeds("up --move-data web")
		s.keepsContainers("a second up", func() { s.succeeds("up") })
		s.hasFiles("host3", "map[conf/page:second page conf/rows:written conf/settings:saved token:first token]")
	})
}

func TestUnchangedCopiesAreNoDataOnceUnmounted(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.place("services: {web: {image: app, volumes: ['cache:/cache']}}\nvolumes: {cache: {}}", s.lines)
		s.succeeds("up")
	})
}

func TestNewReleaseDirectoryWithTheSameFile(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.cloneShopOn("host1")
		s.place(`services: {web: {image: app, volumes: ["./token:/token"]}}`, "host1 web")
		s.succeeds("up")

		s.writeInCheckout("second/token", "another token", 0o644)
		s.edit("./token:", "./second/token:")
		s.fails("up", `has its data in "/srv/app/token"`)

		s.writeInCheckout("second/token", "first token", 0o644)
		s.succeeds("up")
	})
}

func TestCheckoutWithoutGit(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeInCheckout(".git", "", 0)
		s.writeInCheckout("conf/local", "", 0)

		s.writeInCheckout("conf/page", "second page", 0o644)
		s.succeeds("up")
		s.hasFiles("host2", "map[conf/page:second page token:first token]")

		s.writeInCheckout("conf/new", "new", 0o644)
		s.fails("up --yes", "only Git can tell", "/home/alice/app/conf/new")
	})
}

func TestIgnoredFilesAreNamed(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.succeeds("up", "host2 does not get the files that Git ignores", "/home/alice/app/conf/local")

		s.Ignore("token")
		s.writeInCheckout("token", "second token", 0o644)
		s.succeeds("up", "./token is data on the hosts, so newer files of this checkout are left out")
		s.hasFiles("host2", "map[conf/page:page token:first token]")
	})
}

func TestOnlyTrackedFilesCountInHostsCheckout(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.cloneShopOn("host1")
		s.writeInCheckout("conf/old", "old", 0o644)
		s.Track("conf")
		s.place(`services: {web: {image: app, volumes: ["./conf:/conf"]}}`, "host1 web")
		s.succeeds("up")

		s.writeInCheckout("conf/cache", "written", 0o644)
		s.keepsContainers("an untracked file", func() { s.succeeds("up") })

		for name, content := range map[string]string{"conf/page": "edited", "conf/old": ""} {
			advanceClock(time.Minute)
			s.writeInCheckout(name, content, 0o644)
			s.succeeds("up --no-recreate") // it records the edit, as an interrupted command does
			s.succeeds("up")
			s.cycled("host1 stops web; host1 starts web")
		}
	})
}

const mountsWhole = `services: {web: {image: app, volumes: [".:/app:ro"]}}`

func TestWholeDirectoryLeavesOutIgnoredFiles(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(mountsWhole, "host1 web")
		s.writeInCheckout("vendor/library", "library", 0o644)
		for _, content := range []string{"first password", "second password"} { // the first is then among the old versions
			s.writeInCheckout("dump.sql", content, 0o644)
			s.succeeds("up")
		}

		s.Track("conf", "token")
		s.Ignore("vendor", "dump.sql")
		s.fails("up --yes", "dump.sql vendor", "./vendor:/app/vendor:ro", "--overwrite-files")

		s.edit(`".:/app:ro"`, `".:/app:ro", "./vendor:/app/vendor:ro"`)
		s.succeeds("up --overwrite-files", "change any password")
		s.succeeds("up", "dump.sql")

		s.hasFiles("host1", "map[conf/page:page token:first token vendor/library:library]")
		if paths := s.findOnHost(s.host("host1"), " password"); len(paths) > 0 {
			s.t.Errorf("the password is still in %v", paths)
		}
	})
}

func TestIgnoredMountPointIsCreated(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.place(strings.Replace(mountsWhole, `:ro"`, `:ro", "/app/node_modules"`, 1), "host1 web")
		s.writeInCheckout("node_modules/library", "library", 0o644)
		s.Track("conf", "token")
		s.Ignore("node_modules")

		s.succeeds("up")
		s.hasFiles("host1", "map[conf/page:page token:first token]")
		s.hasMode("host1", "node_modules", 0o755)
	})
}

func TestFilesOfAnotherTargetAreNeverCopied(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("conf/production.env", "live key", 0o644)
		s.place(`services: {web: {image: app, volumes: ["./conf:/conf:ro"]}}`, "host1 web")
		s.succeeds("up")

		s.othersFiles = []string{"/home/alice/app/conf/production.env"}
		s.fails("up --yes", "belong to another environment: conf/production.env")
		s.succeeds("up --overwrite-files")
		if paths := s.findOnHost(s.host("host1"), "live key"); len(paths) > 0 {
			s.t.Errorf("the key is still in %v", paths)
		}

		s.edit("./conf:", "./conf/production.env:")
		s.fails("up --overwrite-files", "belongs to another environment")
	})
}

func TestSubmoduleThatIsNotCheckedOutStays(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeInCheckout("conf/theme/style", "style", 0o644)
		s.runGit(`cd conf/theme && git init -q --template= && git add -A && git -c user.name=a -c user.email=a@example.org commit -qm first`)
		s.Track("conf/theme")
		s.succeeds("up")

		s.runGit("rm -r conf/theme/.git conf/theme/style")
		s.succeeds("up", "conf/theme\" is missing or empty here")
		s.hasFiles("host2", "map[conf/page:page conf/theme/style:style token:first token]")
	})
}

func TestUploadsAreNotDescribed(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeAs("host2", "conf/upload", "photo", false)
		s.writeAs("host2", "conf/2027/upload", "photo", false)

		query := mounted.Query{Directory: fakeDirectory, Copied: []string{"/srv/app/conf"}, Recorded: []string{"/srv/app/conf"}}
		report, err := s.newAgent(s.host("host2")).Scan(s.t.Context(), query)
		if tree := report.Trees["/srv/app/conf"]; err != nil || len(tree.Entries) != 2 || !tree.HasOthers {
			s.t.Errorf("the host describes %+v, %v", tree, err)
		}
	})
}

func TestDownTouchesNoBindMount(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeInCheckout("token", "second token", 0o644)
		s.succeeds("up")

		s.succeeds("down --volumes --yes")
		s.hasFiles("host2", "map[conf/page:page token:second token]")
		if len(s.findOnHost(s.host("host2"), "first token")) == 0 {
			s.t.Error("the replaced version is gone")
		}
	})
}

func TestNewFileNeedsNoGitAdd(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		s.writeInCheckout("conf/new", "new", 0o644)
		s.succeeds("up")
		s.hasFiles("host2", "map[conf/new:new conf/page:page token:first token]")

		if output := s.succeeds("ps"); strings.Contains(output, "note:") {
			s.t.Errorf("ps sees a difference:\n%s", output)
		}
	})
}

func TestWholeDirectoryRefusesStrayFiles(t *testing.T) {
	for _, file := range []string{mountsWhole, strings.Replace(mountsWhole, ":ro", "", 1)} {
		withShop(t, func(s *fakeSite) {
			s.place(file, "host1 web")
			s.Track("conf", "token")
			s.writeInCheckout(".env.bak", "password", 0o644)

			s.fails("up --yes", "neither tracks nor ignores: /home/alice/app/.env.bak")
		})
	}
}

func TestOnlyADryRunNamesEveryFile(t *testing.T) {
	withConfiguration(t, "host1;host2 web", func(s *fakeSite) {
		for i := range 25 {
			s.writeInCheckout(fmt.Sprint("conf/page", i), "page", 0o644)
		}

		all := strings.Count(s.succeeds("up --dry-run"), "conf/page")
		if first := strings.Count(s.succeeds("up", "host2: copy 15 more"), "conf/page"); all < 25 || first > 11 {
			s.t.Errorf("the dry run names %d files, and up %d", all, first)
		}
	})
}
