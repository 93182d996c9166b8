package systemd

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	applicationPage = "docs/guides/application.md"
	// forge serves the reader's Git repository and the client's tarball.
	forge = "http://" + testhost.Router + ":8000/"

	// queryNotes, followed by an SQL statement, queries the example's database on its host.
	queryNotes = "docker exec notes-db-1 psql -U notes -Atc "
	// databaseStartTime prints when PostgreSQL last started.
	databaseStartTime = queryNotes + "'SELECT pg_postmaster_start_time()'"
)

// TestApplication types the README on a laptop without root, and so deploys examples/notes to servers that have only
// Docker and sshd, one of them with a sudo login. It then follows the example's guide: it releases from a CI runner,
// loses the host that builds, and rolls back from a second machine. A client writes to PostgreSQL all the time. No
// acknowledged row may be lost, and writes may fail only while the database moves and just after the power cut.
func TestApplication(t *testing.T) {
	r := newExampleReader(t)
	first, second, third := r.hosts[0], r.hosts[1], r.hosts[2]
	colleague := r.newLaptop(t, 6)
	r.laptops["client2"] = colleague

	stage(t, "deploy", r.deployExample)
	install, _ := readmeSetup(t)
	colleague.run(t, install)
	writer := startNoteWriter(t, second, third)

	stage(t, "release, roll back and back up", func(t *testing.T) {
		started := first.Run(t, databaseStartTime)
		writer.requireNoFailure(t, func() {
			r.followPage(t, applicationPage, "Release from CI")
			r.runWorkflow(t, colleague.host)
			r.followPage(t, applicationPage, "Roll back", "Back up the database")
		})

		first.requireOutput(t, databaseStartTime, started)
		first.requireOutput(t, queryNotes+"'SELECT max(name) FROM migrations'", "002_author.sql")
		requireAllNotes(t, writer, first)
	})
	stage(t, "move the database", func(t *testing.T) {
		r.followPage(t, applicationPage, "Move the database")
		writer.awaitSuccess(t)

		first.requireOutput(t, "docker ps --all --quiet --filter name=notes-db", "")
		first.Run(t, "test -s /var/lib/docker/volumes/notes_data/_data/PG_VERSION")
		requireAllNotes(t, writer, third)
	})
	stage(t, "lose the host that builds", func(t *testing.T) {
		started := third.Run(t, databaseStartTime)
		r.awaitMembers(t)

		first.cutPower(t)
		writer.awaitSuccess(t)
		writer.requireNoFailure(t, func() { r.followPage(t, applicationPage, "Lose a host") })

		third.requireOutput(t, databaseStartTime, started)
		requireAllNotes(t, writer, third)
	})
}

// TestApplicationRestored loses the host that both builds and has the database. It restores a backup as in "If the
// database's host is lost". Then the lost host returns.
func TestApplicationRestored(t *testing.T) {
	const inProject = "cd notes; "

	r := newExampleReader(t)
	own, first, second := r.laptops["client"], r.hosts[0], r.hosts[1]
	requireNotes := func(t *testing.T, h *host, want string) {
		t.Helper()
		h.requireOutput(t, "curl -fsS http://"+h.address+"/ | grep -o 'hello\\|later' | sort | xargs", want)
	}

	stage(t, "deploy", r.deployExample)
	own.run(t, inProject+"dnet compose exec -T db pg_dump -U notes -Fc >~/notes.dump")
	second.pullExampleImages(t, "postgres")
	r.awaitMembers(t)
	first.cutPower(t)

	stage(t, "restore", func(t *testing.T) {
		own.run(t, inProject+`printf '%s\n' 'project: directory /srv/notes' 'host2 proxy web db' 'deploy@host3 proxy web' 'host1 proxy web' >compose.hosts`)
		own.run(t, inProject+"dnet compose up --without host1 --leave-data db db")
		own.run(t, inProject+"dnet compose exec -T db pg_restore -U notes -d notes <~/notes.dump")
		own.run(t, inProject+"dnet compose up --without host1")

		second.Run(t, "curl -fsS -d text=later http://"+second.address+"/")
		for _, h := range r.hosts[1:] {
			requireNotes(t, h, "hello later")
		}
	})
	stage(t, "the host returns", func(t *testing.T) {
		first.powerOn(t)
		r.awaitMembers(t)
		own.run(t, inProject+"dnet compose up")

		first.requireOutput(t, "docker ps --all --quiet --filter name=notes-db", "")
		first.Run(t, "test -s /var/lib/docker/volumes/notes_data/_data/PG_VERSION")
		for _, h := range r.hosts {
			requireNotes(t, h, "hello later")
		}
	})
}

// newExampleReader starts three servers, and a laptop with a checkout of the example. The first two servers have the
// images to build it.
func newExampleReader(t *testing.T) reader {
	r := newReader(t, newServers(t))
	r.laptops["client"] = r.newLaptop(t, 5)
	r.stripServers(t)
	r.checkOutExample(t)
	r.hosts[0].pullExampleImages(t, "nginx python postgres")
	r.hosts[1].pullExampleImages(t, "python")

	return r
}

// deployExample takes the servers to the running example. The README and the guide must both show the right output.
func (r reader) deployExample(t *testing.T) {
	own := r.laptops["client"]
	install, _ := readmeSetup(t)
	own.run(t, install)
	own.addHostsAsInReadme(t)
	r.followPage(t, applicationPage, "Prepare the checkout")

	up := lesson{applicationPage, []string{"Deploy it"}}.steps(t)[0]
	commands := readmeBlock(t, "printf")
	if !strings.HasSuffix(commands, up.Text) {
		t.Fatalf("the guide deploys with %q, and the README with %q", up.Text, commands)
	}
	up.Text = commands
	printed := r.typist.Type(t, "client", up)

	excerpt := readmeBlock(t, "host1: build")
	shown := strings.ReplaceAll("\n"+excerpt, "\n", "\n...\n")
	if !pages.Matches(shown, printed) {
		t.Errorf("the README shows another output:\n%s", excerpt)
	}

	if changes := own.run(t, "git -C notes status --short --ignored"); changes != "!! secrets/" {
		t.Errorf("the checkout has changed:\n%s", changes)
	}
	r.hosts[2].requireOutput(t, "cd /srv/notes; stat -c %U:%a . secrets secrets/db_password nginx.conf", "root:700\nroot:700\nroot:644\nroot:644")
	r.followPage(t, applicationPage, "Try it")
}

// runWorkflow runs the steps of the guide's workflow as a new user of a machine, and compares what the last one prints.
func (r reader) runWorkflow(t *testing.T, machine *host) {
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct {
				Run string
				Env map[string]string
			}
		}
	}
	check(t, yaml.Unmarshal([]byte(findBlock(t, applicationPage, "name: deploy")), &workflow))

	own := r.laptops["client"]
	settings := map[string]string{
		"${{ vars.CLIENT_URL }}":     forge + "client.tar",
		"${{ vars.KNOWN_HOSTS }}":    own.run(t, "cat .ssh/known_hosts"),
		"${{ secrets.SSH_KEY }}":     own.run(t, "cat .ssh/id_ed25519"),
		"${{ secrets.DB_PASSWORD }}": own.run(t, "cat notes/secrets/db_password"),
	}

	runner := machine.addUser(t, "runner")
	runner.run(t, "git clone "+forge+"notes.git work") // stands in for actions/checkout

	var printed string
	for _, step := range workflow.Jobs["deploy"].Steps {
		script := "cd work\n"
		for name, value := range step.Env {
			script += fmt.Sprintf("export %s=%s\n", name, shellcmd.Word(cmp.Or(settings[value], value)))
		}
		printed = runner.run(t, script+step.Run)
	}

	t.Log(printed)
	if shown := findBlock(t, applicationPage, "host1: build"); !pages.Matches("...\n"+shown, printed) {
		t.Errorf("the guide shows another output of the job:\n%s", shown)
	}
}

// requireAllNotes checks that the database on a host has every note that the application has acknowledged.
func requireAllNotes(t *testing.T, writer *noteWriter, database *host) {
	t.Helper()

	acknowledged, failures := writer.results()
	t.Logf("so far, %d writes were acknowledged, and %d have failed", len(acknowledged), len(failures))

	stored := strings.Fields(database.Run(t, queryNotes+"'SELECT text FROM notes'"))
	lost := slices.DeleteFunc(acknowledged, func(note string) bool { return slices.Contains(stored, note) })
	if len(lost) > 0 {
		t.Errorf("the database on %s lacks %s", database.name, lost)
	}
}

func (h *host) requireOutput(t *testing.T, script, want string) {
	t.Helper()
	if got := h.Run(t, script); got != want {
		t.Errorf("%s: %s prints %q, want %q", h.name, script, got, want)
	}
}

func (h *host) pullExampleImages(t *testing.T, names string) {
	t.Helper()
	copyFiles(t, "testdata/application-images.sh", h.file("/srv"))
	h.Run(t, "sh /srv/application-images.sh "+names)
}

// checkOutExample puts the example into a Git repository on the reader's laptop. The forge serves its origin.
func (r reader) checkOutExample(t *testing.T) {
	own := r.laptops["client"]
	copyFiles(t, "../../examples/notes", own.host.file("/srv"))
	copyFiles(t, findBesideDeb(t, clientTarball), own.host.file("/srv/client.tar"))
	own.run(t, `git config --global user.name Reader
		git config --global user.email reader@example.com
		git config --global init.defaultBranch main
		git init --bare served/notes.git
		git -C served/notes.git config receive.updateServerInfo true
		cp /srv/client.tar served
		cp -R /srv/notes .
		cd notes
		git init
		git add .
		git commit -m 'Copy the example'
		git remote add origin ../served/notes.git
		git push --set-upstream origin main`)
	r.directories["client"] = "notes"

	listener, err := net.Listen("tcp", testhost.Router+":8000")
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })

	served := os.DirFS(own.host.file(filepath.Join(own.home(), "served")))
	go http.Serve(listener, http.FileServerFS(served)) //nolint:errcheck // it ends with its listener
}
