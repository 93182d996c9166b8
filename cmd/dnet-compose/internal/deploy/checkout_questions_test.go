package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// usePassword gives shop's database another password, as another .env would.
func (s *fakeSite) usePassword(password string) {
	s.place(strings.Replace(shop, "hunter2", password, 1), s.lines)
}

func TestStaleVariables(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		const question = `would ask: Service "db" runs with values of PASSWORD that this checkout has never had`

		s.succeeds("up")
		s.usePassword("second")
		s.succeeds("up") // she has had the deployed value

		s.cloneShop("bob", "first token")
		s.usePassword("hunter2")
		s.keepsContainers("a stale .env", func() {
			s.fails("up", "--yes")
			if output := s.succeeds("up --dry-run", question); strings.Contains(output, "second") {
				s.t.Errorf("the question shows the password:\n%s", output)
			}
			s.succeeds("up web")
		})

		s.usePassword("second")
		s.succeeds("up")
		s.usePassword("third")
		s.succeeds("up") // now he has had it too

		s.useLaptop("alice")
		s.usePassword("second")
		s.fails("up")
		s.succeeds("rollback db")
		s.usePassword("fourth")
		s.succeeds("up") // the rollback has restored a value of hers
	})
}

func TestStaleTag(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.publish("app:2", "2")
		s.place("services: {web: {image: 'app:2'}}", replicas)
		s.succeeds("up")

		s.cloneShop("bob", "first token")
		s.place("services: {web: {image: 'app:latest'}}", replicas)
		if output := s.succeeds("up --dry-run"); strings.Contains(output, "would ask") {
			s.t.Errorf("an edit of the Compose file counts as a variable:\n%s", output)
		}

		s.laptop.variables = map[string]string{"APP_TAG": "latest"}
		s.succeeds("up --dry-run", "runs with values of APP_TAG")
	})
}

func TestStaleCommit(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.commit = "first"
		s.succeeds("up")
		s.commit = "second"
		s.ancestry = map[string]mounted.Ancestry{"first": mounted.CommitIncluded, "second": mounted.CommitMissing}
		s.usePassword("second")
		s.succeeds("up")

		s.commit = "first"
		s.fails("up")
		s.succeeds("up --dry-run", "does not contain the deployed commit second")
		s.succeeds("rollback db")
		s.succeeds("up") // the first commit runs again

		s.ancestry["first"] = mounted.CommitBeyondHistory
		s.succeeds("up") // a CI job has deployed that commit itself
		s.cloneShop("bob", "first token")
		s.succeeds("up --dry-run", "shallow clone may not contain the deployed commit first")
	})
}

func TestOtherDirectoryIsRefusedAfterDown(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.must(os.MkdirAll(filepath.Join(s.host("host3").root, fakeDirectory, "data"), 0o755)) // as Docker does
		s.succeeds("down")

		s.lines += "\nproject: directory /srv/typo"
		s.fails("up --yes", `service "db" has its data in "/srv/app/data" on host3, and would get "/srv/typo/data"`)
		s.did("")

		s.succeeds("up --yes --leave-data db")
		s.succeeds("down --yes")
		s.succeeds("up --yes")
	})
}

func TestRollbackFromAnotherLaptop(t *testing.T) {
	withShop(t, func(s *fakeSite) {
		s.succeeds("up")
		s.writeInCheckout("conf/page", "second page", 0o644)
		s.place(strings.Replace(shop, "secrets: [token]", "secrets: [token], environment: {VERSION: two}", 1), s.lines)
		s.succeeds("up")

		s.useLaptop("bob") // his checkout lacks the mounted files
		s.succeeds("rollback")

		for _, name := range []string{"host1", "host2"} {
			c := s.host(name).containers[0]
			page, err := os.ReadFile(filepath.Join(s.host(name).root, c.Mounts[len(c.Mounts)-1].Source, "page"))
			if c.version != "" || string(page) != "page" {
				s.t.Errorf("%s runs the version %q with the page %q, %v", name, c.version, page, err)
			}
		}
	})
}
