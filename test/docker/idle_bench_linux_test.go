package docker

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// settleTime is how long hosts get to finish their start. Heartbeats end with the first one after all probes are answered.
	settleTime = 30 * time.Second
	idleTime   = time.Minute
)

// idleCost is what a host uses: CPU seconds, wake-ups, and bytes sent and received.
type idleCost struct {
	cpu, wakeups, bytes float64
	// byProgram has the CPU seconds of each program.
	byProgram map[string]float64
}

// usedSoFar returns the mean of what the hosts have used since they started.
func usedSoFar(b *testing.B, hosts []*testhost.Host) idleCost {
	used, count := idleCost{byProgram: make(map[string]float64)}, float64(len(hosts))
	for _, h := range hosts {
		for _, u := range h.Usage() {
			used.cpu += u.CPU.Seconds() / count
			used.byProgram[u.Program] += u.CPU.Seconds() / count
			used.wakeups += float64(u.Wakeups) / count
		}
		var links []struct {
			Stats64 struct{ RX, TX struct{ Bytes float64 } }
		}
		ok(b, json.Unmarshal([]byte(testhost.Run(b, h.Namespace, "ip", "-json", "-statistics", "link", "show", rackLink)), &links))
		used.bytes += (links[0].Stats64.RX.Bytes + links[0].Stats64.TX.Bytes) / count
	}
	return used
}

// idleCosts returns, for each group, what a mean host uses per second at rest. All groups are measured at the same time.
func idleCosts(b *testing.B, groups ...[]*testhost.Host) (costs []idleCost) {
	start := time.Now().Add(settleTime)
	time.Sleep(time.Until(start))
	for _, hosts := range groups {
		costs = append(costs, usedSoFar(b, hosts))
	}
	time.Sleep(time.Until(start.Add(idleTime)))
	for i, hosts := range groups {
		was, is, seconds := costs[i], usedSoFar(b, hosts), time.Since(start).Seconds()
		for program := range is.byProgram {
			is.byProgram[program] = (is.byProgram[program] - was.byProgram[program]) / seconds
		}
		costs[i] = idleCost{(is.cpu - was.cpu) / seconds, (is.wakeups - was.wakeups) / seconds, (is.bytes - was.bytes) / seconds, is.byProgram}
		if costs[i].cpu <= 0 || costs[i].wakeups <= 0 {
			b.Fatalf("no running program was measured: %v", costs[i])
		}
	}
	return costs
}

// reportFootprint prints the memory and disk usage of the hosts, averaged over them.
func reportFootprint(b *testing.B, hosts ...*testhost.Host) {
	var resident, anonymous, files int
	for _, h := range hosts {
		for _, u := range h.Usage() {
			resident, anonymous = resident+u.ResidentKiB, anonymous+u.AnonymousKiB
		}
		var kib int
		_, err := fmt.Sscan(testhost.Run(b, h.Namespace, "du", "-skx", h.Dir), &kib)
		ok(b, err)
		files += kib
	}
	mib := func(kib int) float64 { return float64(kib) / 1024 / float64(len(hosts)) }
	fmt.Printf("dnet: %.0f MiB resident, %.0f of them anonymous; %.1f MiB of files\n", mib(resident), mib(anonymous), mib(files))
}

func (c idleCost) gigabytesADay() float64 { return c.bytes * (24 * time.Hour).Seconds() / 1e9 }

func (c idleCost) String() string {
	var programs []string
	for _, name := range slices.Sorted(maps.Keys(c.byProgram)) {
		programs = append(programs, fmt.Sprintf("%s %.2f", name, 60*c.byProgram[name]))
	}
	return fmt.Sprintf("%.2f CPU s a minute (%s), %.0f wake-ups a second, %.2f GB a day", 60*c.cpu, strings.Join(programs, ", "), c.wakeups, c.gigabytesADay())
}

// BenchmarkGoalIdleHost counts the wake-ups of a host that is in no cluster, and has one container with a published port.
func BenchmarkGoalIdleHost(b *testing.B) {
	const maxWakeups = 5 // a second
	kerneltest.RequireRoot(b)
	ok(b, mountProc())
	for b.Loop() {
		d := newRack(b).daemons(1, "")[0]
		d.dnet("network create local")
		d.container("local", "server", "--publish 81:80")
		cost := idleCosts(b, []*testhost.Host{d.scratch})[0]
		reportFootprint(b, d.scratch)
		fmt.Printf("dnet: %v\n", cost)
		b.ReportMetric(cost.wakeups, "wakeups/s")
		if cost.wakeups > maxWakeups {
			b.Errorf("an idle host takes %v; want at most %d wake-ups", cost, maxWakeups)
		}
	}
}

// BenchmarkGuardIdleMember compares three idle etcd members with three idle managers of a Docker Swarm. Each host has one container
// on an overlay network. Ours are backends of a published service, and their network is encrypted. It needs programs with the
// intervals of a release.
func BenchmarkGuardIdleMember(b *testing.B) {
	// The limits are a little above the measured mean of the three hosts, to catch a regression.
	const maxCPU, maxGigabytes = 2.1, 0.53
	kerneltest.RequireRoot(b)
	ok(b, mountProc())
	for b.Loop() {
		members := newRack(b).etcdMembers()
		costs := idleCosts(b, members, newRack(b).swarmManagers())
		reportFootprint(b, members...)
		ours, theirs := costs[0], costs[1]
		fmt.Printf("dnet: %v\nSwarm: %v\n", ours, theirs) // a benchmark that fails reports no metrics
		ratio := ours.cpu / theirs.byProgram["dockerd"]   // without containerd, which a host would run beside dnet too
		b.ReportMetric(ratio, "cpu/swarm")
		if ratio > maxCPU {
			b.Errorf("a member takes %.2f times the CPU time of a Swarm manager; want at most %v", ratio, maxCPU)
		}
		b.ReportMetric(ours.gigabytesADay(), "GB/day")
		if ours.gigabytesADay() > maxGigabytes {
			b.Errorf("a member sends and receives %.2f GB a day; want at most %v", ours.gigabytesADay(), maxGigabytes)
		}
	}
}

// etcdMembers starts a cluster of three hosts, each with a backend of a published service.
func (r *rack) etcdMembers() (hosts []*testhost.Host) {
	daemons := r.daemons(3, "")
	daemons[0].dnet("network create --driver overlay app")
	for i, d := range daemons {
		d.container("app", fmt.Sprint("web", i), "--service web --publish-service 82:80")
		hosts = append(hosts, d.scratch)
	}
	ok(r.b, testhost.Await(awaitLimit, "three etcd members", func() error {
		if out, err := daemons[0].try("cluster ls --format {{.Store}}"); err != nil || strings.Count(out, "true") != len(daemons) {
			return errors.Join(err, errors.New(out))
		}
		return nil
	}))
	return hosts
}

// swarmManagers starts a Docker Swarm of three managers, each with a container on an overlay network.
func (r *rack) swarmManagers() (hosts []*testhost.Host) {
	var join []string
	for i := range 3 {
		s := newHost(r.b)
		address := r.address(r.plug(s.Host)).String()
		s.startEngine()
		s.importImage()
		if join == nil {
			s.dockerDo("swarm", "init", "--advertise-addr", address)
			s.dockerDo("network", "create", "--driver", "overlay", "--attachable", "app")
			join = []string{"swarm", "join", "--token", s.dockerDo("swarm", "join-token", "--quiet", "manager"), address + ":2377"}
		} else {
			s.dockerDo(join...)
		}
		s.dockerDo("run", "--detach", "--name", fmt.Sprint("web", i), "--network", "app", image, "sleep", "3600")
		hosts = append(hosts, s.scratch)
	}
	return hosts
}
