package nft_test

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// refusalsDuring opens one connection after another from a namespace while change runs, and counts those that are refused.
func refusalsDuring(t *testing.T, namespace, address string, change func()) (refused, all int) {
	t.Helper()
	const most = 30_000 // fewer than a conntrack table holds
	var stop atomic.Bool
	started, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		defer close(started)
		ended <- kerneltest.Do(namespace, func() error {
			for ; !stop.Load() && all < most; all++ {
				conn, err := net.DialTimeout("tcp", address, kerneltest.Limit)
				if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) {
					refused++
				} else if err != nil {
					return err
				} else if err := errors.Join(conn.(*net.TCPConn).SetLinger(0), conn.Close()); err != nil {
					return err
				}
				if all == 0 {
					started <- struct{}{}
				}
			}
			return nil
		})
	}()
	<-started
	change()
	stop.Store(true)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	return refused, all
}

// ingressHandles returns the handles of both ingress tables. A table that is replaced gets a new one.
func ingressHandles(host *scratch) []string {
	return regexp.MustCompile(`"name": "libnetwork-ingress", "handle": \d+`).FindAllString(host.run("nft", "--json", "list", "tables"), -1)
}

// A daemon that starts, or that needs other rules, must not replace the table. A packet that meets the commit can miss both
// tables, interval sets fill only at its end, and many ports take several transactions.
func TestIngressIsRewrittenInPlace(t *testing.T) {
	m := newMesh(t, 2)
	for name, c := range map[string]struct {
		address string
		ports   func(one netstate.IngressPort) []netstate.IngressPort
		rounds  int
	}{
		"one port": {"[2001:db8::2]:8081", func(one netstate.IngressPort) []netstate.IngressPort { return []netstate.IngressPort{one} }, kerneltest.Count(1, 10)},
		"a range": {"192.0.2.2:8081", func(one netstate.IngressPort) []netstate.IngressPort {
			one.PortEnd = 8200
			return []netstate.IngressPort{one}
		}, kerneltest.Count(1, 10)},
		"many ports": {"192.0.2.2:8081", func(one netstate.IngressPort) (all []netstate.IngressPort) {
			for one.IPv6 = nil; len(all) < 64; one.Port += 2 {
				all = append(all, one)
			}
			return all
		}, kerneltest.Count(0, 1)},
	} {
		if c.rounds == 0 {
			continue
		}
		host, want := m.hosts[1], m.ingress(1)
		want.Ports = c.ports(want.Ports[2])
		other := *want
		other.MTU--
		m.apply(t, 1, &nft.Ingress{Table: "libnetwork-ingress"}, want)
		before := ingressHandles(host)
		refused, all := refusalsDuring(t, m.client, c.address, func() {
			for range c.rounds {
				restarted := &nft.Ingress{Table: "libnetwork-ingress"}
				m.apply(t, 1, restarted, want)
				m.apply(t, 1, restarted, &other)
			}
		})
		if after := ingressHandles(host); refused > 0 || len(before) != 2 || !slices.Equal(before, after) {
			t.Errorf("%s: %d of %d connections were refused; the tables were %q, and are %q", name, refused, all, before, after)
		}
	}
}

// Whatever the table held before, rewriting it in place leaves what a fresh one has.
func TestIngressRewrittenEqualsFresh(t *testing.T) {
	m := &mesh{hosts: []*scratch{newScratch(t, nft.Options{}), newScratch(t, nft.Options{}), nil}}
	plain, rich, onlyIPv4 := m.ingress(0), m.ingress(1), m.ingress(2)
	rich.Filters = parse(t, "filter tcp 172.18.0.2:8080", "clients tcp 172.18.0.2:8080 from 192.0.2.0/24")
	rich.Hosts[0].Number, rich.Ports[0].PortEnd, rich.Ports[2].Floating = 9, 8090, netip.MustParseAddr("192.0.2.100")
	onlyIPv4.IPv4Only = true
	listing := func(host int) []string {
		return slices.Sorted(strings.FieldsSeq(strings.NewReplacer(",", " ", "{", " ", "}", " ").Replace(m.hosts[host].run("nft", "list", "ruleset"))))
	}
	for i, want := range []*netstate.Ingress{plain, rich, rich, onlyIPv4, plain} {
		if i == 2 {
			m.hosts[0].run("nft", `table ip libnetwork-ingress { set foreign { type mark; }; chain foreign { counter; }; chain input { policy drop; jump foreign; }; }`)
		}
		before := ingressHandles(m.hosts[0])
		m.apply(t, 1, &nft.Ingress{Table: "libnetwork-ingress"}, nil)
		for host := range 2 {
			m.apply(t, host, &nft.Ingress{Table: "libnetwork-ingress"}, want)
		}
		if !slices.Equal(listing(0), listing(1)) {
			t.Fatalf("step %d: the rewritten table has %d words, and a fresh one %d", i, len(listing(0)), len(listing(1)))
		}
		if after := ingressHandles(m.hosts[0]); i > 0 && !slices.Equal(before, after) {
			t.Fatalf("step %d: the tables were %q, and are %q", i, before, after)
		}
	}
}

// A host that is alone has no base chains for tunnel traffic. Adding and removing these chains must not disturb its clients.
func TestIngressOfAHostAlone(t *testing.T) {
	m, table := newMesh(t, 2), &nft.Ingress{Table: "libnetwork-test-ingress"}
	host, joined, alone := m.hosts[1], m.ingress(1), m.ingress(1)
	alone.Hosts, alone.IPv4Only = nil, true
	m.apply(t, 0, &nft.Ingress{Table: table.Table}, m.ingress(0))
	m.apply(t, 1, table, alone)
	refused, all := refusalsDuring(t, m.client, "192.0.2.2:8081", func() {
		for range kerneltest.Count(1, 10) {
			m.apply(t, 1, table, joined)
			m.apply(t, 1, table, alone)
		}
	})
	if refused > 0 {
		t.Errorf("%d of %d connections were refused", refused, all)
	}
	want := []string{"ip ingress decide-in", "ip ingress decide-out", "ip ingress forward", "ip ingress leave", "ip6 ingress decide-in"}
	if got := kerneltest.BaseChains(t, host.namespace); !slices.Equal(got, want) {
		t.Errorf("the base chains are %q, want %q", got, want)
	}
	host.run("sysctl", "-qw", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.mesh.rp_filter=0")
	if answer, err := kerneltest.Ask(m.client, "udp", "192.0.2.1:8080", 200*time.Millisecond); err == nil {
		t.Errorf("through an unknown host: %q", answer)
	}
	m.apply(t, 1, table, joined)
	if _, err := kerneltest.Ask(m.client, "udp", "192.0.2.1:8080", kerneltest.Limit); err != nil {
		t.Errorf("through a host that has joined: %v", err)
	}
	if got := kerneltest.BaseChains(t, host.namespace); len(got) != 2*8 {
		t.Errorf("beside another host, want 8 base chains for each family: %q", got)
	}
}
