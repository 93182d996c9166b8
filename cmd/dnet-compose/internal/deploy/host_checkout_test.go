package deploy

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/test/deploy/story"
)

// withShopOnHost runs a test on a shop that the first host has deployed from its own directory, at the commit "second".
func withShopOnHost(t *testing.T, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.cloneShopOn("host1")
		s.commit = "second"
		s.succeeds("up")
		test(s)
	})
}

func (s *fakeSite) cloneShopOn(host string) {
	s.useCheckoutOn(host)
	s.writeInCheckout("conf/page", "page", 0o644)
	s.writeInCheckout("token", "first token", 0o644)
}

func TestHostDeploysItsOwnChangesWithoutAQuestion(t *testing.T) {
	withShopOnHost(t, func(s *fakeSite) {
		s.usePassword("edited on the server")
		s.succeeds("up")

		s.laptop.files = []string{"compose.yaml", "compose.override.yaml"}
		s.succeeds("restart web")
		s.succeeds("up")

		s.commit = "first" // the link "current" leads to the previous release again, which has no override
		s.ancestry = map[string]mounted.Ancestry{"second": mounted.CommitMissing}
		s.laptop.files = []string{"compose.yaml"}
		s.succeeds("up")

		if _, err := os.Stat(s.ownersFile()); err == nil {
			s.t.Error("the directory has got an owner")
		}
	})
}

func TestStaleCheckoutOnAnotherHost(t *testing.T) {
	withShopOnHost(t, func(s *fakeSite) {
		s.laptop.files = []string{"compose.yaml", "compose.override.yaml"}
		s.succeeds("up")

		s.cloneShopOn("host2")
		s.commit = "first"
		s.ancestry = map[string]mounted.Ancestry{"second": mounted.CommitMissing}
		s.usePassword("stale")

		s.keepsContainers("a stale checkout", func() { s.fails("up", "add --yes") })
		s.succeeds("up --dry-run", "does not contain the deployed commit second", "values of PASSWORD", "had --file compose.yaml --file compose.override.yaml")
	})
}

func TestForgottenFileFlagOnHost(t *testing.T) {
	withShopOnHost(t, func(s *fakeSite) {
		s.laptop.files = []string{"compose.yaml", "prod.yaml"}
		s.laptop.namesFiles = true
		s.succeeds("up --yes")

		s.laptop.files = []string{"compose.yaml"}
		s.laptop.namesFiles = false
		s.keepsContainers("a forgotten flag", func() {
			s.fails("up", "project: file prod.yaml", "add --yes")
			s.fails("restart", "project: file prod.yaml")
		})
	})
}

func TestDownOnHostAsksBeforeItDeletesVolumes(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.useCheckoutOn("host1")
		s.place("services: {db: {image: app, volumes: ['rows:/data']}}\nvolumes: {rows: {}}", "host1;host3 db")
		s.succeeds("up")

		s.isTerminal = true
		s.keepsContainers("a declined question", func() { s.fails("down --volumes", "nothing has changed") })
	})
}

func TestNamesShareADirectoryButNotItsData(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		withData := strings.Replace(lonely, `"./conf:/conf:ro"`, `"./data:/data"`, 1)

		s.cloneShopOn("host1")
		s.place(withData, "host1;host3 db")
		s.succeeds("up")

		s.rename("second")
		s.fails("up --yes", `on host3, service "db" would write to "/srv/app/data", which service "db" of project app uses`)
		s.fails("run db", "would write to")

		s.place(lonely, s.lines)
		s.rename("second")
		if output := s.succeeds("up"); strings.Contains(output, "warning") {
			s.t.Errorf("a second name gets a warning:\n%s", output)
		}
	})
}

func TestHostRespectsTheOwnerOfItsDirectory(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		s.cloneShopOn("host1")
		s.rename("staging")
		s.fails("up --yes", `on host3, the directory "/srv/app" belongs to project app`)
	})
}

// TestCheckoutIsNeverACopy deploys from a host whose directory a laptop has filled, so that all its files look like dnet's copies.
func TestCheckoutIsNeverACopy(t *testing.T) {
	for name, line := range map[string]string{"by its name": "host1 web", "over SSH": "own=ssh://host1 web"} {
		t.Run(name, func(t *testing.T) {
			withShop(t, func(s *fakeSite) {
				s.place(shop, line+";host2 web;host3 db")
				s.succeeds("up")

				s.useCheckoutOn("host1")
				s.laptop.lacksDirectoryLine = false
				s.writeInCheckout("conf/page", "edited", 0o666)
				s.writeInCheckout("conf/.DS_Store", "left out of copies", 0o644)

				directory := filepath.Join(s.host("host1").root, fakeDirectory)
				before := story.ReadFiles(directory)

				output := s.succeeds("up --overwrite-files", "host2: copy")
				if after := story.ReadFiles(directory); !maps.Equal(before, after) || strings.Contains(output, "keeps files") {
					s.t.Errorf("the checkout had %v, and has %v after:\n%s", before, after, output)
				}
				if _, err := os.Stat(filepath.Join(directory, "compose.override.yaml")); err != nil {
					s.t.Errorf("the host has got no override: %v", err)
				}
			})
		})
	}
}
