package systemd

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	applicationPage   = "docs/guides/application.md"
	deployingHostPage = "docs/guides/deploying-host.md"

	// queryNotes, followed by an SQL statement, queries the example's database on its host.
	queryNotes = "docker exec notes-db-1 psql -U notes -Atc "
	// databaseStartTime prints when PostgreSQL last started.
	databaseStartTime = queryNotes + "'SELECT pg_postmaster_start_time()'"
)

// TestApplication deploys examples/notes with the README's commands, on servers of which one has a sudo login. It then
// follows the example's guide, and loses the host that deploys. A client writes to PostgreSQL all the time. No acknowledged
// row may be lost, and writes may fail only while the database moves and just after the power cut.
func TestApplication(t *testing.T) {
	r := newExampleReader(t)
	first, second, third := r.hosts[0], r.hosts[1], r.hosts[2]

	stage(t, "deploy", r.deployExample)
	writer := startNoteWriter(t, second, third)

	stage(t, "release, roll back and back up", func(t *testing.T) {
		started := first.Run(t, databaseStartTime)
		writer.requireNoFailure(t, func() {
			r.followPage(t, applicationPage, "Release from CI", "Roll back", "Back up the database")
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
	stage(t, "lose the host that deploys", func(t *testing.T) {
		started := third.Run(t, databaseStartTime)
		r.followPage(t, deployingHostPage, "What to keep elsewhere")
		r.awaitMembers(t)

		first.cutPower(t)
		writer.awaitSuccess(t)
		writer.requireNoFailure(t, func() { r.followPage(t, deployingHostPage, "Continue from another host") })

		third.requireOutput(t, databaseStartTime, started)
		requireAllNotes(t, writer, third)
	})
}

// TestApplicationRestored loses the host that both deploys and has the database. It restores a backup as in "If the
// database's host is lost", from a second host as in "If the host will return". Then the lost host returns.
func TestApplicationRestored(t *testing.T) {
	const inProject = "cd /srv/notes; "

	r := newExampleReader(t)
	first, second := r.hosts[0], r.hosts[1]
	requireNotes := func(t *testing.T, h *host, want string) {
		t.Helper()
		h.requireOutput(t, "curl -fsS http://"+h.address+"/ | grep -o 'hello\\|later' | sort | xargs", want)
	}

	stage(t, "deploy", r.deployExample)
	first.Run(t, inProject+"dnet compose exec -T db pg_dump -U notes -Fc | ssh host2 'cat >/srv/notes.dump'")
	second.pullExampleImages(t, "postgres")
	r.awaitMembers(t)
	first.cutPower(t)

	stage(t, "restore", func(t *testing.T) {
		second.Run(t, inProject+`git init
			git remote add --fetch origin https://git.example.com/notes.git
			git checkout --force main
			printf '%s\n' 'host2 proxy web db' 'deploy@host3 proxy web' 'host1 proxy web' >compose.hosts`)
		second.Run(t, inProject+"dnet compose up --without host1 --leave-data db db")
		second.Run(t, inProject+"dnet compose exec -T db pg_restore -U notes -d notes </srv/notes.dump")
		second.Run(t, inProject+"dnet compose up --without host1")

		second.Run(t, "curl -fsS -d text=later http://"+second.address+"/")
		for _, h := range r.hosts[1:] {
			requireNotes(t, h, "hello later")
		}
	})
	stage(t, "the host returns", func(t *testing.T) {
		first.powerOn(t)
		r.awaitMembers(t)
		second.Run(t, inProject+"dnet compose up")

		first.requireOutput(t, "docker ps --all --quiet --filter name=notes-db", "")
		first.Run(t, "test -s /var/lib/docker/volumes/notes_data/_data/PG_VERSION")
		for _, h := range r.hosts {
			requireNotes(t, h, "hello later")
		}
	})
}

// newExampleReader starts three servers that can fetch the example. The first two have the images to build it.
func newExampleReader(t *testing.T) reader {
	r := newReader(t, newServers(t))
	r.serveExample(t)
	r.installClientSSH(t)
	r.hosts[0].pullExampleImages(t, "nginx python postgres")
	r.hosts[1].pullExampleImages(t, "python")

	return r
}

// deployExample takes the servers to the running example. The README and the guide must both show the right output.
func (r reader) deployExample(t *testing.T) {
	first, third := r.hosts[0], r.hosts[2]
	first.installAsInReadme(t)
	first.addHostsAsInReadme(t)
	r.followPage(t, applicationPage, "Check it out")

	up := lesson{applicationPage, []string{"Deploy it"}}.steps(t)[0]
	commands := readmeBlock(t, "printf")
	if !strings.HasSuffix(commands, up.Text) {
		t.Fatalf("the guide deploys with %q, and the README with %q", up.Text, commands)
	}
	up.Text = commands
	printed := r.typist.Type(t, first.name, up)

	excerpt := readmeBlock(t, "host1: build")
	shown := strings.ReplaceAll("\n"+excerpt, "\n", "\n...\n")
	if !pages.Matches(shown, printed) {
		t.Errorf("the README shows another output:\n%s", excerpt)
	}

	first.requireOutput(t, "git -C /srv/notes status --short", "")
	third.requireOutput(t, "cd /srv/notes; stat -c %U:%a secrets secrets/db_password nginx.conf", "root:700\nroot:644\nroot:644")
	r.followPage(t, applicationPage, "Try it")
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

// serveExample puts the example into a Git repository, which the hosts find at the guide's URL. The client works in a
// checkout of it.
func (r reader) serveExample(t *testing.T) {
	const server = testhost.Router + ":8000"

	copyFiles(t, "../../examples/notes", r.home)
	out, err := r.run("client", `git config --global user.name Reader
		git config --global user.email reader@example.com
		git config --global init.defaultBranch main
		git init --bare served/notes.git
		git -C served/notes.git config receive.updateServerInfo true
		cd notes
		git init
		git add .
		git commit -m 'Copy the example'
		git remote add origin ../served/notes.git
		git push --set-upstream origin main`)
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.directories["client"] = "notes"

	listener, err := net.Listen("tcp", server)
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })
	go http.Serve(listener, http.FileServer(http.Dir(filepath.Join(r.home, "served")))) //nolint:errcheck // it ends with its listener

	for _, h := range r.hosts {
		h.Run(t, "git config --global url.http://"+server+"/.insteadOf https://git.example.com/")
	}
}

// installClientSSH lets the client log in to the hosts, with the test's key and none of this machine's settings.
func (r reader) installClientSSH(t *testing.T) {
	copyFiles(t, r.hosts[0].file("/etc/ssh"), r.home)
	directory := filepath.Join(r.home, "ssh")

	path := filepath.Join(directory, "ssh_config")
	ofHosts, err := os.ReadFile(path)
	check(t, err)
	config := strings.ReplaceAll(string(ofHosts), "/etc/ssh", directory)
	config += "UserKnownHostsFile " + directory + "/ssh_known_hosts\n"
	check(t, os.WriteFile(path, []byte(config), 0o600))

	check(t, os.Mkdir(filepath.Join(r.home, "bin"), 0o700))
	wrapper := "#!/bin/sh\nexec /usr/bin/ssh -F \"$HOME/ssh/ssh_config\" \"$@\"\n"
	check(t, os.WriteFile(filepath.Join(r.home, "bin/ssh"), []byte(wrapper), 0o700))
}
