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

// The pages that take examples/notes from one server to three.
const (
	applicationPage = "docs/guides/application.md"
	updatePage      = "docs/guides/update.md"
	failurePage     = "docs/guides/up-fails.md"
	stagingPage     = "docs/guides/staging.md"
	ciPage          = "docs/guides/ci.md"
	statefulPage    = "docs/guides/stateful.md"
	hostsPage       = "docs/guides/hosts.md"
	removalPage     = "docs/guides/remove.md"
)

const (
	// exampleDirectory is where the example is in the reader's clone.
	exampleDirectory = "libnetwork/examples/notes"
	// forge serves the reader's Git repository and the client's tarball.
	forge = "http://" + testhost.Router + ":8000/"

	// queryNotes, followed by an SQL statement, queries the example's database on its host.
	queryNotes = "docker exec notes-db-1 psql -U notes -Atc "
	// databaseStartTime prints when PostgreSQL last started.
	databaseStartTime = queryNotes + "'SELECT pg_postmaster_start_time()'"
)

// TestPathPages needs no hosts. It checks that the pages' commands can be run, and that what they quote is up to date.
func TestPathPages(t *testing.T) {
	for _, page := range []string{stagingPage, ciPage, removalPage} {
		lesson{page, nil}.steps(t)
	}

	// The tests deploy the example's file, so a page that shows less would promise what a reader's copy may not do.
	production, err := os.ReadFile("../../examples/notes/compose.hosts")
	check(t, err)
	for _, page := range []string{"README.md", applicationPage} {
		if shown := findBlock(t, page, "project: "); shown != string(production) {
			t.Errorf("%s shows\n%s\nand compose.hosts has\n%s", page, shown, production)
		}
	}

	staging, err := os.ReadFile("../../examples/notes/compose.staging.hosts")
	check(t, err)
	for line := range strings.Lines(findBlock(t, stagingPage, "project: name")) {
		if !strings.Contains(string(staging), line) {
			t.Errorf("%s shows %q, which compose.staging.hosts lacks", stagingPage, line)
		}
	}

	for start, guide := range map[string]lesson{
		readmeOneServer: {applicationPage, []string{"Deploy it"}},
		readmeMoreHosts: {hostsPage, []string{"Add a host"}},
	} {
		var commands string
		for _, step := range guide.steps(t) {
			commands += strings.Replace(step.Text, " --yes", "", 1)
		}
		if shown := readmeBlock(t, start); !strings.HasPrefix(commands, shown) {
			t.Errorf("the README has\n%s\nand %s has\n%s", shown, guide.page, commands)
		}
	}

	if first := readmeBlock(t, readmeOneServer); strings.Count(first, "\n")+strings.Count(first, "&&") > 4 {
		t.Errorf("the first deployment takes more than four commands after the clone:\n%s", first)
	}
}

// The beginnings of the README's blocks of commands.
const (
	readmeOneServer = "make -C"
	readmeMoreHosts = "dnet --host"
)

// followReadme runs a block of the README in the example's directory, and returns what its last command prints.
func (r reader) followReadme(t *testing.T, start string) (printed string) {
	t.Helper()

	for command := range strings.Lines(readmeBlock(t, start)) {
		if strings.Contains(command, "cluster add") {
			printed = r.laptops["client"].confirm(t, exampleDirectory, command)
			continue
		}
		printed = r.typist.Type(t, "client", pages.Step{Text: command, Terminal: true})
	}
	return printed
}

// newExampleReader gives each of the servers the login "deploy", and starts a laptop with a clone that has the examples.
// The servers must have sshd. They keep only that and Docker.
func newExampleReader(t *testing.T, c *cluster) reader {
	r := newReader(t, c)
	r.addLaptop(t, "client", 5)
	r.stripServers(t)
	for _, h := range r.hosts {
		h.Run(t, "rm -f libnetwork-dnet_test.deb; id deploy || { "+addSudoLogin+"; }")
	}

	own := r.laptops["client"]
	copyFiles(t, "../../examples", own.host.file("/srv"))
	own.run(t, `git config --global user.name Reader
		git config --global user.email reader@example.com
		git config --global init.defaultBranch main
		git init --bare served/libnetwork.git
		git -C served/libnetwork.git config receive.updateServerInfo true
		git clone served/libnetwork.git
		cd libnetwork
		cp -R /srv/examples .
		echo /bin/ >.gitignore
		git add .
		git commit -m 'Add the examples'
		git push --set-upstream origin main`)
	r.directories["client"] = exampleDirectory

	return r
}

// addLaptop boots the machine behind a prompt. It has no default user for SSH, so each login must name one.
func (r reader) addLaptop(t *testing.T, prompt string, number int) laptop {
	machine := r.newLaptop(t, number)
	machine.run(t, "rm .ssh/config")
	r.laptops[prompt] = machine

	return machine
}

// serveForge serves the origin of the reader's clone, and the client's tarball.
func (r reader) serveForge(t *testing.T) {
	own := r.laptops["client"]
	own.run(t, "cp /srv/"+clientTarball+" served/client.tar")

	listener, err := net.Listen("tcp", testhost.Router+":8000")
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })

	served := os.DirFS(own.host.file(filepath.Join(own.home(), "served")))
	go http.Serve(listener, http.FileServerFS(served)) //nolint:errcheck // it ends with its listener
}

// removeEverything runs some sections of the page on removal, and then its section for a host on each of the given hosts.
func (r reader) removeEverything(t *testing.T, hosts []*host, sections ...string) {
	own := r.laptops["client"]
	for _, step := range (lesson{removalPage, sections}).steps(t) {
		if printed := own.confirm(t, exampleDirectory, step.Text); step.Output != "" && !pages.Matches(step.Output, printed) {
			t.Errorf("the page shows another output:\n%s", step.Output)
		}
	}

	for _, h := range hosts {
		for _, step := range (lesson{removalPage, []string{"Remove dnet from a host"}}).steps(t) {
			step.Text = strings.ReplaceAll(step.Text, "host1", h.name)
			r.do(t, step)
		}
		h.requireOutput(t, `docker ps --all --quiet; docker network ls --quiet --filter name=notes; ps -e -o comm= | grep dnet || true
			find /srv /var/lib /usr/bin -maxdepth 1 '(' -name 'notes*' -o -name 'dnet*' -o -name libnetwork ')'`, "")
	}

	r.followPage(t, removalPage, "Remove the client")
	if left := own.run(t, "ls .local/bin"); left != "" {
		t.Errorf("the laptop still has %s", left)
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
