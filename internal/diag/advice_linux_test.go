package diag_test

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

// For host firewalls of several shapes, why agrees with the packets, and the printed fix lets them through.
func TestFirewallAdvice(t *testing.T) {
	p := diagtest.NewHost(t)
	named := p.CreateNetwork(t, engine.Network{Name: "named", Options: map[string]string{"com.docker.network.bridge.name": "ip"}})
	other, _ := p.Attach(t, named, "named", diagtest.Binding(netstate.TCP, "", diagtest.PortWeb, diagtest.PortPublished+1))
	kerneltest.Serve(t, p.Engine.Key(p.Sandbox), "web", diagtest.PortWeb)
	kerneltest.Serve(t, p.Engine.Key(other), "named", diagtest.PortWeb)
	want := func(t *testing.T, port int, outcome string) httpapi.Explanation {
		t.Helper()
		limit := kerneltest.Limit
		if outcome == httpapi.OutcomeDropped {
			limit = 100 * time.Millisecond
		}
		_, err := kerneltest.Ask(p.LAN.Neighbor, "tcp", fmt.Sprint(kerneltest.HostIPv4, ":", port), limit)
		e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), p.Options(), "outside", "host", port, "tcp"))
		if e.Outcome != outcome || (err != nil) != (outcome == httpapi.OutcomeDropped) {
			t.Fatalf("port %d: want %s; the client got %v, and why says %s:\n%s", port, outcome, err, e.Outcome, diagtest.FormatSteps(e))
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
			diagtest.Shell(t, p.Namespace, f.script)
			defer diagtest.Shell(t, p.Namespace, f.undo)
			e, fix := want(t, diagtest.PortPublished, f.outcome), p.Examine(t)["foreign-chains"][0].Fix
			if f.outcome == httpapi.OutcomeDropped && e.Next != fix {
				t.Errorf("why advises %q, and doctor %q", e.Next, fix)
			}
			diagtest.Shell(t, p.Namespace, fix)
			want(t, diagtest.PortPublished, httpapi.OutcomeArrives)
			want(t, diagtest.PortPublished+1, httpapi.OutcomeArrives)
			if found := p.Examine(t)["foreign-chains"]; found[0].Level != httpapi.LevelOK {
				t.Errorf("after %s: %+v", fix, found)
			}
		})
	}
}
