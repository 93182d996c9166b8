package systemd

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/docker/libnetwork/test/stats"
)

// Upper limits for the median ratio of two measured times.
const (
	// slowest limits the time of this tree, relative to the previous release.
	slowest = 1.10
	// slowestHeld limits the start time of a recreated container with the option holder, relative to a new container.
	slowestHeld = 1.03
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

// BenchmarkGoalStart compares how long a container waits for its network on two hosts, one with each release. They take turns.
func BenchmarkGoalStart(b *testing.B) {
	c := twoReleases(b)
	b.Run("docker run", func(b *testing.B) {
		c.compare(b, 40, slowest, "name=timed${EPOCHREALTIME/.}", dockerRun, "docker rm -f $name")
	})
	b.Run("docker run again", func(b *testing.B) { c.compare(b, 40, slowest, "name=timed", dockerRun, "docker rm -f $name") })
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

// BenchmarkGoalHolder compares two start times on one host: a container that gets its old address through the option holder,
// and a new container.
func BenchmarkGoalHolder(b *testing.B) {
	const run = "docker run -d --name $name --network name=shop,driver-opt=holder=$name nginx sleep 100"
	h := twoReleases(b).hosts[1]
	addressOf := func() string {
		return h.Run(b, "name=timed; "+run+" >/dev/null; docker inspect -f '{{.NetworkSettings.Networks.shop.IPAddress}}' $name; docker rm -f $name >/dev/null")
	}
	before := addressOf()
	names := []string{"name=timed${EPOCHREALTIME/.}", "name=timed"}
	compareTurns(b, 60, slowestHeld, "new", func(side int) string { return h.Run(b, timing(names[side], run, "docker rm -f $name")) })
	if after := addressOf(); after != before {
		b.Errorf("the holder had %s, and now has %s", before, after)
	}
}

// compare times a command on the first two hosts.
func (c *cluster) compare(b *testing.B, pairs int, limit float64, before, timed, after string) {
	compareTurns(b, pairs, limit, "previous", func(side int) string { return c.hosts[side].Run(b, timing(before, timed, after)) })
}

// timing returns a script that prints how many microseconds a command takes. The script pauses first, so that the kernel can
// finish deleting the previous turn's links.
func timing(before, timed, after string) string {
	return fmt.Sprintf("%s; sleep 0.1; from=${EPOCHREALTIME/.}; %s >/dev/null; echo $((${EPOCHREALTIME/.} - from)); { %s; } >/dev/null", before, timed, after)
}

// compareTurns measures sides 0 and 1 in turns, and compares side 1 with side 0, whose name is base. The callback runs one
// side, and returns the output of a timing script.
func compareTurns(b *testing.B, pairs int, limit float64, base string, measure func(side int) string) {
	var previous, current, ratios []float64
	for b.Loop() {
		for i := range pairs {
			var took [2]float64
			for _, n := range []int{i % 2, 1 - i%2} {
				microseconds, err := strconv.ParseFloat(measure(n), 64)
				check(b, err)
				took[n] = microseconds / 1000
			}
			previous, current, ratios = append(previous, took[0]), append(current, took[1]), append(ratios, took[1]/took[0])
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(stats.Median(previous), base+"-ms")
	b.ReportMetric(stats.Median(current), "ms")
	b.ReportMetric(stats.Median(ratios), "ratio")
	if stats.Median(ratios) > limit {
		b.Errorf("takes %.2f times as long as the %s one (%.1f and %.1f ms); the limit is %.2f", stats.Median(ratios), base, stats.Median(current), stats.Median(previous), limit)
	}
}
