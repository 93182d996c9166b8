package nft_test

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

// wantChains fails unless the base chains are those of a plain host and the extra ones.
func (s *scratch) wantChains(when string, extra ...string) {
	s.t.Helper()
	want := slices.Concat(extra, []string{
		"bridge guard prerouting", "inet guard raw",
		"inet main forward", "inet main output", "inet main postrouting", "inet main prerouting", "inet main resets",
	})
	slices.Sort(want)
	if diff := cmp.Diff(want, kerneltest.BaseChains(s.t, s.namespace)); diff != "" {
		s.t.Errorf("base chains %s (-want +got):\n%s", when, diff)
	}
}

// newPlainHost returns a host with a network and a published port, and no source routing.
func newPlainHost(t *testing.T) *scratch {
	s := newScratch(t, nft.Options{})
	s.setSourceRouting(false)
	s.apply(changes(netstate.Add, "network/1", parse(t, "inbound ipv4 br-1 published", "guard br-1", "loopback br-1", "allow br-1 to br-1",
		"masquerade 172.18.0.0/16", "publish tcp 0.0.0.0:8080 to 172.18.0.2:80")...))
	return s
}

func (s *scratch) setSourceRouting(bySource bool) {
	s.t.Helper()
	if err := s.filter.SetSourceRouting(bySource); err != nil {
		s.t.Fatal(err)
	}
}

// conditionalChains has two intents for each chain, either of which needs it.
func conditionalChains() []struct{ first, second, family, table, chain string } {
	return []struct{ first, second, family, table, chain string }{
		{"loopback br-2", "loopback br-3", "inet", "main", "raw"},
		{"tunneled 7 port 4788", "tunneled 8 port 4788 encrypted", "inet", "guard", "sent"},
		{"isolate veth2", "relay vx-1", "bridge", "guard", "forward"},
		{"relay vx-1", "isolate veth2", "bridge", "guard", "forward"},
	}
}

func TestBaseChainsComeAndGoWithTheirIntents(t *testing.T) {
	s := newPlainHost(t)
	s.wantChains("of a plain host")
	plain := s.run("nft", "list", "ruleset")
	for _, c := range conditionalChains() {
		name := c.family + " " + c.table + " " + c.chain
		s.apply(changes(netstate.Add, "network/2", parse(t, c.first)...))
		s.wantChains("with "+c.first, name)
		s.apply(changes(netstate.Add, "network/3", parse(t, c.second)...))
		s.filter = s.open(nft.Options{Table: "libnetwork-test"}) // a restart
		s.apply(changes(netstate.Remove, "network/2", parse(t, c.first)...))
		s.wantChains("with "+c.second, name)
		s.apply(changes(netstate.Remove, "network/3", parse(t, c.second)...))
		if diff := cmp.Diff(plain, s.run("nft", "list", "ruleset")); diff != "" {
			t.Errorf("after %s has gone (-before +after):\n%s", c.second, diff)
		}
	}
	policy := []string{"bridge policy forward", "bridge policy output", "bridge policy prerouting", "inet policy prerouting"}
	s.apply(onlyFromSecond(t))
	s.wantChains("with a policy", policy...)
	filter := parse(t, "filter tcp 172.18.0.2:8080")
	s.apply(changes(netstate.Add, "endpoint/1", filter...))
	s.wantChains("with a policy on a published port", append(policy, "inet policy published")...)
	s.apply(changes(netstate.Remove, "endpoint/1", filter...))
	s.wantChains("with a policy again", policy...)
}

func TestDamagedConditionalChainIsRepaired(t *testing.T) {
	s := newPlainHost(t)
	for _, c := range conditionalChains() {
		chain := c.family + " " + strings.TrimSuffix("libnetwork-test-"+c.table, "-main") + " " + c.chain
		for _, damage := range []string{"flush chain " + chain, "delete chain " + chain, "insert rule " + chain + " accept"} {
			s.apply(changes(netstate.Add, "network/2", parse(t, c.first)...))
			want, rules := s.parts(), s.run("nft", "list chain "+chain)
			s.run("nft", damage)
			if slices.Contains(s.observed(), "network/2 "+c.first) {
				t.Errorf("%s: %q still counts as in force", damage, c.first)
			}
			s.apply(netstate.Diff(s.parts(), want))
			if diff := cmp.Diff(rules, s.run("nft", "list chain "+chain)); diff != "" {
				t.Errorf("%s: after the repair (-want +got):\n%s", damage, diff)
			}
		}
		s.apply(changes(netstate.Remove, "network/2", parse(t, c.first)...))
	}
	s.wantChains("after all repairs")
}

func (s *scratch) parts() []netstate.Part {
	s.t.Helper()
	parts, err := s.filter.Observe(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	return parts
}

// A daemonless process does not read the tables, and must still install the rules that its intents need.
func TestBriefProcessInstallsWhatItNeeds(t *testing.T) {
	brief, daemon := newPlainHost(t), newPlainHost(t)
	for _, text := range []string{"isolate veth2", "relay vx-1", "tunneled 7 port 4788", "loopback br-2", "confine ipv6 br-2", "separate br-3"} {
		brief.filter = brief.open(nft.Options{Table: "libnetwork-test", Transient: true})
		for _, s := range []*scratch{brief, daemon} {
			s.apply(changes(netstate.Add, "network/2", parse(t, text)...))
		}
		if diff := cmp.Diff(daemon.run("nft", "list", "ruleset"), brief.run("nft", "list", "ruleset")); diff != "" {
			t.Fatalf("with %s (-daemon +brief):\n%s", text, diff)
		}
	}
	// It cannot know that these were the last. The rules that it leaves are no damage, and go with the next change after a read.
	for _, s := range []*scratch{brief, daemon} {
		s.apply(changes(netstate.Remove, "network/2", parse(t, "isolate veth2", "relay vx-1", "separate br-3")...))
	}
	brief.filter = brief.open(nft.Options{Table: "libnetwork-test"})
	if diff := cmp.Diff(daemon.observed(), brief.observed()); diff != "" {
		t.Errorf("intents (-daemon +brief):\n%s", diff)
	}
	brief.apply(changes(netstate.Add, "endpoint/1", parse(t, "bound veth1")...))
	brief.wantChains("after the next change", "inet guard sent", "inet main raw")
}

func TestReplyRoutingFollowsTheRoutes(t *testing.T) {
	const answers = "inet guard answers"
	s := newPlainHost(t)
	intents := s.observed()
	s.setSourceRouting(true)
	s.wantChains("with source routing", answers)
	s.run("nft", "delete chain inet libnetwork-test-guard answers")
	if diff := cmp.Diff(intents, s.observed()); diff != "" {
		t.Errorf("the guards count as lost (-before +after):\n%s", diff)
	}
	s.wantChains("after the repair", answers)
	s.setSourceRouting(false)
	s.wantChains("without source routing")
	s.filter = s.open(nft.Options{Table: "libnetwork-test", Transient: true})
	s.observed()
	s.wantChains("without a daemon to watch the routes", answers)
}

// The shortcut for established connections must end with the right that they had.
func TestEstablishedConnectionEndsWithItsRight(t *testing.T) {
	t.Parallel()
	b := newBridged(t, 1)
	kerneltest.Serve(t, b.routed(), "server", 80)
	b.apply(changes(netstate.Add, "network/1", parse(t, "guard br-1")...))
	for family, address := range map[string]string{"ipv4": "192.0.2.2:80", "ipv6": "[2001:db8::2]:80"} {
		var conn net.Conn
		b.ok(kerneltest.Do(b.containers[0], func() (err error) { conn, err = net.Dial("udp", address); return err }))
		t.Cleanup(func() { _ = conn.Close() })
		ask := func(limit time.Duration) error {
			_, sendErr := conn.Write([]byte("?"))
			b.ok(errors.Join(sendErr, conn.SetReadDeadline(time.Now().Add(limit))))
			_, err := conn.Read(make([]byte, 64))
			return err
		}
		for _, text := range []string{"confine " + family + " br-1", "inbound " + family + " br-1 nothing", "separate br-2"} {
			b.ok(ask(kerneltest.Limit))
			b.apply(changes(netstate.Add, "network/2", parse(t, text)...))
			if rules := b.run("nft", "list chain inet libnetwork-test forward"); strings.Contains(rules, family+" ct state established") {
				t.Errorf("with %s, established connections skip the checks:\n%s", text, rules)
			}
			if strings.Contains(text, "br-1") && ask(silence) == nil {
				t.Errorf("with %s, an established flow goes on", text)
			}
			b.apply(changes(netstate.Remove, "network/2", parse(t, text)...))
		}
		if rules := b.run("nft", "list chain inet libnetwork-test forward"); !strings.Contains(rules, family+" ct state established") {
			t.Errorf("established connections have no shortcut:\n%s", rules)
		}
	}
}

// Either the guard table or the main one protects the loopback, also while the guard comes and goes.
func TestLoopbackIsClosedWithAndWithoutGuard(t *testing.T) {
	t.Parallel()
	b := newBridged(t, 1)
	container := b.containers[0]
	b.run("sh", "-ec", "ip link set lo up; sysctl -qw net.ipv4.conf.br-1.route_localnet=1")
	b.run("nsenter", "--net="+container, "sh", "-ec",
		"ip link set lo down; ip addr flush dev lo; sysctl -qw net.ipv4.conf.eth0.route_localnet=1; ip route add 127.0.0.0/8 via 10.0.0.254 src 10.0.0.1")
	kerneltest.Serve(t, b.namespace, "host", 80)
	_, err := kerneltest.Ask(container, "tcp", "127.0.0.1:80", kerneltest.Limit)
	b.ok(err)
	guard := parse(t, "guard br-1")
	for _, change := range []netstate.Changes{
		changes(netstate.Add, "network/1", parse(t, "loopback br-1")...), changes(netstate.Add, "network/1", guard...), changes(netstate.Remove, "network/1", guard...),
	} {
		b.apply(change)
		if _, err := kerneltest.Ask(container, "tcp", "127.0.0.1:80", silence); err == nil {
			t.Errorf("after %v, the container reaches the host's loopback", change)
		}
	}
}

// A host whose services have no IPv6 keeps no filter chain for it, and still takes no IPv6 connection from a tunnel.
func TestIngressWithoutIPv6(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	backend, want := m.hosts[1], m.ingress(1)
	want.IPv4Only = true
	for i := range want.Ports {
		want.Ports[i].IPv6 = nil
	}
	m.apply(t, 0, &nft.Ingress{Table: "libnetwork-test-ingress"}, m.ingress(0))
	m.apply(t, 1, &nft.Ingress{Table: "libnetwork-test-ingress"}, want)
	chains := slices.DeleteFunc(kerneltest.BaseChains(t, backend.namespace), func(c string) bool { return !strings.HasPrefix(c, "ip6 ") })
	if !slices.Equal(chains, []string{"ip6 ingress decide-in"}) {
		t.Errorf("IPv6 base chains: %q", chains)
	}
	if answer, err := kerneltest.Ask(m.client, "tcp", "192.0.2.1:8080", kerneltest.Limit); answer != "member2 192.0.2.50" {
		t.Errorf("by IPv4: %q, %v", answer, err)
	}
	backend.run("nft", `table ip6 seen {
		chain before { type filter hook prerouting priority -400; iifname mesh udp dport 8080 counter; }
		chain after { type filter hook prerouting priority 0; iifname mesh udp dport 8080 counter; }
	}`)
	none := func(chain string) bool {
		return strings.Contains(backend.run("nft", "list chain ip6 seen "+chain), "packets 0 ")
	}
	for range kerneltest.Poll(kerneltest.Limit) {
		_, _ = kerneltest.Ask(m.client, "udp", "[2001:db8::1]:8080", 10*time.Millisecond)
		if !none("before") {
			break
		}
	}
	if none("before") || !none("after") {
		t.Errorf("want that IPv6 from the tunnel arrives and is dropped:\n%s", backend.run("nft", "list table ip6 seen"))
	}
}

// SetPorts must keep failing until the link check is installed, because once it returns nil, its caller creates a port
// without the source check.
func TestMissingLinkCheckStaysAnError(t *testing.T) {
	s := newPlainHost(t)
	if err := errors.Join(s.filter.SetPorts(nft.PortsChecked), s.filter.Close()); err != nil {
		t.Fatal(err)
	}
	for call := range 2 {
		if s.filter.SetPorts(nft.PortsUnchecked) == nil {
			t.Errorf("call %d succeeds without a socket", call+1)
		}
	}
}
