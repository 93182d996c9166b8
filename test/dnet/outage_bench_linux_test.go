package dnet

import (
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// BenchmarkGoalHostDown measures how long new connections to a VIP take to avoid a host that has failed. The host runs the only
// etcd member, so the other has no quorum. It needs programs with the intervals of a release.
func BenchmarkGoalHostDown(b *testing.B) {
	drop := func(hook, match string) func(*machine) {
		return func(m *machine) {
			run(b, m.host, "nft", "table inet fault { chain cut { type filter hook "+hook+" priority -200; "+match+" drop; }; }")
		}
	}
	for _, fault := range []struct {
		name   string
		strike func(*machine)
	}{
		{"power loss", (*machine).powerOff},
		{"one-way partition", drop("output", "oifname eth0")},
		{"closed tunnel", drop("input", "iifname eth0 meta l4proto udp")},
	} {
		b.Run(fault.name, func(b *testing.B) {
			var total time.Duration
			for b.Loop() {
				total += timeToAvoid(b, fault.strike)
			}
			mean := total / time.Duration(b.N)
			if b.ReportMetric(mean.Seconds(), "s"); mean > 3*time.Second {
				b.Errorf("new connections went to the host for %v, want at most 3s", mean)
			}
		})
	}
}

// timeToAvoid returns the time from a fault until the start of the first 20 connections in a row that succeed.
func timeToAvoid(b *testing.B, strike func(*machine)) time.Duration {
	hosts := newCluster(b, 2)
	failing, survivor := hosts[0], hosts[1]
	failing.dnet("network", "create", "--driver", "overlay", "--internal", "--subnet", "10.9.0.0/24", "app")
	failing.dnet("service", "create", "--ip", "10.9.0.100", "web.app")
	for m, name := range map[*machine]string{failing: "far", survivor: "near"} {
		m.connect("app", name, "--service", "web")
		kerneltest.Serve(b, m.dnet("sandbox", "key", name), name, 80)
	}
	survivor.connect("app", "client")
	client := survivor.dnet("sandbox", "key", "client")
	survivor.answeredBy(client, "10.9.0.100:80", "far", "near")
	survivor.says("rack1=up", "cluster", "ls", "--format", "{{.Name}}={{.Status}}")
	strike(failing)
	struck := time.Now()
	for range kerneltest.Poll(kerneltest.Limit) {
		if took := time.Since(struck); onlyAnswers(client, "10.9.0.100:80", 50*time.Millisecond, "near") == nil {
			survivor.stop(syscall.SIGKILL) // or it waits for the store when it leaves
			return took
		}
	}
	b.Fatal("the host is never avoided")
	return 0
}
