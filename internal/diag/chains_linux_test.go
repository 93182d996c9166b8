package diag_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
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
		{nft(forward, "ip saddr 192.0.2.0/25 tcp dport 80 drop"), false, neighbor, portPublished, false, dropped, `chain "c"`},
		{nft(forward, "ip saddr 192.0.2.0/25 tcp dport 80 drop"), false, "outside", portPublished, false, unknown, "cannot tell"},
		{nft(forward, "ip saddr { 198.51.100.0/24, 10.9.9.9 } drop; tcp dport 81 drop"), false, neighbor, portPublished, true, arrives, ""},
		{nft(forward, "meta length 1-2000 drop"), false, neighbor, portPublished, false, unknown, "cannot tell"},
		{nft(forward, "iifname vmap { lan0 : jump sub, x : accept }"), false, neighbor, portPublished, false, dropped, `chain "sub"`},
		{nft(forward, "policy drop; ct status dnat accept"), false, "outside", portPublished, true, arrives, ""},
		{nft("filter hook prerouting priority raw", fmt.Sprint("tcp dport ", portPublished, " drop")), false, "outside", portPublished, false, dropped, ""},
		{nft(input, "policy drop; iif lo accept; tcp dport 8099 accept"), false, "outside", portOfHost, true, arrives, ""},
		{nft(input, "policy drop; iif lo accept; tcp dport 22 accept"), false, "outside", portOfHost, false, dropped, ""},
		{nft("filter hook output priority 0", "oifname br-* drop"), false, "host", portPublished, true, arrives, ""},
		{nft("filter hook output priority 0", "oifname lo tcp dport 80 drop"), false, "host", portPublished, false, dropped, ""},
		{nft("filter hook postrouting priority 0", "oifname br-* drop"), false, "host", portPublished, false, dropped, ""},
		{nft(nat, "fib daddr type local tcp dport 8099 dnat ip to 127.0.0.1:1"), false, "outside", portOfHost, false, unknown, "translates"},
		{nft(nat, "fib daddr type local tcp dport 8098 dnat ip to 127.0.0.1:1"), false, "outside", portOfHost, true, arrives, ""},
		{nft(input, "tcp dport 80 drop"), true, "outside", portPublished, false, dropped, `container "web"`},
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
			foreignRule{docker, false, "outside", portPublished, true, arrives, ""},
			foreignRule{user("-s " + neighbor + " -m conntrack --ctstate DNAT -j DROP"), false, neighbor, portPublished, false, dropped, `"USER"`},
			foreignRule{user("-s 198.51.100.0/24 -j DROP"), false, neighbor, portPublished, true, arrives, ""},
			foreignRule{user("-m mark --mark " + netstate.ServiceMarkText + " -j DROP"), false, neighbor, portPublished, true, arrives, ""},
			foreignRule{user("-m mark --mark 0/1 -j DROP"), false, neighbor, portPublished, false, unknown, `"USER"`},
		)
	}
	return out
}

// Why agrees with real connections under other programs' rules, or says where it cannot tell.
func TestWhyBesideForeignRules(t *testing.T) {
	for _, backend := range []string{"nftables", "iptables"} {
		t.Run(backend, func(t *testing.T) {
			lan := kerneltest.NewLan(t)
			m := newMachine(t, lan.Host, engine.Config{Firewall: backend})
			sb, _ := m.attach(t, m.network(t, engine.Network{Name: "web"}), "web", binding(netstate.TCP, "", portWeb, portPublished))
			kerneltest.Serve(t, m.engine.Key(sb), "web", portWeb)
			kerneltest.Serve(t, m.host, "host", portOfHost)
			for _, r := range foreignRules() {
				program, _, _ := strings.Cut(r.script, " ")
				if backend == "iptables" && program == "nft" {
					continue // the back end matters only where it shares a table
				}
				namespace, client, address, limit := m.host, lan.Neighbor, kerneltest.HostIPv4, 50*time.Millisecond
				if r.inside {
					namespace = m.engine.Key(sb)
				}
				if r.from == "host" {
					client, address = m.host, "127.0.0.1"
				}
				if r.answered {
					limit = kerneltest.Limit
				}
				sh(t, namespace, r.script)
				_, err := kerneltest.Ask(client, "tcp", fmt.Sprint(address, ":", r.port), limit)
				e := must[httpapi.Explanation](t)(why.Explain(t.Context(), m.options(), r.from, "host", r.port, "tcp"))
				if (err == nil) != r.answered || e.Outcome != r.outcome || !strings.Contains(lines(e), r.words) || (e.Next == "") != (r.outcome == arrives) {
					t.Errorf("%s\nfrom %s: want %s and %q; the client got %v, and why says %s, then %q:\n%s", r.script, r.from, r.outcome, r.words, err, e.Outcome, e.Next, lines(e))
				}
				switch {
				case program == "nft":
					sh(t, namespace, "nft delete table inet own")
				case strings.Contains(r.script, "USER"):
					sh(t, namespace, strings.ReplaceAll("iptables -D FORWARD -j USER; iptables -F USER; iptables -X USER", "iptables", program))
				default:
					sh(t, namespace, strings.ReplaceAll("iptables -t nat -D PREROUTING -m addrtype --dst-type LOCAL -j DOCKER; iptables -t nat -F DOCKER; iptables -t nat -X DOCKER", "iptables", program))
				}
			}
		})
	}
}

// The sender's own namespace counts: the name of its interface, its rules, and a VPN's route.
func TestWhyLooksIntoTheSender(t *testing.T) {
	p := newHost(t)
	kerneltest.Serve(t, p.engine.Key(p.sandbox), "web", portWeb)
	client, ep := p.attach(t, p.network, "client")
	for _, c := range []struct{ script, outcome, words string }{
		{"ip link set eth0 down; ip link set eth0 name renamed up; ip addr replace " + ep.IPv4.String() + " dev renamed", arrives, `interface "renamed"`},
		{"nft 'table inet own { chain c { type filter hook output priority 0; policy drop; }; }'", dropped, `container "client": another program's chain "c"`},
		{"ip tuntap add tun0 mode tun; ip link set tun0 up; ip route add " + p.pool().Addr().String() + "/28 dev tun0", unknown, `tunnel "tun0"`},
	} {
		sh(t, p.engine.Key(client), c.script)
		e := must[httpapi.Explanation](t)(why.Explain(t.Context(), p.options(), "client", "web", portWeb, "tcp"))
		if e.Outcome != c.outcome || !strings.Contains(lines(e), c.words) {
			t.Errorf("%s: want %s and %s, got %s:\n%s", c.script, c.outcome, c.words, e.Outcome, lines(e))
		}
	}
}

// Following the advice opens what was asked for, and nothing else.
func TestAdviceOpensLittle(t *testing.T) {
	p := newHost(t)
	answers := func(namespace, address string, want bool) {
		t.Helper()
		limit := map[bool]time.Duration{false: 50 * time.Millisecond, true: kerneltest.Limit}[want]
		if _, err := kerneltest.Ask(namespace, "tcp", address, limit); (err == nil) != want {
			t.Errorf("%s: want an answer: %t, got %v", address, want, err)
		}
	}
	// Another program has a bridge whose name looks like ours.
	hidden := p.lan.Uplink(t, "br-lan", []string{"203.0.113.1"}, []string{"203.0.113.2"})
	sh(t, p.host, "ip link set br-lan alias lan") // the fixture marks its links as ours
	p.lan.Route(t, hidden, "0.0.0.0/0", "203.0.113.1", "eth0")
	p.lan.Route(t, p.lan.Neighbor, "203.0.113.0/24", kerneltest.HostIPv4, "eth0")
	kerneltest.Serve(t, hidden, "hidden", portWeb)
	kerneltest.Serve(t, p.engine.Key(p.sandbox), "web", portWeb)
	kerneltest.Serve(t, p.host, "host", portOfHost)
	kerneltest.Serve(t, p.host, "host", portOfHost+1)
	sh(t, p.host, "sysctl -w net.ipv4.ip_forward=1; nft delete table ip libnetwork-transit || true")
	answers(p.lan.Neighbor, "203.0.113.2:80", true)
	sh(t, p.host, `sysctl -we net.ipv4.conf.all.rp_filter=1 net.bridge.bridge-nf-call-iptables=1
		nft 'table ip own { chain f { type filter hook forward priority 0; policy drop; }; chain i { type filter hook input priority 0; policy drop; }; }'
		nft 'table ip6 own { chain i { type filter hook input priority 0; policy drop; }; }'`)
	found := p.examine(t)
	for _, check := range []string{"foreign-chains", "cluster-ports", "bridge-netfilter", "rp-filter"} {
		for _, f := range found[check] {
			if strings.Contains(f.Fix, "sysctl ") || (strings.Contains(f.Fix, "wg-") && !strings.Contains(f.Fix, "udp dport 4788 accept")) {
				t.Errorf("%s advises %s", check, f.Fix)
			}
			if strings.HasPrefix(f.Fix, "nft ") {
				sh(t, p.host, f.Fix)
			}
		}
	}
	answers(p.lan.Neighbor, fmt.Sprint(kerneltest.HostIPv4, ":", portPublished), true)
	answers(p.lan.Neighbor, "203.0.113.2:80", false)

	e := must[httpapi.Explanation](t)(why.Explain(t.Context(), p.options(), "web", "host", portOfHost, "tcp"))
	answers(p.engine.Key(p.sandbox), fmt.Sprint(e.Address, ":", portOfHost), false)
	sh(t, p.host, e.Next)
	answers(p.engine.Key(p.sandbox), fmt.Sprint(e.Address, ":", portOfHost), true)
	answers(p.engine.Key(p.sandbox), fmt.Sprint(e.Address, ":", portOfHost+1), false)
	answers(p.lan.Neighbor, fmt.Sprint(kerneltest.HostIPv4, ":", portOfHost), false)
}
