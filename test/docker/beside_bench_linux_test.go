package docker

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// cpuOf returns the CPU time that the named programs on the site's host, and their children that have exited, use during fn.
func (s *site) cpuOf(fn func(), programs ...string) time.Duration {
	used := func() (sum time.Duration) {
		for _, u := range s.scratch.Usage() {
			if slices.Contains(programs, u.Program) {
				sum += u.CPU + u.ChildrenCPU
			}
		}
		return sum
	}
	before := used()
	if before == 0 {
		s.t.Fatalf("none of %q runs", programs)
	}
	fn()
	return used() - before
}

// BenchmarkGoalOutsideName measures the CPU time that dnetd and dockerd together spend on a Docker container's repeated
// query for an outside name. It compares an overlay network with Docker's bridge.
func BenchmarkGoalOutsideName(b *testing.B) {
	const turns, queries = 10, 200
	s := newDNSSite(b)
	s.dockerDo("network", "create", "plain")
	namespaces := []string{s.box("ours", "--network", "app"), s.box("plain", "--network", "plain")}
	ask := func() error {
		for range queries {
			reply, err := dns.Exchange(new(dns.Msg).SetQuestion("www.example.", dns.TypeA), fixture.Embedded)
			if err != nil {
				return err
			}
			if len(reply.Answer) != 1 {
				return fmt.Errorf("the reply is %v", reply)
			}
		}
		return nil
	}
	for b.Loop() {
		var each [2]time.Duration
		for range turns {
			for i, namespace := range namespaces {
				each[i] += s.cpuOf(func() { ok(b, kerneltest.Do(namespace, ask)) }, "dnetd", "dockerd") / (turns * queries)
			}
		}
		b.ReportMetric(float64(each[0].Microseconds()), "dnet-µs")
		b.ReportMetric(float64(each[1].Microseconds()), "bridge-µs")
		if each[0] >= each[1] {
			b.Errorf("a query takes %v of CPU time, and %v on Docker's bridge", each[0], each[1])
		}
	}
}

// BenchmarkGoalForeignContainer measures the CPU time that the daemon spends while a container on Docker's own bridge is
// started and removed. It separately reports the CPU time that an idle cluster member uses in the same period.
func BenchmarkGoalForeignContainer(b *testing.B) {
	const containers, limit = 20, 15 * time.Millisecond
	for _, firewall := range []string{"nftables", "iptables"} {
		b.Run(firewall, func(b *testing.B) {
			s := newFirewallSite(b)
			settings := s.folder + "/settings.toml"
			ok(b, os.WriteFile(settings, fmt.Appendf(nil, "[daemon]\nfirewallbackend = %q\n", firewall), 0o600))
			s.startDaemon("--plugin", "cluster", "--cfg-file", settings)
			s.startEngine()
			s.publish()
			s.dockerDo("network", "create", "plain")
			s.run("resident", "--network", "plain")
			s.await("the service", func() error { _, err := get(s.Neighbor, servicePort); return err })
			kinds := [][]string{nil, {"--network", "plain"}, {"--network", "plain", "--publish", "81:80"}}
			for b.Loop() {
				began := time.Now()
				total := s.cpuOf(func() {
					for i := range containers {
						s.run("foreign", kinds[i%len(kinds)]...)
						s.dockerDo("rm", "--force", "foreign")
					}
				}, "dnetd")
				rest := s.cpuOf(func() { <-time.After(time.Since(began)) }, "dnetd")
				each := (total - rest) / containers
				b.ReportMetric(rest.Seconds()*1000/containers, "rest-ms")
				b.ReportMetric(each.Seconds()*1000, "cpu-ms")
				if each > limit {
					b.Errorf("a container costs the daemon %v of CPU time, want at most %v", each, limit)
				}
			}
		})
	}
}
