package dnet

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// replicatedSite has one replica of the published service "proxy" and one of "app" on each of three hosts. A replica answers with the
// number of its host.
type replicatedSite struct {
	t       *testing.T
	hosts   []*machine
	visitor string
}

var (
	allHosts4 = []string{"192.0.2.1:8080", "192.0.2.2:8080", "192.0.2.3:8080"}
	allHosts6 = []string{"[2001:db8::1]:8080", "[2001:db8::2]:8080", "[2001:db8::3]:8080"}
)

const appVIP = "10.9.0.200:80"

func newReplicatedSite(t *testing.T, setUp ...func(*machine)) replicatedSite {
	s := replicatedSite{t: t, hosts: newHosts(t, 3, setUp...)}
	first := s.hosts[0]
	line := joinLine(t, first.dnet("cluster", "init"))
	for _, m := range s.hosts[1:] {
		m.dnet(line...)
	}

	s.visitor = outside(t, first)
	first.dnet("network", "create", "--driver", "overlay", "--ipv6", "--subnet", "10.9.0.0/24", "--subnet", "fd00:9::/64", "site")
	first.dnet("service", "create", "--ip", "10.9.0.200", "app.site")
	first.dnet("service", "create", "--publish", "8080:80", "proxy.site")
	for i, m := range s.hosts {
		run(t, m.host, "ip", "route", "add", "default", "via", "2001:db8::fe")
		m.says("site", "network", "ls")
		for _, service := range []string{"app", "proxy"} {
			name := fmt.Sprint(service, i+1)
			m.connect("site", name, "--service", service)
			echo(t, m.dnet("sandbox", "key", name), fmt.Sprint(i+1))
		}
	}
	first.connect("site", "single")

	for _, addresses := range slices.Concat(allHosts4, allHosts6) {
		first.answeredBy(s.visitor, addresses, "1", "2", "3")
	}
	return s
}

// visit opens 20 connections to each address in turn. It counts the answers to the first address by host.
func (s replicatedSite) visit(namespace string, addresses []string, answers map[string]int) {
	s.t.Helper()
	pace := time.Tick(5 * time.Millisecond)
	for range 20 {
		for i, address := range addresses {
			c, err := dialEcho(namespace, address)
			if err != nil {
				s.t.Fatalf("connect to %s: %v", address, err)
			}
			_ = c.Close()
			if i == 0 {
				answers[c.by]++
			}
		}
		<-pace
	}
}

// awaitStaying uses all addresses until 40 consecutive connections to the first are answered by the first host.
func (s replicatedSite) awaitStaying(namespace string, addresses ...string) {
	s.t.Helper()
	s.hosts[0].await("connections that stay", func() error {
		answers := make(map[string]int)
		s.visit(namespace, addresses, answers)
		s.visit(namespace, addresses, answers)
		if answers["1"] != 40 {
			return fmt.Errorf("the answers to %s by host are %v", addresses[0], answers)
		}
		return nil
	}, s.hosts[0].daemon.log)
}

// wantSpread uses all addresses for a while, and then expects each host to answer its share of the connections to the first.
// With 400 connections, the limits are five standard deviations from a third.
func (s replicatedSite) wantSpread(when string, after time.Duration, namespace string, addresses ...string) {
	s.t.Helper()
	for start := time.Now(); time.Since(start) < after; {
		s.visit(namespace, addresses, make(map[string]int))
	}

	answers := make(map[string]int)
	for range 20 {
		s.visit(namespace, addresses, answers)
	}
	counts := slices.Sorted(maps.Values(answers))
	if len(counts) != 3 || counts[0] < 80 || counts[2] > 196 {
		s.t.Errorf("%s, the answers to %s by host are %v; want a third each", when, addresses[0], answers)
	}
}

// A connection stays on its host only while that leaves every replica its share.
func TestConnectionsStayWhileBalanced(t *testing.T) {
	kerneltest.NeedLong(t)
	s := newReplicatedSite(t)
	first := s.hosts[0]

	s.awaitStaying(first.dnet("sandbox", "key", "proxy1"), appVIP)
	first.explains("proxy1", "app:80", `on this host (the client is a replica of "proxy"`)
	s.wantSpread("from a single container", 0, first.dnet("sandbox", "key", "single"), appVIP)
	s.wantSpread("from a replica of the same service", 0, first.dnet("sandbox", "key", "app1"), appVIP)

	s.awaitStaying(s.visitor, allHosts6...)
	s.awaitStaying(s.visitor, allHosts4...)
	first.await("why to tell", func() error {
		s.visit(s.visitor, allHosts4, make(map[string]int))
		if out := first.why("outside", "host:8080"); !strings.Contains(out, "so this host keeps") {
			return fmt.Errorf("it says\n%s", out)
		}
		return nil
	}, first.daemon.log)

	run(t, first.host, "ip", "address", "add", "192.0.2.99/24", "dev", "eth0")
	s.wantSpread("at an address that may move", 0, s.visitor, append([]string{"192.0.2.99:8080"}, allHosts4...)...)

	s.awaitStaying(s.visitor, allHosts4...)
	first.dnet("service", "disable", "proxy1")
	answers := make(map[string]int)
	if s.visit(s.visitor, allHosts4, answers); answers["1"] > 0 {
		t.Errorf("right after the local backend was disabled, the answers by host are %v", answers)
	}
	first.dnet("service", "enable", "proxy1")

	s.awaitStaying(s.visitor, allHosts4...)
	s.wantSpread("with all clients at one host", 4*time.Second, s.visitor, allHosts4[0])
	if out := first.why("outside", "host:8080"); strings.Contains(out, "so this host keeps") {
		t.Errorf("with all clients at one host, why says\n%s", out)
	}

	s.awaitStaying(s.visitor, allHosts4...)
	first.stop(syscall.SIGKILL)
	s.wantSpread("without a daemon", 7*time.Second, s.visitor, allHosts4[0])
	first.start()
}
