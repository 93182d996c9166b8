package systemd

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/docker/libnetwork/test/stats"
)

// Limits for the median of the ratios of this tree's time to the previous release's.
const (
	// slowest is the goal.
	slowest = 1.10
	// slowestRecreated applies to a Docker container whose name has an address held for it. That misses the goal, because
	// the plugin identifies the container by an inspect request that times out.
	slowestRecreated = 1.30
)

const dockerRun = "docker run -d --name $name --network shop --label app=web nginx sleep 100"

// twoReleases returns two Docker hosts with an overlay network each. The first has the previous release.
func twoReleases(b *testing.B) *cluster {
	c := newCluster(b, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker")
	c.hosts[1].download(b, "LIBNETWORK_DEB")
	c.follow(b, "Install")
	c.follow(b, "Connect Docker")
	for _, h := range c.hosts {
		h.Run(b, `
			dnet cluster init
			dnet network create --driver overlay shop
			docker network create -d dnet --ipam-driver null -o network=shop shop
			docker run -d --network shop nginx`)
	}
	return c
}

// BenchmarkGuardRecreate is BenchmarkGoalStart for a Docker container that replaces one of the same name.
func BenchmarkGuardRecreate(b *testing.B) {
	twoReleases(b).compare(b, 40, slowestRecreated, "name=timed", dockerRun, "docker rm -f $name")
}

// BenchmarkGoalStart compares how long a container waits for its network on two hosts, one with each release. They take turns.
func BenchmarkGoalStart(b *testing.B) {
	c := twoReleases(b)
	b.Run("docker run", func(b *testing.B) {
		c.compare(b, 40, slowest, "name=timed${EPOCHREALTIME/.}", dockerRun, "docker rm -f $name")
	})
	for _, plugin := range []struct{ name, program, settings string }{
		{"CNI ADD with the daemon", "dnet-cni-client", `"driver": "overlay", "network": "shop", "socket": "/run/libnetwork/dnet.sock"`},
		{"CNI ADD alone", "dnet-cni", `"subnets": ["10.85.0.0/16"]`},
	} {
		call := func(verb, pod string) string {
			return fmt.Sprintf(`CNI_COMMAND=%s CNI_CONTAINERID=%s CNI_NETNS=/run/netns/%[2]s CNI_IFNAME=eth0 CNI_PATH=/usr/lib/cni /usr/lib/cni/%s `+
				`<<<'{"cniVersion": "1.0.0", "name": "pods", "type": "%[3]s", %s}'`, verb, pod, plugin.program, plugin.settings)
		}
		for _, h := range c.hosts { // the first container also creates the network
			h.Run(b, "ip netns add "+plugin.program+"; "+call("ADD", plugin.program))
		}
		b.Run(plugin.name, func(b *testing.B) {
			c.compare(b, 100, slowest, "ip netns add pod", call("ADD", "pod"), call("DEL", "pod")+"; ip netns delete pod")
		})
	}
}

// compare times a command on the first two hosts.
func (c *cluster) compare(b *testing.B, pairs int, limit float64, before, timed, after string) {
	// The pause lets the kernel finish deleting what the other host has had.
	script := fmt.Sprintf("%s; sleep 0.1; from=${EPOCHREALTIME/.}; %s >/dev/null; echo $((${EPOCHREALTIME/.} - from)); { %s; } >/dev/null", before, timed, after)
	var previous, current, ratios []float64
	for b.Loop() {
		for i := range pairs {
			var took [2]float64
			for _, n := range []int{i % 2, 1 - i%2} {
				microseconds, err := strconv.ParseFloat(c.hosts[n].Run(b, script), 64)
				check(b, err)
				took[n] = microseconds / 1000
			}
			previous, current, ratios = append(previous, took[0]), append(current, took[1]), append(ratios, took[1]/took[0])
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(stats.Median(previous), "previous-ms")
	b.ReportMetric(stats.Median(current), "ms")
	b.ReportMetric(stats.Median(ratios), "ratio")
	if stats.Median(ratios) > limit {
		b.Errorf("takes %.2f times as long as in the previous release (%.1f and %.1f ms); the limit is %.2f", stats.Median(ratios), stats.Median(current), stats.Median(previous), limit)
	}
}
