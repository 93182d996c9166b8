package systemd

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	examplePage = "examples/notes/README.md"
	// exampleDirectory is where the example is in the reader's clone.
	exampleDirectory = "libnetwork/examples/notes"
	// busyPause is much shorter than the restart of a container, so that an outage cannot fall between two requests.
	busyPause = 100 * time.Millisecond
)

// TestApplicationOnOneServer types the example's page on a laptop without root, for a server that has only Docker, sshd
// and a sudo login. Clients add notes and uploads from the first deployment on. No request may fail, and nothing that
// the application has acknowledged may be lost.
func TestApplicationOnOneServer(t *testing.T) {
	r := newOneServerReader(t)
	own, server := r.laptops["client"], r.hosts[0]

	stage(t, "deploy", func(t *testing.T) {
		commands := 0
		for _, step := range (lesson{examplePage, []string{"Deploy it"}}).steps(t) {
			commands += 1 + strings.Count(step.Text, "&&")
			r.do(t, step)
		}
		if commands > 4 {
			t.Errorf("the page takes %d commands after the clone, want at most 4", commands)
		}
	})

	started := server.Run(t, databaseStartTime)
	notes := startWriter(t, busyPause, func(_ int, note string) error { return postNote(server, note) })
	uploads := startWriter(t, busyPause, func(_ int, name string) error { return postUpload(server, name) })
	followUnderLoad := func(t *testing.T, sections ...string) {
		t.Helper()
		r.followPage(t, examplePage, sections...)
		for _, writer := range []*noteWriter{notes, uploads} {
			writer.awaitSuccess(t)
			if _, failures := writer.results(); len(failures) > 0 {
				t.Fatalf("requests have failed:\n%v", errors.Join(failures...))
			}
		}
	}

	stage(t, "release", func(t *testing.T) {
		followUnderLoad(t, "Develop", "Release a change")
		server.requireOutput(t, "docker inspect --format '{{index .Config.Cmd 0}}' "+findContainers("web"), "gunicorn")
	})
	stage(t, "edit the configuration", func(t *testing.T) { followUnderLoad(t, "Edit the configuration") })
	stage(t, "bad release", func(t *testing.T) {
		describeWeb := "docker inspect --format '{{.Image}} {{.State.Health.Status}}' " + findContainers("web")
		before := server.Run(t, describeWeb)

		followUnderLoad(t, "Survive a bad release")
		server.requireOutput(t, describeWeb, before)
	})
	stage(t, "upgrade dnet", func(t *testing.T) {
		const daemonVersion = "dnet version --format '{{.Daemon}}'"
		server.requireOutput(t, daemonVersion, versionOf(t, "LIBNETWORK_DEB"))

		copyFiles(t, os.Getenv("LIBNETWORK_NEXT_DEB"), own.host.file("/srv"))
		followUnderLoad(t, "Upgrade dnet")
		server.requireOutput(t, daemonVersion, versionOf(t, "LIBNETWORK_NEXT_DEB"))
	})
	stage(t, "add staging", func(t *testing.T) {
		followUnderLoad(t, "Add staging")

		staging := "http://" + server.address + ":8080/"
		own.run(t, "echo draft >draft; curl -fsS -d text=draft "+staging+"; curl -fsS -F file=@draft "+staging+"uploads")
		own.host.requireOutput(t, "curl -fsS "+staging+" | grep '^<p>'", "<p>draft</p>\n"+`<p><a href="/uploads/draft">draft</a></p>`)
		if page := own.run(t, "curl -fsS http://"+server.address); strings.Contains(page, "draft") {
			t.Errorf("production has staging's data:\n%s", page)
		}
	})
	stage(t, "back up", func(t *testing.T) {
		names, _ := uploads.results()
		followUnderLoad(t, "Back up")

		own.run(t, "tar -xf notes.tar; test $(head -c 5 notes.dump) = PGDMP")
		requireUploads(t, own, "file://"+own.home()+"/uploads", names)
	})

	names, _ := uploads.results()
	t.Logf("%d uploads were acknowledged", len(names))
	requireUploads(t, own, "http://"+server.address+"/uploads", names)
	requireAllNotes(t, notes, server)
	server.requireOutput(t, databaseStartTime, started)
}

// newOneServerReader starts a server with a sudo login, and a laptop with a clone that has the example.
func newOneServerReader(t *testing.T) reader {
	r := newReader(t, newCluster(t, "LIBNETWORK_DEB", "docker"))
	if os.Getenv("LIBNETWORK_NEXT_DEB") == "" {
		t.Fatal("LIBNETWORK_NEXT_DEB must name a deb with a higher version; see scripts/long-part")
	}

	server := r.hosts[0]
	r.installSSH(t)
	server.Run(t, "rm libnetwork-dnet_test.deb; "+addSudoLogin)
	server.pullExampleImages(t, "nginx python postgres")
	own := r.newLaptop(t, 5)
	r.stripServers(t)

	copyFiles(t, "../../examples/notes", own.host.file("/srv"))
	own.run(t, `git config --global user.name Reader
		git config --global user.email reader@example.com
		mkdir -p origin/examples
		cp -R /srv/notes origin/examples
		echo /bin/ >origin/.gitignore
		git -C origin init
		git -C origin add .
		git -C origin commit -m 'Add the example'
		git clone origin libnetwork`)
	r.laptops["client"] = own
	r.directories["client"] = exampleDirectory

	return r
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
