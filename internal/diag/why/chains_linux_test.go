package why_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// foreignRule is a change to a firewall, and what becomes of a connection from a client to a port of the host afterwards.
type foreignRule struct {
	script string
	// inside says that the script runs in the receiving container.
	inside bool
	from   string
	port   int
	// answered says whether the connection works. Why must give the outcome, and have the words in its steps.
	answered       bool
	outcome, words string
}

const (
	portOfHost = 8099
	dropped    = httpapi.OutcomeDropped
	arrives    = httpapi.OutcomeArrives
	unknown    = httpapi.OutcomeUnknown
)

func foreignRules() []foreignRule {
	const neighbor = kerneltest.NeighborIPv4
	nft := func(hook, rules string) string {
		return "nft 'table inet own { chain sub { drop; }; chain c { type " + hook + "; " + rules + "; }; }'"
	}
	const forward, input, nat = "filter hook forward priority 0", "filter hook input priority 0", "nat hook prerouting priority 0"
	out := []foreignRule{
		{nft(forward, "ip saddr 192.0.2.0/25 tcp dport 80 drop"), false, neighbor, diagtest.PortPublished, false, dropped, `chain "c"`},
		{nft(forward, "ip saddr 192.0.2.0/25 tcp dport 80 drop"), false, "outside", diagtest.PortPublished, false, unknown, "cannot tell"},
		{nft(forward, "ip saddr { 198.51.100.0/24, 10.9.9.9 } drop; tcp dport 81 drop"), false, neighbor, diagtest.PortPublished, true, arrives, ""},
		{nft(forward, "meta length 1-2000 drop"), false, neighbor, diagtest.PortPublished, false, unknown, "cannot tell"},
		{nft(forward, "iifname vmap { lan0 : jump sub, x : accept }"), false, neighbor, diagtest.PortPublished, false, dropped, `chain "sub"`},
		{nft(forward, "policy drop; ct status dnat accept"), false, "outside", diagtest.PortPublished, true, arrives, ""},
		{nft("filter hook prerouting priority raw", fmt.Sprint("tcp dport ", diagtest.PortPublished, " drop")), false, "outside", diagtest.PortPublished, false, dropped, ""},
		{nft(input, "policy drop; iif lo accept; tcp dport 8099 accept"), false, "outside", portOfHost, true, arrives, ""},
		{nft(input, "policy drop; iif lo accept; tcp dport 22 accept"), false, "outside", portOfHost, false, dropped, ""},
		{nft("filter hook output priority 0", "oifname br-* drop"), false, "host", diagtest.PortPublished, true, arrives, ""},
		{nft("filter hook output priority 0", "oifname lo tcp dport 80 drop"), false, "host", diagtest.PortPublished, false, dropped, ""},
		{nft("filter hook postrouting priority 0", "oifname br-* drop"), false, "host", diagtest.PortPublished, false, dropped, ""},
		{nft(nat, "fib daddr type local tcp dport 8099 dnat ip to 127.0.0.1:1"), false, "outside", portOfHost, false, unknown, "translates"},
		{nft(nat, "fib daddr type local tcp dport 8098 dnat ip to 127.0.0.1:1"), false, "outside", portOfHost, true, arrives, ""},
		{nft(input, "tcp dport 80 drop"), true, "outside", diagtest.PortPublished, false, dropped, `container "web"`},
	}
	for _, program := range []string{"iptables-nft", "iptables-legacy"} {
		x := strings.NewReplacer("iptables", program).Replace
		docker := x("iptables -t nat -N DOCKER; iptables -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER; " +
			"iptables -t nat -A DOCKER ! -i docker0 -p tcp --dport 8099 -j DNAT --to 127.0.0.1:1")
		user := func(rule string) string {
			return x("iptables -N USER; iptables -I FORWARD -j USER; iptables -A USER " + rule)
		}
		out = append(out,
			foreignRule{docker, false, "outside", portOfHost, false, unknown, `"DOCKER"`},
			foreignRule{docker, false, "host", portOfHost, true, unknown, "docker-proxy"},
			foreignRule{docker, false, "outside", diagtest.PortPublished, true, arrives, ""},
			foreignRule{user("-s " + neighbor + " -m conntrack --ctstate DNAT -j DROP"), false, neighbor, diagtest.PortPublished, false, dropped, `"USER"`},
			foreignRule{user("-s 198.51.100.0/24 -j DROP"), false, neighbor, diagtest.PortPublished, true, arrives, ""},
			foreignRule{user("-m mark --mark " + netstate.ServiceMarkText + " -j DROP"), false, neighbor, diagtest.PortPublished, true, arrives, ""},
			foreignRule{user("-m mark --mark 0/1 -j DROP"), false, neighbor, diagtest.PortPublished, false, unknown, `"USER"`},
		)
	}
	return out
}

// Why agrees with real connections under other programs' rules, or says where it cannot tell.
func TestWhyBesideForeignRules(t *testing.T) {
	for _, backend := range []string{"nftables", "iptables"} {
		t.Run(backend, func(t *testing.T) {
			lan := kerneltest.NewLan(t)
			diagtest.Shell(t, lan.Host, "ip route add default via "+kerneltest.NeighborIPv4) // for the replies to "outside"
			m := diagtest.NewMachine(t, lan.Host, engine.Config{Firewall: backend})
			sb, _ := m.Attach(t, m.CreateNetwork(t, engine.Network{Name: "web"}), "web", diagtest.Binding(netstate.TCP, "", diagtest.PortWeb, diagtest.PortPublished))
			kerneltest.Serve(t, m.Engine.Key(sb), "web", diagtest.PortWeb)
			kerneltest.Serve(t, m.Namespace, "host", portOfHost)
			for _, r := range foreignRules() {
				program, _, _ := strings.Cut(r.script, " ")
				if backend == "iptables" && program == "nft" {
					continue // the back end matters only where it shares a table
				}
				namespace, client, address, limit := m.Namespace, lan.Neighbor, kerneltest.HostIPv4, 50*time.Millisecond
				if r.inside {
					namespace = m.Engine.Key(sb)
				}
				if r.from == "host" {
					client, address = m.Namespace, "127.0.0.1"
				}
				if r.answered {
					limit = kerneltest.Limit
				}
				diagtest.Shell(t, namespace, r.script)
				_, err := kerneltest.Ask(client, "tcp", fmt.Sprint(address, ":", r.port), limit)
				e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), m.Options(), r.from, "host", r.port, "tcp"))
				if (err == nil) != r.answered || e.Outcome != r.outcome || !strings.Contains(diagtest.FormatSteps(e), r.words) || (e.Next == "") != (r.outcome == arrives) {
					t.Errorf("%s\nfrom %s: want %s and %q; the client got %v, and why says %s, then %q:\n%s", r.script, r.from, r.outcome, r.words, err, e.Outcome, e.Next, diagtest.FormatSteps(e))
				}
				switch {
				case program == "nft":
					diagtest.Shell(t, namespace, "nft delete table inet own")
				case strings.Contains(r.script, "USER"):
					diagtest.Shell(t, namespace, strings.ReplaceAll("iptables -D FORWARD -j USER; iptables -F USER; iptables -X USER", "iptables", program))
				default:
					diagtest.Shell(t, namespace, strings.ReplaceAll("iptables -t nat -D PREROUTING -m addrtype --dst-type LOCAL -j DOCKER; iptables -t nat -F DOCKER; iptables -t nat -X DOCKER", "iptables", program))
				}
			}
		})
	}
}

// The sender's own namespace counts: the name of its interface, its rules, and a VPN's route.
func TestWhyLooksIntoTheSender(t *testing.T) {
	p := diagtest.NewHost(t)
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	client, ep := p.Attach(t, p.Network, "client")
	for _, c := range []struct{ script, outcome, words string }{
		{"ip link set eth0 down; ip link set eth0 name renamed up; ip addr replace " + ep.IPv4.String() + " dev renamed", arrives, `interface "renamed"`},
		{"nft 'table inet own { chain c { type filter hook output priority 0; policy drop; }; }'", dropped, `container "client": another program's chain "c"`},
		{"ip tuntap add tun0 mode tun; ip link set tun0 up; ip route add " + p.Pool().Addr().String() + "/28 dev tun0", unknown, `tunnel "tun0"`},
	} {
		diagtest.Shell(t, p.Engine.Key(client), c.script)
		e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "client", "web", diagtest.PortWeb, "tcp"))
		if e.Outcome != c.outcome || !strings.Contains(diagtest.FormatSteps(e), c.words) {
			t.Errorf("%s: want %s and %s, got %s:\n%s", c.script, c.outcome, c.words, e.Outcome, diagtest.FormatSteps(e))
		}
	}
}

// Following the advice opens what was asked for, and nothing else.
func TestAdviceOpensLittle(t *testing.T) {
	p := diagtest.NewHost(t)
	answers := func(namespace, address string, want bool) {
		t.Helper()
		limit := map[bool]time.Duration{false: 50 * time.Millisecond, true: kerneltest.Limit}[want]
		if _, err := kerneltest.Ask(namespace, "tcp", address, limit); (err == nil) != want {
			t.Errorf("%s: want an answer: %t, got %v", address, want, err)
		}
	}
	// Another program has a bridge whose name looks like ours.
	hidden := p.LAN.Uplink(t, "br-lan", []string{"203.0.113.1"}, []string{"203.0.113.2"})
	diagtest.Shell(t, p.Namespace, "ip link set br-lan alias lan") // the fixture marks its links as ours
	p.LAN.Route(t, hidden, "0.0.0.0/0", "203.0.113.1", "eth0")
	p.LAN.Route(t, p.LAN.Neighbor, "203.0.113.0/24", kerneltest.HostIPv4, "eth0")
	kerneltest.Serve(t, hidden, "hidden", diagtest.PortWeb)
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	kerneltest.Serve(t, p.Namespace, "host", portOfHost)
	kerneltest.Serve(t, p.Namespace, "host", portOfHost+1)
	diagtest.Shell(t, p.Namespace, "sysctl -w net.ipv4.ip_forward=1; nft delete table ip libnetwork-transit || true")
	answers(p.LAN.Neighbor, "203.0.113.2:80", true)
	diagtest.Shell(t, p.Namespace, `sysctl -we net.ipv4.conf.all.rp_filter=1 net.bridge.bridge-nf-call-iptables=1
		nft 'table ip own { chain f { type filter hook forward priority 0; policy drop; }; chain i { type filter hook input priority 0; policy drop; }; }'
		nft 'table ip6 own { chain i { type filter hook input priority 0; policy drop; }; }'`)
	found := p.Examine(t)
	for _, check := range []string{"foreign-chains", "cluster-ports", "bridge-netfilter", "rp-filter"} {
		for _, f := range found[check] {
			if strings.Contains(f.Fix, "sysctl ") || (strings.Contains(f.Fix, "wg-") && !strings.Contains(f.Fix, "udp dport 4788 accept")) {
				t.Errorf("%s advises %s", check, f.Fix)
			}
			if strings.HasPrefix(f.Fix, "nft ") {
				diagtest.Shell(t, p.Namespace, f.Fix)
			}
		}
	}
	answers(p.LAN.Neighbor, fmt.Sprint(kerneltest.HostIPv4, ":", diagtest.PortPublished), true)
	answers(p.LAN.Neighbor, "203.0.113.2:80", false)

	e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "web", "host", portOfHost, "tcp"))
	answers(p.Engine.Key(p.Sandbox), fmt.Sprint(e.Address, ":", portOfHost), false)
	diagtest.Shell(t, p.Namespace, e.Next)
	answers(p.Engine.Key(p.Sandbox), fmt.Sprint(e.Address, ":", portOfHost), true)
	answers(p.Engine.Key(p.Sandbox), fmt.Sprint(e.Address, ":", portOfHost+1), false)
	answers(p.LAN.Neighbor, fmt.Sprint(kerneltest.HostIPv4, ":", portOfHost), false)
}

// Without Docker, only our own chains lead to DOCKER-USER.
func TestOperatorsChainWithoutDocker(t *testing.T) {
	lan := kerneltest.NewLan(t)
	diagtest.Shell(t, lan.Host, "iptables-nft -N DOCKER-USER; iptables-nft -A DOCKER-USER -p tcp -j DROP")
	p := &diagtest.Host{Machine: diagtest.NewMachine(t, lan.Host, engine.Config{Firewall: "iptables-nft"})}
	p.Attach(t, p.CreateNetwork(t, engine.Network{Name: "web"}), "web", diagtest.Binding(netstate.TCP, "", diagtest.PortWeb, diagtest.PortPublished))

	wantOutcome(t, p, kerneltest.NeighborIPv4, "host", diagtest.PortPublished, httpapi.OutcomeDropped, `chain "DOCKER-USER"`)
}
