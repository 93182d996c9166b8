package diag_test

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// For host firewalls of several shapes, why agrees with the packets, and the printed fix lets them through.
func TestFirewallAdvice(t *testing.T) {
	p := newHost(t)
	named := p.machine.network(t, engine.Network{Name: "named", Options: map[string]string{"com.docker.network.bridge.name": "ip"}})
	other, _ := p.attach(t, named, "named", binding(netstate.TCP, "", portWeb, portPublished+1))
	kerneltest.Serve(t, p.engine.Key(p.sandbox), "web", portWeb)
	kerneltest.Serve(t, p.engine.Key(other), "named", portWeb)
	want := func(t *testing.T, port int, outcome string) httpapi.Explanation {
		t.Helper()
		limit := kerneltest.Limit
		if outcome == httpapi.OutcomeDropped {
			limit = 100 * time.Millisecond
		}
		_, err := kerneltest.Ask(p.lan.Neighbor, "tcp", fmt.Sprint(kerneltest.HostIPv4, ":", port), limit)
		e := must[httpapi.Explanation](t)(why.Explain(t.Context(), p.options(), "outside", "host", port, "tcp"))
		if e.Outcome != outcome || (err != nil) != (outcome == httpapi.OutcomeDropped) {
			t.Fatalf("port %d: want %s; the client got %v, and why says %s:\n%s", port, outcome, err, e.Outcome, lines(e))
		}
		return e
	}
	type firewall struct{ name, script, undo, outcome string }
	nft := func(name, rules, outcome string) firewall {
		return firewall{name, "nft 'table inet own { chain c { type filter hook forward priority 0; " + rules + "; }; }'", "nft delete table inet own", outcome}
	}
	firewalls := []firewall{
		nft("policy", "policy drop; ct state vmap { established : accept, invalid : drop }", httpapi.OutcomeDropped),
		nft("last rule", "ct state established accept; meta l4proto icmp accept; reject", httpapi.OutcomeDropped),
		nft("sets", `policy drop; iifname { "br-*", "x" } accept; oifname { "br-*", "x" } accept`, httpapi.OutcomeArrives),
		nft("by address", "policy drop; ct state established accept; ip saddr 192.0.2.0/24 accept", httpapi.OutcomeUnknown),
	}
	for _, program := range []string{"iptables-nft", "iptables-legacy"} {
		for name, script := range map[string]string{
			"no replies": "X -P FORWARD DROP; X -A FORWARD -o br-+ -j ACCEPT",
			"subchain": "X -N sub; X -A sub -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; X -A sub -p icmp -j ACCEPT; " +
				"X -A FORWARD -j sub; X -A FORWARD ! -i docker0 -m comment --comment 'no -j ACCEPT' -j REJECT",
		} {
			expand := strings.NewReplacer("X -", program+" -").Replace
			firewalls = append(firewalls, firewall{program + " " + name, expand(script), expand("X -F; X -X; X -P FORWARD ACCEPT"), httpapi.OutcomeDropped})
		}
	}
	for _, f := range firewalls {
		t.Run(f.name, func(t *testing.T) {
			sh(t, p.host, f.script)
			defer sh(t, p.host, f.undo)
			e, fix := want(t, portPublished, f.outcome), p.examine(t)["foreign-chains"][0].Fix
			if f.outcome == httpapi.OutcomeDropped && e.Next != fix {
				t.Errorf("why advises %q, and doctor %q", e.Next, fix)
			}
			sh(t, p.host, fix)
			want(t, portPublished, httpapi.OutcomeArrives)
			want(t, portPublished+1, httpapi.OutcomeArrives)
			if found := p.examine(t)["foreign-chains"]; found[0].Level != httpapi.LevelOK {
				t.Errorf("after %s: %+v", fix, found)
			}
		})
	}
}

func output(t *testing.T, namespace, script string) string {
	t.Helper()
	var out []byte
	check(t, kerneltest.Do(namespace, func() (err error) {
		out, err = exec.Command("sh", "-ec", script).Output()
		return err
	}))
	return strings.TrimSpace(string(out))
}

// IPv6 forwarding costs the host no advertised route, and lets no container advertise one.
func TestAdvertisedRoutes(t *testing.T) {
	lan := kerneltest.NewLan(t)
	p := &examinedHost{machine: newMachine(t, lan.Host, engine.Config{}), lan: lan}
	advertise := func(from *kerneltest.Tap) {
		from.Send(kerneltest.Frame([6]byte{0x33, 0x33, 0, 0, 0, 1}, from.MAC,
			kerneltest.RouterAdvert(netip.MustParseAddr("fe80::99"), netip.MustParseAddr("ff02::1"), netip.MustParsePrefix("2001:db8:99::/64"))))
	}
	routed := func(link string) bool { return output(t, p.host, "ip -6 route show default dev "+link) != "" }
	learn := func(router, link string) {
		t.Helper()
		tap := kerneltest.NewTap(t, router, "eth0")
		for end := time.Now().Add(kerneltest.Limit); !routed(link); advertise(tap) {
			if time.Now().After(end) {
				t.Fatalf("%s learns no route", link)
			}
		}
	}
	uplink := func(link string) string {
		router := kerneltest.NewNamespace(t)
		sh(t, p.host, "ip link add "+link+" up type veth peer name eth0 netns "+router)
		sh(t, router, "ip link set eth0 up")
		return router
	}
	deaf := uplink("deaf0")
	sh(t, p.host, "sysctl net.ipv6.conf.deaf0.accept_ra=0")
	learn(lan.Neighbor, "lan0")
	p.network = p.machine.network(t, engine.Network{Name: "web", EnableIPv6: true})
	if !routed("lan0") {
		t.Fatal("the default route is gone")
	}

	sh(t, p.host, "sysctl net.ipv6.conf.lan0.accept_ra=1 net.ipv6.conf.all.forwarding=0; ip -6 route del default")
	learn(lan.Neighbor, "lan0")
	if fix := p.examine(t)["ip-forwarding"][0].Fix; fix != "dnet repair" {
		t.Fatalf("doctor advises %q, which would forward for all links", fix)
	}
	must[[]engine.Difference](t)(p.engine.Repair(t.Context(), engine.RepairOptions{}))
	if output(t, p.host, "sysctl -n net.ipv6.conf.all.forwarding") != netstate.ForwardingForContainers || !routed("lan0") {
		t.Fatal("doctor's command to enable forwarding removes the default route")
	}
	sh(t, p.host, "sysctl net.ipv6.conf.lan0.accept_ra=1; ip -6 route del default")
	found := p.examine(t)["ip-forwarding"]
	if !has(found, httpapi.LevelWarning, "ignores router advertisements") {
		t.Fatalf("with accept_ra=1: %+v", found)
	}
	sh(t, p.host, found[0].Fix)
	learn(lan.Neighbor, "lan0")

	sb, ep := p.attach(t, p.network, "web")
	container, veth := kerneltest.NewTap(t, p.engine.Key(sb), "eth0"), "veth"+ep.ID[:11]
	advertise(container)
	p.engine.Close() // or it would put the link back
	sh(t, p.host, "ip link set "+veth+" nomaster")
	advertise(container)
	advertise(kerneltest.NewTap(t, deaf, "eth0"))
	learn(uplink("later0"), "later0")
	for _, link := range []string{p.bridge(), veth, "deaf0"} {
		if routed(link) {
			t.Errorf("%s accepts advertisements", link)
		}
	}
}
