package systemd

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
)

// TestApplication runs the README's commands on a laptop without root, and so takes examples/notes from one server to
// three. It then follows the guides on hosts and data. A client writes to PostgreSQL until that database's host is lost. No
// acknowledged row may be lost, and writes may fail only while the database moves.
func TestApplication(t *testing.T) {
	r := newThreeServerReader(t)
	first, second, third := r.hosts[0], r.hosts[1], r.hosts[2]

	stage(t, "one server", func(t *testing.T) {
		r.followReadme(t, readmeOneServer)
		r.followPage(t, applicationPage, "Try it")
	})
	started := first.Run(t, databaseStartTime)
	writer := startNoteWriter(t, first)

	stage(t, "two more", func(t *testing.T) {
		writer.requireNoFailure(t, func() { r.addHostsAsInReadme(t) })
		third.requireOutput(t, "cd /srv/notes; stat -c %U:%a . nginx.conf", "root:700\nroot:644")
	})
	stage(t, "release and roll back", func(t *testing.T) {
		writer.requireNoFailure(t, func() {
			r.runInExample(t, retitle("Our notes")+"; git commit -am 'Release on three hosts'; dnet compose up --build")
			r.requireTitle(t, "Our notes", r.hosts...)
			r.runInExample(t, "dnet compose rollback")
			r.requireTitle(t, "My notes", r.hosts...)
			r.runInExample(t, "dnet compose up")
		})
	})
	stage(t, "a host is down", func(t *testing.T) {
		r.awaitMembers(t)
		writer.requireNoFailure(t, func() { r.followPage(t, hostsPage, "Maintenance and reboots", "Deploy while a host is down") })
	})
	stage(t, "retire a host, and add it again", func(t *testing.T) {
		r.awaitMembers(t)
		writer.requireNoFailure(t, func() { r.followPage(t, hostsPage, "Retire a host") })
		third.requireOutput(t, "docker ps --all --quiet", "")

		r.runInExample(t, `dnet --host ssh://deploy@host1 cluster add --yes deploy@host3
			echo 'deploy@host3 proxy web' >>compose.hosts; dnet compose up`)
		first.requireOutput(t, databaseStartTime, started)
	})
	stage(t, "move the data", func(t *testing.T) {
		r.followPage(t, statefulPage, "Back up the data", "Move a database")
		writer.awaitSuccess(t)

		first.requireSupersededDatabase(t)
		requireAllNotes(t, writer, third)
		writer.stop()
	})
	stage(t, "lose the database's host", func(t *testing.T) {
		r.awaitMembers(t)
		r.followPage(t, statefulPage, "If the database's host is lost")
		r.followPage(t, hostsPage, "Remove a host that is lost")

		check(t, postNote(first, "later", requestLimit))
		check(t, postUpload(first, "later", requestLimit))
		second.requireOutput(t, queryNotes+`"SELECT text FROM notes WHERE text NOT LIKE 'note-%' ORDER BY id"`, "hello\nlater")
	})
	stage(t, "remove everything", func(t *testing.T) {
		r.removeEverything(t, r.hosts[:2], "Remove the project")
		second.requireOutput(t, "docker volume ls --quiet --filter name=notes", "")
	})
}

// TestApplicationRestored cuts the power of the host that both builds and has the data. It restores a backup on another
// host, rolls back from a machine without a checkout, and builds a release. Then the lost host returns.
func TestApplicationRestored(t *testing.T) {
	r := newThreeServerReader(t)
	first, second := r.hosts[0], r.hosts[1]
	colleague := r.addLaptop(t, "client2", 6)
	colleague.run(t, installClient)
	requireNotes := func(t *testing.T, hosts ...*host) {
		t.Helper()
		for _, h := range hosts {
			h.requireOutput(t, "curl -fsS http://"+h.address+"/ | grep -o 'hello\\|later' | sort | xargs", "hello later")
		}
	}

	stage(t, "deploy", func(t *testing.T) {
		r.followPage(t, applicationPage, "Deploy it", "Try it")
		r.followPage(t, hostsPage, "Add a host")
		r.runInExample(t, retitle("Our notes")+"; dnet compose up --build; dnet compose run --rm -T backup >~/notes.tar")
	})
	r.awaitMembers(t)
	first.cutPower(t)

	stage(t, "restore", func(t *testing.T) {
		r.runInExample(t, `sed -i '/^deploy@/d' compose.hosts
			printf '%s\n' 'deploy@host2 proxy web db uploads' 'deploy@host3 proxy web' 'deploy@host1 proxy web' >>compose.hosts
			dnet compose up --without deploy@host1 --leave-data db --leave-data uploads db uploads
			tar -xOf ~/notes.tar notes.dump | dnet compose exec -T db pg_restore -U notes -d notes
			dnet compose up --without deploy@host1`)

		check(t, postNote(second, "later", requestLimit))
		requireNotes(t, r.hosts[1:]...)
	})
	stage(t, "roll back and release", func(t *testing.T) {
		t.Log(colleague.run(t, "dnet --host ssh://deploy@host2 compose -p notes rollback --without deploy@host1 web"))
		r.requireTitle(t, "My notes", r.hosts[1:]...)

		r.runInExample(t, retitle("Team notes")+"; dnet compose up --build --without deploy@host1")
		r.requireTitle(t, "Team notes", r.hosts[1:]...)
	})
	stage(t, "the host returns", func(t *testing.T) {
		first.powerOn(t)
		r.awaitMembers(t)
		r.runInExample(t, "dnet compose up")

		first.requireSupersededDatabase(t)
		requireNotes(t, r.hosts...)
		r.requireTitle(t, "Team notes", r.hosts...)
	})
}

// newThreeServerReader starts three servers and a laptop. The first two servers have the images to build the example.
func newThreeServerReader(t *testing.T) reader {
	r := newExampleReader(t, newServers(t))
	r.hosts[0].pullExampleImages(t, "nginx python postgres")
	r.hosts[1].pullExampleImages(t, "python postgres")

	return r
}

// addHostsAsInReadme takes the example from one server to three, and compares the output with the README's excerpt.
func (r reader) addHostsAsInReadme(t *testing.T) {
	printed := r.followReadme(t, readmeMoreHosts)

	excerpt := readmeBlock(t, "deploy@host2: ")
	if shown := strings.ReplaceAll("\n"+excerpt, "\n", "\n...\n"); !pages.Matches(shown, printed) {
		t.Errorf("the README shows another output:\n%s", excerpt)
	}

	const want = "M compose.hosts\n!! .env.production"
	if changes := r.runInExample(t, "git status --short --ignored ."); changes != want {
		t.Errorf("the checkout has these changes:\n%s\nwant:\n%s", changes, want)
	}
}

// runInExample runs a script on the reader's laptop, in the example's directory.
func (r reader) runInExample(t *testing.T, script string) string {
	t.Helper()

	out, err := r.run("client", script)
	check(t, err)
	t.Logf("client$ %s\n%s", script, out)

	return out
}

// retitle returns a command that changes the title in the example's code.
func retitle(title string) string {
	return "sed -i 's/<title>.*</<title>" + title + "</' app/templates/index.html"
}

// requireTitle checks which version of the example's code the hosts' replicas of web have.
func (r reader) requireTitle(t *testing.T, title string, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		h.requireOutput(t, "docker exec "+findContainers("web")+" grep title templates/index.html", "<title>"+title+"</title>")
	}
}

// requireSupersededDatabase checks that the host still has the database's files, but no longer its container.
func (h *host) requireSupersededDatabase(t *testing.T) {
	t.Helper()
	h.requireOutput(t, "docker ps --all --quiet --filter name=notes-db", "")
	h.Run(t, "test -s /var/lib/docker/volumes/notes_data/_data/PG_VERSION")
}
