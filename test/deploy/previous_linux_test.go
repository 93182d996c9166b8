package deploy

import (
	"errors"
	"fmt"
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

// deployedByPrevious returns the project "store", deployed on three hosts by the previous release, which copies neither
// images nor files.
func deployedByPrevious(t testing.TB) project {
	previous := binaries.Previous(t)
	p := project{newFleet(t, 3, func(h *host) { install(t, h, previous) }), t, "store"}
	image(t, p.fleet[0], "box:1", "one")
	p.run(`for host in host2 host3; do docker save box:1 | ssh $host docker load; tar -cPf - "$PWD" | ssh $host tar -xPf -; done`)
	p.place("host1 web", "host2 web db", "host3 web")
	p.run("dnet compose up")
	return p
}

// TestTakeOverFromPrevious deploys a project during an upgrade from the previous release, and again after it. That release
// dropped the options of bind mounts on all hosts but the first.
func TestTakeOverFromPrevious(t *testing.T) {
	p := deployedByPrevious(t)
	const containers = "docker inspect --format '{{.Id}} {{.State.StartedAt}}' $(docker ps --quiet --filter name=%s)"
	untouched := func() string {
		return p.fleet[0].Run(t, fmt.Sprintf(containers, "web")) + p.fleet[1].Run(t, fmt.Sprintf(containers, "db"))
	}
	before := untouched()
	upgrade(t, p.fleet[:2]...)
	p.run("dnet compose up", "host3 runs a release of dnet that cannot receive files", "changed: host2, host3;")
	p.serves("192.0.2.3", 8080, "1 1 1")
	upgrade(t, p.fleet[2])
	if out := p.run("dnet compose up", "changed: none;"); strings.Contains(out, "warning") || untouched() != before {
		t.Errorf("the containers were\n%s\nand are\n%s\nafter:\n%s", before, untouched(), out)
	}
	p.run("echo edited >motd; dnet compose up", "unchanged: none")
	p.each("docker exec store-web-1 cat /motd", "edited|edited|edited")
}

// BenchmarkGoalComposeUp compares dnet compose up, with nothing to change, to that of the previous release.
func BenchmarkGoalComposeUp(b *testing.B) {
	const goal = 0.5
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
		p := deployedByPrevious(b)
		previous := median(p)
		upgrade(b, p.fleet...)
		p.run("dnet compose up")
		now := median(p)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(now, "s")
		b.ReportMetric(previous, "previous-s")
		b.ReportMetric(now/previous, "ratio")
		if now/previous > goal {
			b.Errorf("takes %.2f s, which is %.2f of the previous release's time; the goal is %.1f", now, now/previous, goal)
		}
	}
}
