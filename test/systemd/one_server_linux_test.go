package systemd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/test/fixture/pages"
)

// busyPause is much shorter than the restart of a container, so that an outage cannot fall between two requests.
const busyPause = 100 * time.Millisecond

// holdLimit is how long a client waits while a service's only container is replaced. It is nginx's connect timeout.
const holdLimit = time.Minute

// TestApplicationOnOneServer follows the guides on a laptop without root, for a server that has only Docker, sshd and a
// sudo login. Clients add notes and uploads from the first deployment on. No request may fail, and nothing
// that the application has acknowledged may be lost.
func TestApplicationOnOneServer(t *testing.T) {
	r := newOneServerReader(t)
	own, server := r.laptops["client"], r.hosts[0]

	stage(t, "deploy", func(t *testing.T) { r.followPage(t, applicationPage) })
	started := server.Run(t, databaseStartTime)
	r.notes = startWriter(t, busyPause, func(note string) error { return postNote(server, note, r.chooseLimit()) })
	r.uploads = startWriter(t, busyPause, func(name string) error { return postUpload(server, name, r.chooseLimit()) })

	stage(t, "update", func(t *testing.T) {
		r.expectHolds(t)
		r.followUnderLoad(t, updatePage, "Update", "Roll back", "Edit the configuration")
		server.requireOutput(t, "docker inspect --format '{{index .Config.Cmd 0}}' "+findContainers("web"), "gunicorn")
		server.requireOutput(t, queryNotes+"'SELECT max(name) FROM migrations'", "002_author.sql")
	})
	stage(t, "bad release", func(t *testing.T) {
		r.expectHolds(t)
		r.releaseBadVersion(t)
	})
	stage(t, "bad release with start-first", func(t *testing.T) {
		r.runInExample(t, "echo 'service web: start-first' >>compose.hosts; dnet compose up")
		r.releaseBadVersion(t)
		r.runInExample(t, "git restore compose.hosts; dnet compose up")
		r.requireNoFailure(t)
	})
	stage(t, "upgrade dnet", func(t *testing.T) {
		server.requireDaemon(t, "LIBNETWORK_DEB")

		copyFiles(t, os.Getenv("LIBNETWORK_NEXT_DEB"), own.host.file("/srv"))
		r.followUnderLoad(t, updatePage, "Upgrade dnet")
		server.requireDaemon(t, "LIBNETWORK_NEXT_DEB")
	})
	stage(t, "staging", r.addStaging)
	stage(t, "CI", func(t *testing.T) {
		r.expectHolds(t)
		r.followPage(t, ciPage)
		r.runWorkflow(t)
		r.requireNoFailure(t)
		r.requireTitle(t, "Shared notes", server)
	})
	stage(t, "back up", func(t *testing.T) {
		names, _ := r.uploads.results()
		r.followUnderLoad(t, statefulPage, "Back up the data")

		own.run(t, "tar -xf notes.tar")
		requireUploads(t, own, "file://"+own.home()+"/uploads", names)
	})

	r.notes.stop()
	r.uploads.stop()
	names, _ := r.uploads.results()
	t.Logf("%d uploads were acknowledged", len(names))
	requireUploads(t, own, "http://"+server.address+"/uploads", names)
	requireAllNotes(t, r.notes, server)
	server.requireOutput(t, databaseStartTime, started)

	stage(t, "remove everything", func(t *testing.T) {
		r.removeEverything(t, r.hosts, "Remove staging", "Remove the project")
		server.requireOutput(t, "docker volume ls --quiet --filter name=notes", "")
	})
}

// oneServerReader is a reader with one server, and the clients of the example there.
type oneServerReader struct {
	reader
	notes, uploads *noteWriter
	expectsHolds   atomic.Bool
}

// expectHolds lets requests wait for a new container until the stage ends. In the other stages, a pause is a failure.
func (r *oneServerReader) expectHolds(t *testing.T) {
	r.expectsHolds.Store(true)
	t.Cleanup(func() { r.expectsHolds.Store(false) })
}

// chooseLimit returns the timeout of a request that begins now.
func (r *oneServerReader) chooseLimit() time.Duration {
	if r.expectsHolds.Load() {
		return holdLimit
	}

	return requestLimit
}

// newOneServerReader starts a server, the reader's laptop, and a colleague's laptop that has only the client.
func newOneServerReader(t *testing.T) *oneServerReader {
	c := newCluster(t, "LIBNETWORK_DEB", "docker")
	if os.Getenv("LIBNETWORK_NEXT_DEB") == "" {
		t.Fatal("LIBNETWORK_NEXT_DEB must name a deb with a higher version; see scripts/long-part")
	}
	c.installSSH(t)
	c.hosts[0].pullExampleImages(t, "nginx python postgres")

	r := newExampleReader(t, c)
	r.addLaptop(t, "client2", 6).run(t, installClient)

	return &oneServerReader{reader: r}
}

func (r *oneServerReader) followUnderLoad(t *testing.T, page string, sections ...string) {
	t.Helper()
	r.followPage(t, page, sections...)
	r.requireNoFailure(t)
}

// requireNoFailure waits for some more requests, and ends the test if any request has ever failed.
func (r *oneServerReader) requireNoFailure(t *testing.T) {
	t.Helper()

	for _, writer := range []*noteWriter{r.notes, r.uploads} {
		writer.awaitSuccess(t)
		if _, failures := writer.results(); len(failures) > 0 {
			t.Fatalf("requests have failed:\n%v", errors.Join(failures...))
		}
	}
}

// releaseBadVersion follows the guide on a failed release, and checks that no request has failed.
func (r *oneServerReader) releaseBadVersion(t *testing.T) {
	server := r.hosts[0]
	describeWeb := "docker inspect --format '{{.Image}} {{.State.Health.Status}}' " + findContainers("web")
	before := server.Run(t, describeWeb)

	for _, step := range (lesson{failurePage, nil}).steps(t) {
		r.do(t, step)
		if strings.Contains(step.Text, "# fails") {
			server.requireOutput(t, describeWeb, before)
		}
	}
	r.requireNoFailure(t)
}

// addStaging follows the guide, and checks that staging and production share no data.
func (r *oneServerReader) addStaging(t *testing.T) {
	r.followUnderLoad(t, stagingPage)

	own := r.laptops["client"]
	production, staging := "http://"+r.hosts[0].address+"/", "http://"+r.hosts[0].address+":8080/"
	own.run(t, "echo draft >draft; curl -fsS -d text=draft "+staging+"; curl -fsS -F file=@draft "+staging+"uploads")

	own.host.requireOutput(t, "curl -fsS "+staging+"{,uploads} | grep '^<p>'", "<p>draft</p>\n"+`<p><a href="/uploads/draft">draft</a></p>`)
	if page := own.run(t, "curl -fsS "+production+"{,uploads}"); strings.Contains(page, "draft") {
		t.Errorf("production has staging's data:\n%s", page)
	}
}

// runWorkflow runs the steps of the guide's workflow as a new user of the colleague's machine, which then no longer
// knows the servers' names. It compares what the last step prints.
func (r *oneServerReader) runWorkflow(t *testing.T) {
	var workflow struct {
		Defaults struct{ Run map[string]string }
		Jobs     map[string]struct {
			Steps []struct {
				Run string
				Env map[string]string
			}
		}
	}
	check(t, yaml.Unmarshal([]byte(findBlock(t, ciPage, "name: deploy")), &workflow))

	own := r.laptops["client"]
	settings := map[string]string{
		"${{ vars.CLIENT_URL }}":  forge + "client.tar",
		"${{ vars.SSH_CONFIG }}":  findBlock(t, ciPage, "Host host1"),
		"${{ vars.KNOWN_HOSTS }}": own.run(t, "cat .ssh/known_hosts"),
		"${{ secrets.SSH_KEY }}":  own.run(t, "cat .ssh/id_ed25519"),
		"${{ secrets.ENV_FILE }}": own.run(t, "cat "+exampleDirectory+"/.env.production"),
	}

	r.serveForge(t)
	machine := r.laptops["client2"].host
	machine.Run(t, "sed -i '/^192/d' /etc/hosts")
	runner := machine.addUser(t, "runner")
	runner.run(t, "git clone "+forge+"libnetwork.git work") // stands in for actions/checkout

	var printed string
	for _, step := range workflow.Jobs["deploy"].Steps {
		script := "cd work/" + workflow.Defaults.Run["working-directory"] + "\n"
		for name, value := range step.Env {
			script += fmt.Sprintf("export %s=%s\n", name, shellcmd.Word(cmp.Or(settings[value], value)))
		}
		printed = runner.run(t, script+step.Run)
	}

	t.Log(printed)
	if shown := findBlock(t, ciPage, "..."); !pages.Matches(shown, printed) {
		t.Errorf("the guide shows another output of the job:\n%s", shown)
	}
}

// findContainers returns a shell word that expands to all production containers of a service.
func findContainers(service string) string {
	return "$(docker ps --all --quiet --filter label=com.docker.compose.project=notes --filter label=com.docker.compose.service=" + service + ")"
}

// requireUploads checks that each named upload is at a base URL, and has its name as its content.
func requireUploads(t *testing.T, own laptop, base string, names []string) {
	t.Helper()

	contents := strings.Fields(own.run(t, `curl -fsS -w '\n' `+base+"/{"+strings.Join(names, ",")+"}"))
	if !slices.Equal(contents, names) {
		t.Errorf("%s has %q, want %q", base, contents, names)
	}
}
