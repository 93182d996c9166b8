package netstate

import (
	"net/netip"
	"reflect"
	"testing"
)

func TestBalancersExcept(t *testing.T) {
	a, b, c := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	type slots = map[netip.Addr][]netip.Addr
	stays := &BalancerGroup{slots{c: {a}}}
	was := Balancers{Groups: []*BalancerGroup{stays, {slots{a: {b}, b: {c}}}}}
	is := Balancers{Groups: []*BalancerGroup{{slots{a: {b}, b: {a}}}, stays}}
	if got := is.Except(was); !reflect.DeepEqual(got, slots{b: {a}}) {
		t.Errorf("changed: %v", got)
	}
	if got := is.Except(Balancers{}); len(got) != 3 {
		t.Errorf("all: %v", got)
	}
}

func TestDiffTables(t *testing.T) {
	in := func(tables ...Table) []Part { return []Part{{Owner: "sandbox/1", Namespace: "/ns", Tables: tables}} }
	changes := Diff(in(Redirect{UDP: 1}, Mesh{Link: "eth0"}, Encryption{Link: "wg"}, Gateway{}), in(Redirect{UDP: 2}, Mesh{Link: "eth0"}, Encryption{Link: "wg"}))
	want := "/ns: add the redirect to the DNS server\n/ns: add WireGuard peers of wg\n"
	if changes.String() != want || changes[0].Was != (Redirect{UDP: 1}) {
		t.Errorf("got %#v", changes)
	}
}
