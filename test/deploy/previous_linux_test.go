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
