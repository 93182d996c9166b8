package netstate_test

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestFastPaths(t *testing.T) {
	mac := netstate.MAC{2, 0, 0, 0, 0, 1}
	port := netstate.Part{Owner: "o", Links: []netstate.Link{{Name: "p", Kind: netstate.Veth, Master: "b"}}, Intents: []netstate.Intent{
		{Kind: netstate.Bound, Link: "p"},
		{Kind: netstate.Sender, Link: "p", MAC: mac, Source: netip.MustParseAddr("10.0.0.2")},
		{Kind: netstate.Sender, Link: "p", MAC: mac, Source: netip.MustParseAddr("fe80::2")},
	}}
	bridge := netstate.Part{Owner: "o", Links: []netstate.Link{{Name: "b", Kind: netstate.Bridge}}, Intents: []netstate.Intent{
		{Kind: netstate.Guard, Link: "b"}, {Kind: netstate.Allow, From: "b", Link: "b"},
		{Kind: netstate.Hairpin, Link: "b", Prefix: netip.MustParsePrefix("10.0.0.0/24")},
	}}
	without := func(p netstate.Part, kind netstate.IntentKind) netstate.Part {
		p.Intents = slices.DeleteFunc(slices.Clone(p.Intents), func(i netstate.Intent) bool { return i.Kind == kind })
		return p
	}
	beside := func(owner string, kind netstate.IntentKind) netstate.Part {
		return netstate.Part{Owner: owner, Intents: []netstate.Intent{{Kind: kind}}}
	}
	isolated := port
	isolated.Links = []netstate.Link{{Name: "p", Kind: netstate.Veth, Master: "b", Isolated: true}}
	gateway := bridge
	gateway.Links = []netstate.Link{{Name: "b", Kind: netstate.Bridge, MAC: mac}}
	gateway.Addrs = []netstate.Addr{{Link: "b", Prefix: netip.MustParsePrefix("10.0.0.1/24")}}
	const onlyGateway = "host: add fast path dev b 02:00:00:00:00:01"
	const whole = "host: add fast path dev p master b 02:00:00:00:00:01 10.0.0.2"
	for name, c := range map[string]struct {
		parts []netstate.Part
		want  string
	}{
		"port":                   {[]netstate.Part{port}, whole + "\n"},
		"policy":                 {[]netstate.Part{port, beside("o", netstate.Restrict)}, whole + " tcp only\n"},
		"another owner's intent": {[]netstate.Part{port, beside("x", "future")}, whole + "\n"},
		"unknown intent":         {[]netstate.Part{port, beside("o", netstate.Restrict), beside("o", "future")}, ""},
		"isolated by rule":       {[]netstate.Part{port, beside("o", netstate.Isolate)}, whole + "\n"},
		"isolated":               {[]netstate.Part{isolated}, whole + "\n"},
		"no source check":        {[]netstate.Part{without(port, netstate.Bound)}, ""},
		"bridge":                 {[]netstate.Part{bridge}, "host: add fast path dev b 0.0.0.0\n"},
		"routed":                 {[]netstate.Part{without(bridge, netstate.Hairpin)}, ""},
		"icc off":                {[]netstate.Part{without(bridge, netstate.Allow)}, ""},
		"gateway":                {[]netstate.Part{gateway}, onlyGateway + " 0.0.0.0\n"},
		"gateway, icc off":       {[]netstate.Part{without(gateway, netstate.Allow), beside("o", netstate.Separate)}, onlyGateway + "\n"},
		"gateway, no guard":      {[]netstate.Part{without(gateway, netstate.Guard)}, ""},
		"unknown on a network":   {[]netstate.Part{bridge, beside("o", "future")}, ""},
	} {
		clearances := netstate.Clearances(c.parts)
		derived := netstate.FastPaths(c.parts, func(owner string) netstate.Clearance { return clearances[owner] })
		if got := netstate.Diff(nil, derived).String(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// A fast path goes before the rule comes that needs the full path, and comes only after that rule has gone.
func TestFastPathOrder(t *testing.T) {
	fast := []netstate.Part{{Owner: "o", FastPaths: []netstate.FastPath{{Link: "p"}}}}
	full := []netstate.Part{{Owner: "o", Intents: []netstate.Intent{{Kind: netstate.Isolate, Link: "p"}}}}
	got := []string{netstate.Diff(fast, full).String(), netstate.Diff(full, fast).String()}
	want := []string{"host: remove fast path dev p\nhost: add isolate p\n", "host: remove isolate p\nhost: add fast path dev p\n"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
