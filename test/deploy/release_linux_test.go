package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
func newRelease(t testing.TB, hosts int, changes ...func(*host)) project {
	if _, err := os.Stat("/usr/sbin/nginx"); err != nil {
		t.Skip("needs nginx: scripts/install-deps bench")
	}

	p := project{newFleet(t, hosts, changes...), t, "release"}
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
	p.run("dnet compose up", "step 1 of 2\nhost2: up app")
	p.serves(first.Address(), appPort, "1 1")
	p.run("dnet compose restart proxy")
	p.serves(first.Address(), proxyPort, "1 1")

	p.place("host1 app", "host2")
	p.underLoad(proxyPort, p.fleet[:1], "dnet compose up", "changed: host2; unchanged: host1")
	p.serves(first.Address(), proxyPort, "1")
	p.serves(p.fleet[1].Address(), appPort, "1")

	p.place("host1 app", "host2 app")
	p.underLoad(proxyPort, p.fleet[:1], "dnet compose up", "changed: host2; unchanged: host1")
	p.serves(first.Address(), proxyPort, "1 1")

	// The printed advice closes the ports on the other host.
	p.place("host1 app", "host2")
	p.run("dnet compose up")
	p.place("host1 app")
	advice := findAdvice(t, p.fails("dnet compose up"), "to close them there, run: ")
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

// TestCommandsLogInOnce counts the logins of a release and of a rollback from a laptop, with one replica and with three.
func TestCommandsLogInOnce(t *testing.T) {
	kerneltest.NeedLong(t)

	hosts := newFleet(t, 3)
	image(t, hosts[0], "box", "one")
	hosts[0].Run(t, "rm -r '/var/lib/my projects'")
	alice := checkOut(t, newLaptop(t, hosts), "alice", "lossless")

	lines := []string{"project: directory /var/lib/lossless", "service web: start-first parallelism=0 monitor=1s"}
	for i, placed := range [][]string{{"host1 web single", "host2", "host3"}, {"host1 web single", "host2 web", "host3 web"}} {
		alice.place(slices.Concat(placed, lines)...)
		alice.run(fmt.Sprintf("VERSION=old%d dnet compose up --yes", i))

		for _, command := range []string{"VERSION=new dnet compose up --yes", "dnet compose rollback"} {
			before := []int{alice.logins(hosts[0]), alice.logins(hosts[1]), alice.logins(hosts[2])}
			alice.run(command)

			for j, h := range hosts {
				if logins := alice.logins(h) - before[j]; logins != 1 {
					t.Errorf("%s has logged in to %s %d times", command, h.Name, logins)
				}
			}
		}
		hosts[0].Run(t, fmt.Sprintf("docker exec lossless-web-1 sh -c 'test $VERSION = old%d'", i))
	}
}

// timedRelease is one way to deploy the application, as a project of its own.
type timedRelease struct {
	name, dnet, option string
	// megabytes is the size of a layer below the application.
	megabytes           int
	releases, rollbacks []float64
}

// BenchmarkGoalRelease times a one-line release and its rollback, from a laptop to three hosts at once, with containerd's store. The
// dnet compose of the previous release takes turns with the current one, which also deploys a large image.
func BenchmarkGoalRelease(b *testing.B) {
	const releaseLimit, largeLimit, rollbackLimit = 1.1, 1.15, 1.1

	hosts := newRelease(b, 3, withContainerdStore(1, 2, 3)).fleet
	installBuildx(b, hosts[0])
	laptop := newLaptop(b, hosts)
	check(b, os.CopyFS(filepath.Join(laptop.Dir, "previous"), os.DirFS(binaries.Previous(b))))

	previous := &timedRelease{name: "previous", dnet: "/var/lib/previous/dnet", option: " monitor=1s"}
	small := &timedRelease{name: "small", dnet: "dnet", option: " monitor=1s"}
	large := &timedRelease{name: "large", dnet: "dnet", option: " monitor=1s", megabytes: 300}
	ways := []*timedRelease{previous, small, large}

	var checkouts []project
	timeCommand := func(i int, edit, verb string) float64 {
		script := fmt.Sprintf("%s DOCKER_BUILDKIT=1 PORT=%d %s compose -p %s %s", edit, proxyPort+i, ways[i].dnet, ways[i].name, verb)

		began := time.Now()
		checkouts[i].run(script, "changed: host1, host2, host3;")
		return time.Since(began).Seconds()
	}

	for i, way := range ways {
		checkout := checkOut(b, laptop, way.name, "release")
		checkout.place("host1 app proxy db", "host2 app proxy", "host3 app proxy", allAtOnce+way.option, "project: directory /var/lib/"+way.name)
		checkouts = append(checkouts, checkout)

		hosts[0].Run(b, fmt.Sprintf(`mkdir /var/lib/base; cd /var/lib/base; head -c %d /dev/urandom >libraries
			printf 'FROM box\nCOPY libraries /\n' >Dockerfile; DOCKER_BUILDKIT=1 docker build --tag base-%s .; rm -r /var/lib/base`, way.megabytes*1e6, way.name))
		timeCommand(i, "sed -i 's/FROM box/FROM base-"+way.name+"/' app/Dockerfile; ", "up")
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

	compare := func(name string, seconds, base []float64, limit float64) {
		ratio := stats.Median(seconds) / stats.Median(base)
		b.ReportMetric(ratio, name+"-ratio")
		if ratio > limit {
			b.Errorf("%s: the ratio is %.2f; the limit is %.2f", name, ratio, limit)
		}
	}
	compare("release", small.releases, previous.releases, releaseLimit)
	compare("large", large.releases, small.releases, largeLimit)
	compare("rollback", small.rollbacks, previous.rollbacks, rollbackLimit)
}
