package deploy

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

// install replaces the programs of a host, as a package does.
func install(t testing.TB, h *host, programs string) {
	h.Programs = filepath.Join(h.Dir, "programs")
	check(t, os.MkdirAll(h.Programs, 0o755))
	for _, name := range programNames() {
		program, err := os.ReadFile(filepath.Join(programs, name))
		path := filepath.Join(h.Programs, name)
		check(t, errors.Join(err, os.RemoveAll(path), os.WriteFile(path, program, 0o755)))
	}
}

func upgrade(t testing.TB, hosts ...*host) {
	for _, h := range hosts {
		install(t, h, binaries.Dir(t, programNames()...))
		check(t, errors.Join(h.StopDnet(syscall.SIGTERM), h.StartDnet(testhost.ProgramsDir)))
		h.Await(t, "dnet cluster wait")
	}
}

// upgradeTogether stops all daemons before it starts the new ones, which works from any release.
func upgradeTogether(t testing.TB, hosts []*host) {
	for _, h := range hosts {
		check(t, h.StopDnet(syscall.SIGTERM))
		install(t, h, binaries.Dir(t, programNames()...))
	}

	for _, h := range hosts {
		check(t, h.StartDnet(testhost.ProgramsDir))
	}
	for _, h := range hosts {
		h.Await(t, "dnet cluster wait")
	}
}

// deployedBy returns the project "store", deployed on three hosts by the programs of an earlier release.
func deployedBy(t testing.TB, programs string) project {
	p := project{newFleet(t, 3, func(h *host) { install(t, h, programs) }), t, "store"}
	image(t, p.fleet[0], "box:1", "one")
	p.place("host1 web", "host2 web db", "host3 web")
	p.run("dnet compose up")
	return p
}

// TestTakeOverFromPrevious deploys a project during an upgrade from the previous release, and again after it. No
// container may be recreated until its mounted file changes.
func TestTakeOverFromPrevious(t *testing.T) {
	p := deployedBy(t, binaries.Previous(t))

	listContainers := func() (out string) {
		for _, h := range p.fleet {
			out += h.Run(t, "docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps --quiet)") + "\n"
		}
		return out
	}
	changesNothing := func() {
		t.Helper()

		before := listContainers()
		out := p.run("touch motd; dnet compose up", "changed: none;")
		if after := listContainers(); strings.Contains(out, "warning") || after != before {
			t.Errorf("the containers were\n%s\nand are\n%s\nafter:\n%s", before, after, out)
		}
	}

	upgrade(t, p.fleet[:2]...)
	changesNothing()

	p.run("echo edited >motd; dnet compose up", "unchanged: none")
	p.each("docker exec store-web-1 cat /motd", "edited|edited|edited")
	p.serves("192.0.2.3", 8080, "1 1 1")

	upgrade(t, p.fleet[2])
	changesNothing()
}

// TestUpgradeOfAHostsCheckout has the previous release deploy a project from a host, as root or as a user without sudo. The first
// up after the upgrade must change neither a container nor a file, and ask nothing.
func TestUpgradeOfAHostsCheckout(t *testing.T) {
	const directory = "project: directory /var/lib/my projects/in-place"

	t.Run("root", func(t *testing.T) { upgradeHostsCheckout(t, "host1", "", asLogin) })
	t.Run("user", func(t *testing.T) { upgradeHostsCheckout(t, "host1", asLogin, "") })
	t.Run("ssh", func(t *testing.T) { upgradeHostsCheckout(t, directory+"\nroot@host1", "HOME=/var/lib/root ") })
}

// upgradeHostsCheckout begins compose.hosts with firstHost, and each dnet compose with the words of login. After the upgrade, the other
// logins run up too.
func upgradeHostsCheckout(t *testing.T, firstHost, login string, otherLogins ...string) {
	const (
		listState = `docker ps --quiet | sort | xargs -r docker inspect --format '{{.Id}} {{.State.StartedAt}}'
			find '/var/lib/my projects/in-place' /var/lib/outside -type f ! -name compose.override.yaml -printf '%p %i %m %U %T@ %s\n' | sort`
		showMotd = "docker exec in-place-web-1 cat /motd"
	)

	previous := binaries.Previous(t)
	p := project{newFleetWithLogins(t, 2, func(h *host) { h.Programs = previous }), t, "in-place"}
	compose := login + "dnet compose "

	p.fleet[0].Run(t, allowSocketsScript+"chown -R 1000:1000 '/var/lib/my projects/in-place'")
	for _, h := range p.fleet {
		h.Run(t, "mkdir /var/lib/outside; hostname >/var/lib/outside/name")
	}
	image(t, p.fleet[0], "box", "one")

	// Only root can move data, so the user has sudo for that one command.
	p.place(firstHost+" web uploads db", "root@host2 web")
	p.run(compose + "up; docker exec in-place-db-1 sh -c 'echo order >/rows/first'; docker exec in-place-uploads-1 sh -c 'echo photo >/data/first'")
	p.place(firstHost+" web uploads", "root@host2 web db")
	p.fleet[0].Run(t, "cp /etc/sudoers /run/sudoers; "+allowSudoScript)
	p.run(compose + "up --move-data db; cat /run/sudoers >/etc/sudoers")
	p.run(compose + "up; echo second >motd; VERSION=2 " + compose + "up")

	describe := func() (state string) {
		for _, h := range p.fleet {
			state += h.Run(t, listState) + "\n"
		}
		return state
	}
	before := describe()

	upgrade(t, p.fleet...)
	p.fleet[0].Run(t, allowSocketsScript)

	for _, next := range append([]string{login}, otherLogins...) {
		out := p.run("VERSION=2 "+next+"dnet compose up", "changed: none;")
		if after := describe(); after != before || strings.Contains(out, "warning") {
			t.Errorf("the hosts had\n%s\nand have\n%s\nafter %sdnet compose up:\n%s", before, after, next, out)
		}
	}

	p.run("grep Generated compose.override.yaml; " + compose + "rollback")
	p.each(showMotd, "first|first")
	p.serves("192.0.2.2", 8080, "1 1")
	p.run("cat motd data/first; "+compose+"exec -T db cat /rows/first /outside/name", "second\nphoto\norder\nhost2")
}

// BenchmarkGoalComposeUp compares dnet compose up, with nothing to change, to that of the previous release.
func BenchmarkGoalComposeUp(b *testing.B) {
	const limit = 1.1
	median := func(p project) float64 {
		var seconds []float64
		for range 9 {
			began := time.Now()
			p.run("dnet compose up", "changed: none;")
			seconds = append(seconds, time.Since(began).Seconds())
		}
		return stats.Median(seconds)
	}
	for b.Loop() {
		p := deployedBy(b, binaries.Previous(b))
		previous := median(p)
		upgrade(b, p.fleet...)
		p.run("dnet compose up")
		now := median(p)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(now, "s")
		b.ReportMetric(previous, "previous-s")
		b.ReportMetric(now/previous, "ratio")
		if now/previous > limit {
			b.Errorf("takes %.2f s, which is %.2f of the previous release's time; the limit is %.1f", now, now/previous, limit)
		}
	}
}
