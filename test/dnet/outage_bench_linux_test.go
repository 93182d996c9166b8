package dnet

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

var spinners = flag.Int("spinners", runtime.NumCPU(), "how many busy loops BenchmarkGoalNoFalseRemoval starts; fewer on a machine that is busy already")

// BenchmarkGoalHostDown measures how long new connections to a VIP, and DNS answers, take to avoid a host that has failed. If that
// host runs the only etcd member, the other has no quorum. It needs programs with the intervals of a release.
func BenchmarkGoalHostDown(b *testing.B) {
	drop := func(hook, match string) func(*machine) {
		return func(m *machine) {
			run(m.t, m.host, "nft", "table inet fault { chain cut { type filter hook "+hook+" priority -200; "+match+" drop; }; }")
		}
	}
	for _, fault := range []struct {
		name   string
		strike func(*machine)
	}{
		{"power loss", (*machine).powerOff},
		{"one-way partition", drop("output", "oifname eth0")},
		{"closed tunnel", drop("input", "iifname eth0 meta l4proto udp")},
		{"boot without the daemon", (*machine).bootWithoutDaemon},
	} {
		for _, quorum := range []bool{true, false} {
			b.Run(fmt.Sprint(fault.name, "/quorum=", quorum), func(b *testing.B) {
				var vip, names time.Duration
				for b.Loop() {
					v, n := timeToAvoid(b, fault.strike, quorum)
					vip, names = max(vip, v), max(names, n)
				}
				b.ReportMetric(vip.Seconds(), "s-VIP")
				b.ReportMetric(names.Seconds(), "s-DNS")
				if max(vip, names) > 3*time.Second {
					b.Errorf("new connections went to the host for %v, and DNS named it for %v; want at most 3s", vip, names)
				}
			})
		}
	}
}

// bootWithoutDaemon gives the host's link and address to an empty namespace, which answers pings and has no tunnel.
func (m *machine) bootWithoutDaemon() {
	m.t.Helper()
	booted := kerneltest.NewNamespace(m.t)
	address := strings.Fields(run(m.t, m.host, "ip", "-4", "-brief", "address", "show", "eth0"))[2]
	m.stop(syscall.SIGKILL)
	run(m.t, m.host, "ip", "link", "set", "eth0", "netns", booted)
	run(m.t, booted, "sh", "-ec", "ip address add "+address+" dev eth0; ip link set eth0 up")
}

// backendsByDNS returns the addresses that a container gets for the backends of a service.
func backendsByDNS(namespace, service string) (addresses []string, err error) {
	err = kerneltest.Do(namespace, func() error {
		answer, _, err := (&dns.Client{Timeout: kerneltest.Limit}).Exchange(new(dns.Msg).SetQuestion("tasks."+service+".", dns.TypeA), "127.0.0.11:53")
		if err != nil {
			return err
		}
		for _, record := range answer.Answer {
			addresses = append(addresses, dns.Field(record, 1))
		}
		return nil
	})
	return addresses, err
}

// timeToAvoid returns the time from a fault until the start of the first 20 connections in a row that succeed, and until the first
// DNS answer without the host's backend.
func timeToAvoid(b *testing.B, strike func(*machine), quorum bool) (vip, names time.Duration) {
	hosts := newCluster(b, 2)
	failing, survivor, name := hosts[0], hosts[1], "rack1"
	if quorum {
		failing, survivor, name = survivor, failing, "rack2"
	}
	hosts[0].dnet("network", "create", "--driver", "overlay", "--internal", "--subnet", "10.9.0.0/24", "app")
	hosts[0].dnet("service", "create", "--ip", "10.9.0.100", "web.app")
	for m, name := range map[*machine]string{failing: "far", survivor: "near"} {
		m.connect("app", name, "--service", "web")
		kerneltest.Serve(b, m.dnet("sandbox", "key", name), name, 80)
	}
	survivor.connect("app", "client")
	client, near := survivor.dnet("sandbox", "key", "client"), []string{survivor.address("app", "near")}
	survivor.answeredBy(client, "10.9.0.100:80", "far", "near")
	survivor.says(name+"=up", "cluster", "ls", "--format", "{{.Name}}={{.Status}}")
	if both, err := backendsByDNS(client, "web"); len(both) != 2 {
		b.Fatalf("before the fault, DNS answers %q: %v", both, err)
	}
	struck := time.Now()
	strike(failing)
	if !quorum && failing.daemon != nil {
		failing.stop(syscall.SIGKILL) // etcd would still answer beside a closed tunnel
	}
	for ; vip == 0 || names == 0; time.Sleep(20 * time.Millisecond) {
		if got, _ := backendsByDNS(client, "web"); names == 0 && slices.Equal(got, near) {
			names = time.Since(struck)
		}
		took := time.Since(struck)
		if vip == 0 && onlyAnswers(client, "10.9.0.100:80", 50*time.Millisecond, "near") == nil {
			vip = took
		}
		if took > kerneltest.Limit {
			b.Fatalf("the host is never avoided: by the VIP after %v, by DNS after %v", vip, names)
		}
	}
	for _, m := range hosts {
		if m.daemon != nil {
			m.stop(syscall.SIGKILL) // or it waits for the store when it leaves
		}
	}
	return vip, names
}

// cpuTicks returns how long the machine's CPUs have been idle, and how long they have run.
func cpuTicks(b *testing.B) (idle, all float64) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		b.Fatal(err)
	}
	const idleField, waitField, stealField = 3, 4, 7 // proc_stat(5)
	for i, field := range strings.Fields(string(text))[1 : stealField+2] {
		ticks, err := strconv.ParseFloat(field, 64)
		if err != nil {
			b.Fatal(err)
		}
		all += ticks
		if i == idleField || i == waitField {
			idle += ticks
		}
	}
	return idle, all
}

// lossyCluster returns three hosts that drop 2 % of what they receive, and the namespace of a client on each. Every host has a backend
// in each network, of a service with the network's name. Only the first network is encrypted.
func lossyCluster(b *testing.B, networks []string) (hosts []*machine, clients []string) {
	hosts = newCluster(b, 3)
	for i, network := range networks {
		hosts[0].dnet("network", "create", "--driver", "overlay", "--internal", fmt.Sprint("--encrypt=", i == 0), network)
	}
	for i, m := range hosts {
		m.keep(len(hosts))
		client := fmt.Sprint("client", i)
		m.dnet("container", "create", client)
		for _, network := range networks {
			m.connect(network, fmt.Sprint(network, i), "--service", network)
			m.dnet("network", "connect", network, client)
		}
		clients = append(clients, m.dnet("sandbox", "key", client))
	}
	for _, m := range hosts {
		run(b, m.host, "nft", "table inet loss { chain drops { type filter hook prerouting priority -500; "+
			"iifname eth0 counter numgen random mod 100 < 2 counter drop; }; }")
	}
	return hosts, clients
}

// BenchmarkGoalNoFalseRemoval wants no host to be taken for down in 10 minutes with all cores busy and 2 % loss each way. It needs
// programs with the intervals of a release.
func BenchmarkGoalNoFalseRemoval(b *testing.B) {
	const duration, removal = 10 * time.Minute, "a host answers no probes"
	networks := []string{"secret", "plain"}
	for b.Loop() {
		hosts, clients := lossyCluster(b, networks)
		complete := func() (errs error) {
			for i, client := range clients {
				for _, service := range networks {
					if got, err := backendsByDNS(client, service); len(got) != len(hosts) {
						errs = errors.Join(errs, fmt.Errorf("host %d has the backends %q of %s", i+1, got, service), err)
					}
				}
			}
			return errs
		}
		hosts[0].await("all backends", complete, hosts[0].daemon.log)
		ctx, stop := context.WithCancel(b.Context())
		for range *spinners {
			spinner := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
			spinner.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			if err := kerneltest.StartChild(spinner); err != nil {
				b.Fatal(err)
			}
			b.Cleanup(func() { _ = spinner.Wait() })
		}
		idleBefore, allBefore := cpuTicks(b)
		for start := time.Now(); time.Since(start) < duration; time.Sleep(time.Second) {
			if err := complete(); err != nil {
				b.Errorf("after %v: %v", time.Since(start), err)
			}
		}
		idle, all := cpuTicks(b)
		stop()
		var got, dropped float64
		for _, m := range hosts {
			if log := m.daemon.log.String(); strings.Contains(log, removal) {
				b.Errorf("a false removal:\n%s", log)
			}
			counters := regexp.MustCompile(`packets (\d+)`).FindAllStringSubmatch(run(b, m.host, "nft", "list", "table", "inet", "loss"), 2)
			for i, sum := range []*float64{&got, &dropped} {
				count, _ := strconv.ParseFloat(counters[i][1], 64) // digits
				*sum += count
			}
		}
		busy := 100 - 100*(idle-idleBefore)/(all-allBefore)
		b.ReportMetric(100*dropped/got, "%loss")
		b.ReportMetric(busy, "%busy")
		if busy < 95 || dropped < 0.015*got {
			b.Errorf("the CPUs were %.0f %% busy, and %.0f of %.0f packets were lost: too little for the goal", busy, dropped, got)
		}
		run(b, hosts[2].host, "ip", "link", "set", "eth0", "down") // both ways of looking do see a removal
		hosts[0].await("a true removal", func() error {
			if complete() == nil || !strings.Contains(hosts[0].daemon.log.String(), removal) {
				return errors.New("there is none")
			}
			return nil
		}, hosts[0].daemon.log)
		for _, m := range hosts {
			m.stop(syscall.SIGKILL)
		}
	}
}
