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

// releaser deploys the application of testdata/release from a laptop, as a project of its own without any option.
type releaser struct {
	project
	name, dnet string
	port       int
}

// newReleasers deploys the application twice on new hosts: with the dnet compose of the previous release, and with the
// current one. It returns the first host too.
func newReleasers(b *testing.B, lines ...string) (previous, current releaser, first *host) {
	var numbers []int
	for i := range lines {
		numbers = append(numbers, i+1)
	}

	hosts := newRelease(b, len(lines), withContainerdStore(numbers...)).fleet
	installBuildx(b, hosts[0])
	laptop := newLaptop(b, hosts)
	check(b, os.CopyFS(filepath.Join(laptop.Dir, "previous"), os.DirFS(binaries.Previous(b))))

	deploy := func(name, dnet string, port int) releaser {
		r := releaser{project: checkOut(b, laptop, name, "release"), name: name, dnet: dnet, port: port}
		r.place(append(lines, "project: directory /var/lib/"+name)...)
		r.run(r.upCommand())

		return r
	}

	return deploy("previous", "/var/lib/previous/dnet", proxyPort), deploy("current", "dnet", proxyPort+1), hosts[0]
}

func (r releaser) upCommand() string {
	return fmt.Sprintf("DOCKER_BUILDKIT=1 PORT=%d %s compose -p %s up --build", r.port, r.dnet, r.name)
}

// compareReleases times releases in turns, each after a call of prepare, and checks the ratio of the medians.
func compareReleases(b *testing.B, previous, current releaser, turns int, goal float64, prepare func(r releaser, turn int)) {
	seconds := map[string][]float64{}
	for turn := range turns {
		for _, r := range []releaser{previous, current} {
			prepare(r, turn)

			began := time.Now()
			r.run(r.upCommand(), "updated app in")
			seconds[r.name] = append(seconds[r.name], time.Since(began).Seconds())
		}
	}

	ratio := stats.Median(seconds[current.name]) / stats.Median(seconds[previous.name])
	b.Logf("seconds: %.1f", seconds)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ratio, "ratio")
	if ratio > goal {
		b.Errorf("a release takes %.2f of the previous release's time; the goal is %.2f", ratio, goal)
	}
}

// BenchmarkGoalDefaultRelease times releases with default settings, in turns with the dnet compose of the previous release.
func BenchmarkGoalDefaultRelease(b *testing.B) {
	b.Run("one server", func(b *testing.B) {
		const goal, crashGoal = 0.5, 15

		previous, current, server := newReleasers(b, "host1")
		turns := max(*rounds/2, 1)
		compareReleases(b, previous, current, turns, goal, func(r releaser, turn int) { r.run(editVersion(turn + 2)) })

		// The command ends after the old version serves again. The previous release leaves the site down.
		current.run("sed -i '1i sleep 1; exit 1' app/run")

		var seconds []float64
		for range turns {
			began := time.Now()
			current.fails(current.upCommand(), "app is rolled back")
			seconds = append(seconds, time.Since(began).Seconds())
			current.serves(server.Address(), current.port, fmt.Sprint(turns+1))
		}

		b.Logf("seconds of a release that crashes: %.1f", seconds)
		b.ReportMetric(stats.Median(seconds), "crash-s")
		if slices.Max(seconds) > crashGoal {
			b.Errorf("the old version serves again after up to %.1f s; the goal is %d s", slices.Max(seconds), crashGoal)
		}
	})

	b.Run("new layer", func(b *testing.B) {
		const goal, megabytes = 0.45, 300

		previous, current, builder := newReleasers(b, "host1 app proxy db", "host2 app proxy", "host3 app proxy")
		compareReleases(b, previous, current, max(*rounds/4, 1), goal, func(r releaser, _ int) {
			r.run("sed -i 's/FROM box/FROM base-" + r.name + "/' app/Dockerfile")
			builder.Run(b, fmt.Sprintf(`mkdir /var/lib/base; cd /var/lib/base; head -c %d /dev/urandom >libraries
				printf 'FROM box\nCOPY libraries /\n' >Dockerfile; DOCKER_BUILDKIT=1 docker build --tag base-%s .; rm -r /var/lib/base`,
				int(megabytes*1e6), r.name))
		})
	})
}
