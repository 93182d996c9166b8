package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

const (
	allAtOnce = "service app: start-first parallelism=0"
	// proxyPort leads to the application of testdata/release through nginx, and appPort directly.
	proxyPort, appPort = 8080, 18080
)

// newRelease returns the project "release" on new hosts, not yet deployed.
func newRelease(t testing.TB, hosts int) project {
	if _, err := os.Stat("/usr/sbin/nginx"); err != nil {
		t.Skip("needs nginx: scripts/install-deps bench")
	}

	p := project{newFleet(t, hosts), t, "release"}
	image(t, p.fleet[0], "box", "one")
	p.fleet[0].Run(t, nginxScript)

	return p
}

// editVersion returns a command that changes one line of the application.
func editVersion(version int) string {
	return fmt.Sprintf("sed -i 's/VERSION=.*/VERSION=%d/' app/run; ", version)
}

// TestTwoHostsToOneAndBack empties one of a service's two hosts, and gives it the service again. nginx has resolved the
// service's name only once.
func TestTwoHostsToOneAndBack(t *testing.T) {
	kerneltest.NeedLong(t)
	p := newRelease(t, 2)
	first := p.fleet[0]

	p.place("host1 app", "host2")
	p.run("dnet compose up")
	p.place("host1 app", "host2 app")
	p.run("dnet compose up", "becomes load-balanced", "its ports on host1 are closed for a moment", "step 1 of 2\nhost2: up app")
	p.serves(first.Address(), appPort, "1 1")
	p.run("dnet compose restart proxy")
	p.serves(first.Address(), proxyPort, "1 1")

	p.place("host1 app", "host2")
	p.underLoad(proxyPort, p.fleet[:1], "dnet compose up", "stay open on every host", "changed: host2; unchanged: host1")
	p.serves(first.Address(), proxyPort, "1")
	p.serves(p.fleet[1].Address(), appPort, "1")

	p.place("host1 app", "host2 app")
	p.underLoad(proxyPort, p.fleet[:1], "dnet compose up", "changed: host2; unchanged: host1")
	p.serves(first.Address(), proxyPort, "1 1")

	// The printed advice closes the ports on the other host.
	p.place("host1 app", "host2")
	_, advice, _ := strings.Cut(p.run("dnet compose up"), "only on host1, run: ")
	advice, _, _ = strings.Cut(advice, "\n")
	p.run(advice)
	p.serves(first.Address(), appPort, "1")
	if page, err := testhost.Get(p.fleet[1].Address(), appPort); err == nil {
		t.Errorf("after %q, host2 still serves %s", advice, page)
	}
}

// TestFastReleasesLoseNothing updates a server that does not stop gracefully, in turn and on all hosts at once.
func TestFastReleasesLoseNothing(t *testing.T) {
	kerneltest.NeedLong(t)
	p := newRelease(t, 2)
	hosts := []string{"host1 app proxy", "host2 app proxy"}
	p.place(hosts...)
	p.run("dnet compose up")

	// The pause must outlast these requests, of which each backend has some.
	const withSlowRequests = `
		(while test ! -e done; do
			{ busybox wget -qO- 127.0.0.1:18080/cgi-bin/slow || echo lost; } >>pages 2>&1 &
			busybox sleep 0.5
		done; wait) &
		rm -f pages; dnet compose up --build; touch done; wait; rm done; test "$(sort -u pages)" = slow`

	version := 1
	for _, option := range []string{"", allAtOnce} {
		p.place(append(hosts, option)...)

		for _, port := range []int{proxyPort, appPort} {
			version++
			p.underLoad(port, p.fleet, editVersion(version)+"dnet compose up --build", "updated app in")
		}
		version++
		p.run(editVersion(version) + withSlowRequests)
		p.serves(p.fleet[0].Address(), proxyPort, fmt.Sprint(version, version))

		p.fails("DELAY=0 LIFE=3 dnet compose up", "out of luck")
		p.fleet[1].Run(t, "docker exec release-app-1 sh -c 'test $LIFE = 1d'")
		p.run("dnet compose up")
	}
}

// timedRelease is one way to deploy the application, as a project of its own.
type timedRelease struct {
	name, dnet, option string
	releases           []float64
	rollbacks          []float64
}

// BenchmarkGoalRelease times a one-line release on three hosts, in turns with the dnet compose of release 0.8.0.
func BenchmarkGoalRelease(b *testing.B) {
	const goalInTurn, goalAtOnce, rollbackNoise = 0.38, 0.33, 1.05

	programs := binaries.FirstRecord(b)
	p := newRelease(b, 3)
	check(b, os.CopyFS(filepath.Join(p.fleet[0].Dir, "previous"), os.DirFS(programs)))

	previous := &timedRelease{name: "previous", dnet: "/var/lib/previous/dnet"}
	inTurn := &timedRelease{name: "in-turn", dnet: "dnet"}
	atOnce := &timedRelease{name: "at-once", dnet: "dnet", option: allAtOnce}
	ways := []*timedRelease{previous, inTurn, atOnce}

	timeCommand := func(i int, edit, verb string) float64 {
		way := ways[i]
		script := fmt.Sprintf("cd ../%s; %s PORT=%d %s compose %s", way.name, edit, proxyPort+i, way.dnet, verb)

		began := time.Now()
		p.run(script, "changed: host1, host2, host3;")
		return time.Since(began).Seconds()
	}
	for i, way := range ways {
		p.place("host1 app proxy db", "host2 app proxy", "host3 app proxy", way.option)
		p.run("cp -r . ../" + way.name)
		timeCommand(i, "", "up")
	}

	version := 1
	for b.Loop() {
		for range max(*rounds/2, 1) {
			for i, way := range ways {
				version++
				way.releases = append(way.releases, timeCommand(i, editVersion(version), "up --build"))
				way.rollbacks = append(way.rollbacks, timeCommand(i, "", "rollback"))
			}
		}
	}

	b.ReportMetric(0, "ns/op")
	for _, way := range ways {
		b.Logf("%s: releases %.1f s, rollbacks %.1f s", way.name, way.releases, way.rollbacks)
	}
	for way, goal := range map[*timedRelease]float64{inTurn: goalInTurn, atOnce: goalAtOnce} {
		release := stats.Median(way.releases)
		ratio := release / stats.Median(previous.releases)
		b.ReportMetric(ratio, way.name+"-ratio")

		if ratio > goal {
			b.Errorf("%s: a release takes %.2f of 0.8.0's time; the goal is %.2f", way.name, ratio, goal)
		}
		if rollback := stats.Median(way.rollbacks); rollback > rollbackNoise*release {
			b.Errorf("%s: a rollback takes %.1f s, and a release %.1f s", way.name, rollback, release)
		}
	}
}
