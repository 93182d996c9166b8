package netstate_test

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// intents has one of each kind and shape.
func intents() []netstate.Intent {
	address, prefix := netip.MustParseAddr, netip.MustParsePrefix
	return []netstate.Intent{
		{Kind: netstate.Inbound, Link: "br-1", Policy: netstate.Published},
		{Kind: netstate.Inbound, Link: "br-1", Policy: netstate.Nothing, IPv6: true},
		{Kind: netstate.Confine, Link: "br-1"},
		{Kind: netstate.Confine, Link: "br-1", IPv6: true},
		{Kind: netstate.Allow, From: "br-1", Link: "br-1"},
		{Kind: netstate.Loopback, Link: "br-1"},
		{Kind: netstate.Hairpin, Prefix: prefix("172.18.0.0/16"), Link: "br-1"},
		{Kind: netstate.Masquerade, Prefix: prefix("172.18.0.0/16")},
		{Kind: netstate.Masquerade, Prefix: prefix("fd00::/64"), Source: address("2001:db8::1")},
		{
			Kind: netstate.Publish, Protocol: netstate.TCP, Host: address("0.0.0.0"), Port: 8080, PortEnd: 8080,
			Target: address("172.18.0.2"), TargetPort: 80,
		},
		{
			Kind: netstate.Publish, Protocol: netstate.UDP, Host: address("::"), Port: 20000, PortEnd: 29999,
			Target: address("fd00::2"), TargetPort: 20000,
		},
		{Kind: netstate.Open, Protocol: netstate.SCTP, Target: address("fd00::2"), Port: 80, PortEnd: 90},
		{Kind: netstate.Guard, Link: "br-1"},
		{Kind: netstate.Bound, Link: "veth1"},
		{Kind: netstate.Sender, Link: "veth1", MAC: netstate.MAC{2, 0, 0, 0, 0, 1}, Source: address("172.18.0.2")},
		{Kind: netstate.Sender, Link: "veth1", MAC: netstate.MAC{2, 0, 0, 0, 0, 1}, Source: address("fe80::1")},
		{Kind: netstate.Tunneled, TunnelID: 5000, Port: 4788},
		{Kind: netstate.Tunneled, TunnelID: 5000, Port: 4788, Encrypted: true},
		{Kind: netstate.Tunneled, TunnelID: 5000, Port: 4788, Channeled: true},
		{Kind: netstate.Encrypting, Link: "wg-1"},
		{Kind: netstate.Relay, Link: "vx-1"},
		{Kind: netstate.LocalGateway, Link: "vx-1", MAC: netstate.MAC{2, 0, 0, 0, 0, 1}},
		{Kind: netstate.LocalGateway, Link: "vx-1", Source: address("fd00::1")},
		{Kind: netstate.Isolate, Link: "veth1"},
		{Kind: netstate.ServeDHCP, Link: "veth1"},
		{Kind: netstate.Count, Link: "br-1", MAC: netstate.MAC{2, 0, 0, 0, 0, 1}, Account: 1<<32 - 1},
		{Kind: netstate.Egress, Link: "veth1", Place: 3, PolicyNumber: 7},
		{Kind: netstate.Enforce, PolicyNumber: 7},
		{Kind: netstate.Audit, PolicyNumber: 7},
		{Kind: netstate.Reach, Prefix: netip.MustParsePrefix("10.0.0.0/8"), Protocol: netstate.TCP, Port: 80, PortEnd: 90, PolicyNumber: 7},
		{Kind: netstate.Reach, Target: address("fd00::2"), PolicyNumber: 7},
		{Kind: netstate.CheckNames, PolicyNumber: 7},
		{Kind: netstate.Await, Link: "veth1", PolicyNumber: 7},
		{Kind: netstate.Settled, Target: address("fd00::2"), PolicyNumber: 7},
		{Kind: netstate.Resolve, Link: "veth1", Source: address("172.18.0.2"), Target: address("172.17.0.1")},
		{Kind: netstate.Trace, Link: "veth1"},
		{Kind: netstate.Admit, TunnelID: 5000, Source: address("192.0.2.1")},
		{Kind: netstate.Restrict, Link: "veth1", PolicyNumber: 0xa},
		{Kind: netstate.Restrict, Link: "veth1", Place: 15, PolicyNumber: 0xffffffff},
		{Kind: netstate.Permit, Source: address("172.18.0.2"), PolicyNumber: 1},
		{Kind: netstate.Share, Link: "veth1", Place: 17, Sources: 2, PolicyNumber: 1},
		{Kind: netstate.Meter, Link: "vx-ingress"},
		{Kind: netstate.Permit, Prefix: prefix("fd00::/64"), PolicyNumber: 1},
		{Kind: netstate.PermitPorts, PolicyNumber: 1},
		{Kind: netstate.PermitPorts, Protocol: netstate.ICMP, PolicyNumber: 1},
		{Kind: netstate.PermitPorts, Protocol: netstate.TCP, Port: 80, PortEnd: 80, PolicyNumber: 1},
		{Kind: netstate.PermitPorts, Protocol: netstate.UDP, Port: 1, PortEnd: 65535, PolicyNumber: 1},
	}
}

func TestIntentTextRoundTrip(t *testing.T) {
	seen := make(map[string]bool)
	for _, intent := range intents() {
		text := intent.String()
		if seen[text] {
			t.Errorf("%q stands for two intents", text)
		}
		seen[text] = true
		got, err := netstate.ParseIntent(text)
		if err != nil || got != intent {
			t.Errorf("%q: got %+v, %v, want %+v", text, got, err, intent)
		}
	}
}

func TestParseIntentRefuses(t *testing.T) {
	for _, text := range []string{
		"", "flood br-1", "inbound ipv4 br-1", "inbound ipv5 br-1 nothing", "inbound ipv4 br-1 some", "confine ipv4 br-1 x",
		"allow a b c", "hairpin 10.0.0.0 on br-1", "masquerade 10.0.0.0/8 to 1.2.3.4", "masquerade 10.0.0.0/8 as x",
		"publish icmp 0.0.0.0:1 to 1.2.3.4:1", "publish tcp 0.0.0.0:9-8 to 1.2.3.4:1", "publish tcp 0.0.0.0:1  to 1.2.3.4:1",
		"tunneled 5000 port 4788 channeled encrypted", "tunneled 5000 port 4788 in clear",
		"guard", "bound veth1 veth2", "sender veth1 02:00:00:00:00:01", "sender veth1 1.2.3.4 02:00:00:00:00:01",
		"restrict veth1 place 4096 by 00000001", "restrict veth1 place 0 by 1", "permit by 00000001", "permit 1.2.3.4 by", "ports tcp by 00000001",
		"ports tcp:0 by 00000001", "ports tcp:9-8 by 00000001", "ports tcp:8-8 by 00000001", "ports icmp:8 by 00000001", "ports all by 000000001",
		"open tcp 1.2.3.4", "open tcp 1.2.3.4:70000", "open tcp 1.2.3.4:1-99999",
	} {
		if got, err := netstate.ParseIntent(text); err == nil {
			t.Errorf("%q: got %+v, want an error", text, got)
		}
	}
}

func FuzzParseIntent(f *testing.F) {
	for _, intent := range intents() {
		f.Add(intent.String())
	}
	f.Fuzz(func(t *testing.T, text string) {
		intent, err := netstate.ParseIntent(text)
		if err == nil && intent.String() != text {
			t.Errorf("%q parses to %+v, which is %q", text, intent, intent)
		}
	})
}
