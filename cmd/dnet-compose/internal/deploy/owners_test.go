package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// lonely is a project that needs no network, so that the fake hosts can run it under several names.
const lonely = `services: {db: {image: app, network_mode: none, volumes: ["./conf:/conf:ro"]}}`

// withOwner runs a test on a site whose third host runs the project lonely.
func withOwner(t *testing.T, test func(*fakeSite)) {
	withShop(t, func(s *fakeSite) {
		s.place(lonely, "host1;host3 db")
		s.succeeds("up")
		test(s)
	})
}

// rename gives the project of the following commands another name.
func (s *fakeSite) rename(name string) {
	renamed := *s.project
	renamed.Name = name
	s.project = &renamed
}

func (s *fakeSite) ownersFile() string {
	return filepath.Join(s.host("host3").root, fakeDirectory, mounted.OwnersFile)
}

func TestDirectoryBelongsToOneProject(t *testing.T) {
	const refusal = `on host3, the directory "/srv/app" belongs to project app`

	for name, isOld := range map[string]bool{"by its file": false, "by the record of an earlier release": true} {
		t.Run(name, func(t *testing.T) {
			withOwner(t, func(s *fakeSite) {
				if isOld {
					s.must(os.Remove(s.ownersFile()))
				}

				s.rename("staging")
				s.writeInCheckout("conf/page", "unreleased", 0o644)
				for _, line := range []string{"up --yes --overwrite-files", "run db", "restart"} {
					s.fails(line, refusal, "project: directory /srv/staging")
					s.did("")
				}

				s.rename("app")
				s.succeeds("down")
				if !isOld {
					s.forgetRecord()
				}
				s.rename("staging")
				s.fails("up --yes", refusal)

				s.must(os.RemoveAll(filepath.Dir(s.ownersFile())))
				s.succeeds("up")
				s.rename("app")
				s.fails("up --yes", "belongs to project staging")
			})
		})
	}
}

func TestRenamedProjectTakesTheDirectoryOver(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		s.place(strings.Replace(lonely, "services: {", "services: {web: {image: app, network_mode: none}, ", 1), "host2 web;host3 db")
		s.succeeds("up") // the second host needs no directory

		s.rename("store")
		s.fails("up", "1. dnet compose --project-name=app down", "2. ssh -T -o RemoteCommand=none host3 'echo store | tee /srv/app/.dnet-compose-project'")

		s.rename("app")
		s.succeeds("down")
		s.must(os.WriteFile(s.ownersFile(), []byte("store\n"), 0o644))

		s.rename("store")
		if output := s.succeeds("up"); strings.Contains(output, "share") {
			s.t.Errorf("the former name still counts:\n%s", output)
		}
	})
}

func TestDirectoryInsideAnotherProjects(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		s.rename("preview")
		s.lines += "\nproject: directory /srv/app/${COMPOSE_PROJECT_NAME}"
		s.fails("up --yes", `the directory "/srv/app" belongs to project app`)
	})
}

func TestOtherHostsHaveOtherOwners(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		s.rename("staging")
		s.lines = "host1 db\nhost3"
		s.succeeds("up")
	})
}

func TestProjectsThatShareADirectoryGetAWarning(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		// An earlier release has let both have the directory.
		s.must(os.WriteFile(s.ownersFile(), []byte("app staging"), 0o644))
		s.rename("staging")
		s.succeeds("up")
		s.must(os.Remove(s.ownersFile()))

		s.succeeds("up", `warning: host3: the projects staging and app share the directory "/srv/app"`)
		s.rename("app")
		s.succeeds("down")
		s.succeeds("up", "the projects app and staging share")
	})
}

func TestCopyOfADirectoryLeavesItsOwnerRunning(t *testing.T) {
	withOwner(t, func(s *fakeSite) {
		root := s.host("host3").root
		s.must(os.CopyFS(root+"/srv/staging", os.DirFS(root+fakeDirectory)))

		s.useTarget("staging", lonely)
		if output := s.fails("up", "1. ssh -T -o RemoteCommand=none host3 'echo staging | tee /srv/staging/"); strings.Contains(output, "down") {
			s.t.Errorf("the advice stops the original:\n%s", output)
		}

		s.must(os.WriteFile(filepath.Join(root, "/srv/staging", mounted.OwnersFile), []byte("staging\n"), 0o644))
		s.succeeds("up")
	})
}
