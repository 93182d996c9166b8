package dnet

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/stats"
)

// flat is how much more a large cluster may cost than a small one.
const flat = 1.5

// startContainer creates a container in the network app.
func (a asker) startContainer(b *testing.B, name string) {
	b.Helper()
	if _, err := a.CreateSandbox(b.Context(), httpapi.SandboxCreate{ContainerID: name}); err != nil {
		b.Fatal(err)
	}
	if _, err := a.Connect(b.Context(), "app", httpapi.NetworkConnect{Container: name}); err != nil {
		b.Fatal(err)
	}
}

// cycle starts and stops a container.
func (a asker) cycle(b *testing.B, name string) {
	b.Helper()
	a.startContainer(b, name)
	if err := a.DeleteSandbox(b.Context(), name, true); err != nil {
		b.Fatal(err)
	}
}

// cpuTime returns what a daemon has used, in user space and in the kernel.
func (m *machine) cpuTime() time.Duration {
	m.t.Helper()
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^m.daemon.Process.Pid<<3|2), &used); err != nil { // the clock of clock_getcpuclockid(3)
		m.t.Fatal(err)
	}
	return time.Duration(used.Nano())
}

// BenchmarkGuardCycleAmongMany compares the CPU time that both daemons of a cluster take for a container's start and stop, beside 100
// and 1,000 others on its host and network. It measures two clusters in turns and takes medians, because a machine's speed drifts.
func BenchmarkGuardCycleAmongMany(b *testing.B) {
	const rounds, cycles = 7, 50
	const most = 1.8 // the goal of 1.5 is missed, and this guards the current figure of 1.6
	sizes := [2]int{100, 1000}
	for b.Loop() {
		clusters := [2][]*machine{newCrowdedCluster(b, sizes[0]), newCrowdedCluster(b, sizes[1])}
		time.Sleep(5 * time.Second) // IPv6 autoconfiguration ends
		samples := make(map[string][]float64)
		add := func(unit string, value float64) { samples[unit] = append(samples[unit], value) }
		for round := range rounds {
			var total [2]float64
			for i, hosts := range clusters {
				here, there := hosts[0].cpuTime(), hosts[1].cpuTime()
				hosts[0].cycleMany(b, fmt.Sprint("cycle", round), cycles)
				time.Sleep(time.Second) // the last addresses are released
				here, there = (hosts[0].cpuTime()-here)/cycles, (hosts[1].cpuTime()-there)/cycles
				add(fmt.Sprint("ms-here/", sizes[i]), here.Seconds()*1000)
				add(fmt.Sprint("ms-there/", sizes[i]), there.Seconds()*1000)
				total[i] = (here + there).Seconds()
			}
			add("ratio", total[1]/total[0])
		}
		for unit, values := range samples {
			b.ReportMetric(stats.Median(values), unit)
		}
		b.Logf("ratios: %.2f", samples["ratio"])
		if ratio := stats.Median(samples["ratio"]); ratio > most {
			b.Errorf("a cycle takes %.2f times as much CPU time beside 1,000 containers as beside 100; want at most %v", ratio, most)
		}
	}
}

// cycleMany starts and stops count containers, one after the other.
func (m *machine) cycleMany(b *testing.B, prefix string, count int) {
	c := m.client()
	defer c.Close()
	for i := range count {
		c.cycle(b, fmt.Sprint(prefix, "-", i))
	}
}

// newCrowdedCluster creates a cluster of two hosts, with the given number of containers on the first and one on the second.
func newCrowdedCluster(b *testing.B, containers int) []*machine {
	hosts := newCluster(b, 2)
	hosts[0].dnet("network", "create", "--driver", "overlay", "--subnet", "10.9.0.0/16", "app")
	hosts[1].connect("app", "far")
	c := hosts[0].client()
	defer c.Close()
	for i := range containers {
		c.startContainer(b, fmt.Sprint("other", i))
	}
	return hosts
}

// storeBytes returns what each host's daemon has sent to etcd and got from it, with IP headers.
func storeBytes(b *testing.B, hosts []*machine) (each []float64) {
	b.Helper()
	for _, m := range hosts {
		found := regexp.MustCompile(`bytes (\d+)`).FindStringSubmatch(run(b, m.host, "nft", "list", "counter", "inet", "bench", "store"))
		count, err := strconv.ParseFloat(found[1], 64)
		if err != nil {
			b.Fatal(err)
		}
		each = append(each, count)
	}
	return each
}

// storeTraffic returns a host's mean bytes per idle second, and per cycle of a container on the first host: for the others, and for all.
func storeTraffic(b *testing.B, hosts []*machine) map[string]float64 {
	const cycles = 20
	for _, m := range hosts {
		m.await("all hosts to be up", func() error {
			if out := m.dnet("cluster", "ls", "--format", "{{.Status}}"); strings.Count(out, "up") < len(hosts)-1 {
				return fmt.Errorf("they are %q", out)
			}
			return nil
		}, m.daemon.log)
	}
	time.Sleep(25 * time.Second) // heartbeats end with the first one after all probes are answered
	during := func(do func()) (first, others, seconds float64) {
		before, start := storeBytes(b, hosts), time.Now()
		do()
		seconds = time.Since(start).Seconds()
		after := storeBytes(b, hosts)
		for i := 1; i < len(hosts); i++ {
			others += after[i] - before[i]
		}
		return after[0] - before[0], others, seconds
	}
	count := float64(len(hosts))
	first, others, seconds := during(func() { time.Sleep(30 * time.Second) })
	idleFirst, idleOthers := first/seconds, others/seconds
	c := hosts[0].client()
	defer c.Close()
	first, others, seconds = during(func() {
		for i := range cycles {
			c.cycle(b, fmt.Sprint("cycle", len(hosts), "-", i))
			time.Sleep(time.Second) // or hosts acknowledge several at once
		}
	})
	first, others = (first-idleFirst*seconds)/cycles, (others-idleOthers*seconds)/cycles
	return map[string]float64{"B/s-idle": (idleFirst + idleOthers) / count, "B/cycle-others": others / (count - 1), "B/cycle-all": (first + others) / count}
}

// BenchmarkGoalStoreTraffic compares a host's traffic with etcd among 3 and 30 hosts, each with a container in one network. It needs
// programs with the intervals of a release.
func BenchmarkGoalStoreTraffic(b *testing.B) {
	for b.Loop() {
		hosts := newHosts(b, 30)
		line, joined := joinLine(b, hosts[0].dnet("cluster", "init")), 0
		hosts[0].dnet("network", "create", "--driver", "overlay", "--internal", "-o", "encrypted=false", "--subnet", "10.9.0.0/16", "app")
		among := func(count int) map[string]float64 {
			for ; joined < count; joined++ {
				m := hosts[joined]
				if joined > 0 {
					m.dnet(line...)
				}
				m.connect("app", fmt.Sprint("first", joined))
				run(b, m.host, "nft", `table inet bench { counter store {}; `+
					`chain sent { type filter hook output priority 0; tcp dport 2387 counter name "store"; }; `+
					`chain got { type filter hook input priority 0; tcp sport 2387 counter name "store"; }; }`)
			}
			traffic := storeTraffic(b, hosts[:count])
			for unit, bytes := range traffic {
				b.ReportMetric(bytes, fmt.Sprint(unit, "/", count))
			}
			return traffic
		}
		few, many := among(3), among(len(hosts))
		b.Log(few, many) // a benchmark that fails reports no metrics
		for unit := range few {
			if few[unit] <= 0 || many[unit] > flat*few[unit] {
				b.Errorf("%s: %.0f among 3 hosts and %.0f among %d; want at most %v times as much", unit, few[unit], many[unit], len(hosts), flat)
			}
		}
	}
}
