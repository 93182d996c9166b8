package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/stats"
)

// BenchmarkGoalDefaultRelease times a one-line release from a laptop to one server, without any option, in turns with the dnet
// compose of the previous release. It then times a release that crashes, until the old version serves again, and a release of the
// proxy, the application and the database together.
func BenchmarkGoalDefaultRelease(b *testing.B) {
	const releaseLimit, crashLimit = 1.05, 15

	hosts := newRelease(b, 1, withContainerdStore(1)).fleet
	installBuildx(b, hosts[0])
	laptop := newLaptop(b, hosts)
	check(b, os.CopyFS(filepath.Join(laptop.Dir, "previous"), os.DirFS(binaries.Previous(b))))

	current, previous := &timedRelease{name: "current", dnet: "dnet"}, &timedRelease{name: "previous", dnet: "/var/lib/previous/dnet"}
	ways := []*timedRelease{current, previous}
	up := func(i int) string {
		return fmt.Sprintf("DOCKER_BUILDKIT=1 PORT=%d %s compose -p %s up --build", proxyPort+i, ways[i].dnet, ways[i].name)
	}

	var checkouts []project
	for i, way := range ways {
		checkouts = append(checkouts, checkOut(b, laptop, way.name, "release"))
		checkouts[i].place("host1", "project: directory /var/lib/"+way.name)
		checkouts[i].run(up(i))
	}

	version := 1
	var crashes, chains, previousChains []float64
	for b.Loop() {
		for range max(*rounds/2, 1) {
			version++
			for i, way := range ways {
				began := time.Now()
				checkouts[i].run(editVersion(version)+up(i), "updated app in")
				way.releases = append(way.releases, time.Since(began).Seconds())
			}

			began := time.Now()
			checkouts[0].fails("sed -i '1i sleep 1; exit 1' app/run; "+up(0), "app is rolled back")
			crashes = append(crashes, time.Since(began).Seconds())
			checkouts[0].serves(hosts[0].Address(), proxyPort, fmt.Sprint(version))
			checkouts[0].run("sed -i 1d app/run; " + up(0))

			for i, seconds := range []*[]float64{&chains, &previousChains} {
				began := time.Now()
				checkouts[i].run(up(i)+" --force-recreate", "updated app, db, proxy in")
				*seconds = append(*seconds, time.Since(began).Seconds())
			}
		}
	}

	ratio := stats.Median(current.releases) / stats.Median(previous.releases)
	b.Logf("releases %.1f s, with the previous release %.1f s; crashes %.1f s", current.releases, previous.releases, crashes)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ratio, "release-ratio")
	b.ReportMetric(stats.Median(crashes), "crash-s")
	b.ReportMetric(stats.Median(chains), "three-services-s")
	b.ReportMetric(stats.Median(previousChains), "previous-three-services-s")

	if ratio > releaseLimit {
		b.Errorf("a release takes %.2f of the previous release's time; the limit is %.2f", ratio, releaseLimit)
	}
	if slowest := slices.Max(crashes); slowest > crashLimit {
		b.Errorf("the old version serves again after up to %.1f s; the limit is %d s", slowest, crashLimit)
	}
}
