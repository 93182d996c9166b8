package deploy

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

const (
	mountsDist = `services: {web: {image: app, volumes: ["./dist:/www"]}}`
	copyDist   = "up --copy-mount=dist"
	leftOut    = "./dist is data on the hosts, so newer files of this checkout are left out"
)

// withDist runs a test on a project that is not deployed yet, and whose writable mount Git ignores.
func withDist(t *testing.T, lines string, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.writeInCheckout("dist/index", "one", 0o644)
		s.Track("token")
		s.Ignore("dist")
		s.place(mountsDist, lines)
		test(s)
	})
}

// withCopiedDist is withDist after the user has had the mount copied.
func withCopiedDist(t *testing.T, lines string, test func(*fakeSite)) {
	withDist(t, lines, func(s *fakeSite) {
		s.succeeds(copyDist)
		test(s)
	})
}

func TestUntrackedMountIsCopiedOnlyOnRequest(t *testing.T) {
	for name, prepare := range map[string]string{
		"ignored":         "true",
		"not yet ignored": "rm .git/info/exclude",
		"beside .gitkeep": "rm .git/info/exclude; touch dist/.gitkeep; git add dist/.gitkeep",
		"outside Git":     "rm -r .git",
	} {
		t.Run(name, func(t *testing.T) {
			withDist(t, "host1 web;host2 web", func(s *fakeSite) {
				s.runGit(prepare)

				output := s.fails("up --yes", "host1, host2 lacks ./dist")
				if _, first, _ := strings.Cut(output, "run: "); !strings.HasPrefix(first, "dnet compose up --copy-mount ./dist\n") {
					s.t.Errorf("the first command does not copy:\n%s", output)
				}
				s.fails("run web", "add --copy-mount ./dist")
				s.fails("up --copy-mount=dist --copy-mount=dust", "--copy-mount /home/alice/app/dust: want")
				s.hasFiles("host2", "map[]")

				s.succeeds(copyDist)
				s.writeInCheckout("dist/index", "", 0)
				s.writeInCheckout("dist/next", "two", 0o644)
				s.succeeds("up")
				if files := s.Observe("host2").Files; files["dist/next"] != "two" || files["dist/index"] != "" {
					s.t.Errorf("after a second build, the host has %v", files)
				}
			})
		})
	}
}

func TestQuestionAboutEachMountIsAskedOnce(t *testing.T) {
	withDist(t, "host2 web", func(s *fakeSite) {
		s.writeInCheckout("pgdata/rows", "development", 0o644)
		s.edit(`"./dist:/www"`, `"./dist:/www", "./pgdata:/data"`)
		s.isTerminal, s.agreesTo = true, "./dist"

		s.succeeds("up --yes", "asks: ./dist", "asks: ./pgdata")
		if output := s.succeeds("up", "./pgdata is data"); strings.Contains(output, "asks:") {
			s.t.Errorf("the second up asks again:\n%s", output)
		}
		s.hasFiles("host2", "map[dist/index:one]")
		s.hasMode("host2", "pgdata", 0o755)
	})
}

func TestSingleFileCannotStartEmpty(t *testing.T) {
	withDist(t, "host2 web", func(s *fakeSite) {
		s.edit("./dist:", "./dist/index:")
		s.isTerminal = true
		if output := s.fails("up", "asks: ./dist/index"); strings.Contains(output, "empty") {
			s.t.Errorf("a directory is offered in the place of a file:\n%s", output)
		}

		s.agreesTo = "./dist/index"
		s.succeeds("up")
		s.writeInCheckout("dist/index", "two", 0o644)
		s.succeeds("up")
		s.hasFiles("host2", "map[dist/index:two]")
	})
}

func TestWriteMakesTheWholeMountDataForGood(t *testing.T) {
	withCopiedDist(t, "host1 web;host2 web", func(s *fakeSite) {
		s.writeInCheckout("dist/index", "two", 0o644)
		s.succeeds("up")

		s.writeAs("host2", "dist/rows", "written", false)
		s.writeInCheckout("dist/index", "three", 0o644)
		s.succeeds("up", leftOut)

		// Neither the end of the write, nor a flag, nor Git, nor a rollback brings the checkout's files back.
		s.writeAs("host2", "dist/rows", "", false)
		s.succeeds(copyDist+" --overwrite-files", leftOut)
		s.Track("dist/index")
		s.succeeds("up", leftOut)
		s.succeeds("ps", leftOut)
		_, _ = s.run("rollback", "web") // it may find nothing to undo

		s.hasFiles("host1", "map[dist/index:two]")
		s.hasFiles("host2", "map[dist/index:two]")
	})
}

func TestWriteAtTheStopKeepsNewFilesOut(t *testing.T) {
	withCopiedDist(t, "host2 web", func(s *fakeSite) {
		s.writeAs("host2", "dist/rows", "saved", true)
		s.writeInCheckout("dist/index", "two", 0o644)

		s.fails("up", "a container has written to /srv/app/dist")
		s.isRunningOn("host2")
		s.hasFiles("host2", "map[dist/index:one dist/rows:saved]")

		s.writeAs("host2", "dist/rows", "", false)
		s.succeeds("up", leftOut)
		s.hasFiles("host2", "map[dist/index:one]")
	})
}

func TestEmptiedMountIsWritten(t *testing.T) {
	withCopiedDist(t, "host2 web", func(s *fakeSite) {
		s.writeAs("host2", "dist/index", "", false)

		s.succeeds("up", leftOut)
		s.hasFiles("host2", "map[]")
	})
}

func TestMountPointOfAFileIsNoWrite(t *testing.T) {
	withDist(t, "host2 web", func(s *fakeSite) {
		s.edit(`"./dist:/www"`, `"./dist:/www", "./token:/www/token:ro"`)
		s.succeeds(copyDist)
		s.must(os.WriteFile(filepath.Join(s.host("host2").root, fakeDirectory, "dist/token"), nil, 0o755)) // as Docker does

		s.writeInCheckout("dist/index", "two", 0o644)
		s.succeeds("up")
		s.hasFiles("host2", "map[dist/index:two dist/token: token:first token]")
	})
}

func TestCheckoutWithoutTheMountDeletesNothing(t *testing.T) {
	for _, script := range []string{"rm -r dist", "rm dist/index", "rm dist/index; touch dist/.gitkeep"} {
		withCopiedDist(t, "host2 web", func(s *fakeSite) {
			s.runGit(script)
			s.keepsContainers(script, func() { s.succeeds("up", "stays on host2") })
			s.hasFiles("host2", "map[dist/index:one]")

			s.writeInCheckout("dist/index", "two", 0o644)
			s.succeeds("up")
			if index := s.Observe("host2").Files["dist/index"]; index != "two" {
				s.t.Errorf("after %q and a new build, the host has %q", script, index)
			}
		})
	}
}

func TestCopiedMountIsRolledBackAndMoves(t *testing.T) {
	withCopiedDist(t, "host1;host2 web;host3", func(s *fakeSite) {
		s.writeInCheckout("dist/index", "two", 0o644)
		s.succeeds("up")
		s.via("host1", func() { s.succeeds("rollback") })
		s.hasFiles("host2", "map[dist/index:one]")

		s.place(mountsDist, "host1;host2;host3 web")
		s.succeeds("up")
		s.hasFiles("host3", "map[dist/index:two]")
	})
}

func TestExistingPathIsAdoptedOnlyIfEqual(t *testing.T) {
	for onHost, want := range map[string]string{"one": "two", "production": "production"} {
		withDist(t, "host2 web", func(s *fakeSite) {
			s.Write("host2", "dist/index", onHost)
			if output := s.succeeds("up"); strings.Contains(output, leftOut) == (onHost == "one") {
				s.t.Errorf("with %q on the host:\n%s", onHost, output)
			}

			s.writeInCheckout("dist/index", "two", 0o644)
			s.succeeds("up")
			s.hasFiles("host2", fmt.Sprintf("map[dist/index:%s]", want))
		})
	}
}

func TestDownloadedDataIsNotAdopted(t *testing.T) {
	withDist(t, "host2 web", func(s *fakeSite) {
		s.writeInCheckout("dist/index", "", 0)
		s.succeeds("up")
		s.writeAs("host2", "dist/upload", "photo", false)

		for _, content := range []string{"photo", "an experiment"} {
			s.writeInCheckout("dist/upload", content, 0o644)
			s.succeeds("up", leftOut)
		}
		s.hasFiles("host2", "map[dist/upload:photo]")
	})
}

func TestBuildAfterAnEmptyStartIsOffered(t *testing.T) {
	withDist(t, "host2 web", func(s *fakeSite) {
		s.writeInCheckout("dist/index", "", 0)
		s.succeeds("up")

		s.writeInCheckout("dist/index", "one", 0o644)
		s.succeeds("up", leftOut+"; to copy them, add --copy-mount ./dist")
		s.hasFiles("host2", "map[]")

		s.succeeds(copyDist)
		s.hasFiles("host2", "map[dist/index:one]")
	})
}

func TestNewHostNeverGetsTheCheckoutInThePlaceOfData(t *testing.T) {
	for name, change := range map[string]func(*fakeSite) (host string){
		"reinstalled": func(s *fakeSite) string {
			s.Reinstall("host2")
			return "host2"
		},
		"another host": func(s *fakeSite) string {
			s.place(mountsDist, "host1;host2;host3 web")
			return "host3"
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCopiedDist(t, "host1;host2 web;host3", func(s *fakeSite) {
				s.writeAs("host2", "dist/index", "production", false) // no command sees this before the change
				host := change(s)
				s.isTerminal, s.agreesTo = true, "./dist"

				if output := s.fails(copyDist, "would leave its data on host2"); strings.Contains(output, "asks:") {
					s.t.Errorf("the question comes before the checks of data:\n%s", output)
				}
				s.succeeds(copyDist + " --leave-data web")
				s.hasFiles(host, "map[]")
			})
		})
	}
}

// ReadMount implements story.IgnoredSite.
func (s *fakeSite) ReadMount(host, name string) map[string]string {
	files := story.ReadFiles(filepath.Join(s.host(host).root, fakeDirectory))
	maps.DeleteFunc(files, func(path, _ string) bool { return !strings.HasPrefix(path, name+"/") })

	return files
}

// TestGeneratedIgnoredMounts runs stories about a build and a development database in writable mounts that Git ignores.
func TestGeneratedIgnoredMounts(t *testing.T) {
	const edits = 8
	tally := story.Tally{}

	kerneltest.PlayStories(t, listSeeds(3, 20), func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) {
			s.useLaptop("alice")
			story.RunIgnored(s.t, checkoutSite{s}, seed, edits, tally)
		})
	})
	t.Log(tally)
}
