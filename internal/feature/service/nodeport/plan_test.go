package nodeport

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// onHosts returns members, each on one of some hosts in turn, as one of the hosts sees them.
func onHosts(count, hosts, self int) (out []member) {
	for i := range count {
		m := member{id: fmt.Sprint("member", i), reached: [2]bool{true, false}, rank: cnm.RankReady}
		if host := i % hosts; host != self {
			m.host = fmt.Sprint(host + 1)
		} else {
			m.targets[four] = netip.AddrFrom4([4]byte{172, 18, 0, byte(i + 1)})
		}
		out = append(out, m)
	}
	return out
}

func numberOf(host string) (n int) {
	_, _ = fmt.Sscan(host, &n)
	return n
}

// TestSlots: all hosts agree who takes a slot, and a host that gets a slot's connections has the same member for them.
func TestSlots(t *testing.T) {
	const count, hosts = 6, 3
	views := make([][]netstate.IngressSlot, hosts)
	for self := range hosts {
		views[self] = slots(onHosts(count, hosts, self), four, 80, numberOf)
	}
	taken := make(map[netip.AddrPort]int)
	for i := range netstate.IngressSlots {
		taker := views[0][i].Host // as the first host sees it
		if taker == 0 {
			taker = 1
		}
		for self, view := range views {
			if is := view[i].Host; is != taker && (is != 0 || self+1 != taker) {
				t.Fatalf("slot %d is taken by host %d, and host %d gives it to %d", i, taker, self+1, is)
			}
		}
		taken[views[taker-1][i].Target]++
	}
	for target, n := range taken {
		if fair := netstate.IngressSlots / count; n < fair/2 || n > 2*fair {
			t.Errorf("%s takes %d slots of %d", target, n, netstate.IngressSlots)
		}
	}
	all := onHosts(count, 1, 0)
	if got := (publication{service: &service{members: all}, port: 80}).slots(six, numberOf); got != nil {
		t.Errorf("members without IPv6 take %v", got[0])
	}
}

// TestNumbers: a host keeps its number as long as it is there, and the mark has room for so many.
func TestNumbers(t *testing.T) {
	n := &numbers{known: map[end]int{{false, "b"}: 2}, taken: map[int]bool{2: true}, mask: 0x700}
	for _, want := range []struct {
		host   string
		number int
	}{{"a", 1}, {"b", 2}, {"c", 3}, {"a", 1}} {
		if got, err := n.of(end{false, want.host}); got != want.number || err != nil {
			t.Errorf("host %s has the number %d, want %d: %v", want.host, got, want.number, err)
		}
	}
	if number, err := n.of(end{false, "d"}); err == nil {
		t.Errorf("a mark of three bits has room for number %d", number)
	}
}

func TestHandoverHost(t *testing.T) {
	inClear := cnm.Node{ID: "a", Address: netip.MustParseAddr("192.0.2.1")}
	if _, takes := ingressPeer(inClear, true); takes {
		t.Error("a host without keys takes encrypted frames")
	}
	if host, takes := ingressPeer(inClear, false); !takes || host.Address != inClear.Address {
		t.Errorf("it takes frames at %s, %t", host.Address, takes)
	}
}

// A host that has not yet learned that a backend is disabled still forwards connections to the backend's host.
func TestWithheldBackendTakesForwardedConnections(t *testing.T) {
	all := onHosts(3, 2, 0) // the first and the last are local
	remote, disabled, ready := all[1], all[0], all[2]
	disabled.rank = cnm.Unranked
	stopping, drained := ready, ready
	stopping.rank, drained.rank, drained.drained = cnm.RankStopping, cnm.Unranked, true
	for name, c := range map[string]struct {
		members []member
		want    member
	}{
		"without another local backend": {[]member{remote, disabled}, disabled},
		"beside a ready local backend":  {[]member{remote, disabled, ready}, ready},
		"beside a stopping one":         {[]member{remote, disabled, stopping}, stopping},
		"beside a drained one":          {[]member{remote, disabled, drained}, disabled},
	} {
		for i, slot := range (publication{service: &service{members: c.members}, port: 80}).slots(four, numberOf) {
			if slot.Target.Addr() != c.want.targets[four] || (slot.Host == 0 && c.want.rank != cnm.RankReady) {
				t.Fatalf("%s: slot %d is %v", name, i, slot)
			}
		}
	}
}

// A host may only seem to be down. Its backend is still better than none in the client's IP family.
func TestLastBackendOfAFamilyOnAHostThatIsDown(t *testing.T) {
	dual := func(host string, rank cnm.Rank) member {
		return member{id: host, host: host, reached: [2]bool{true, true}, rank: rank, down: true}
	}
	p := publication{service: &service{members: append(onHosts(1, 1, 0), dual("2", cnm.RankHostDown), dual("3", cnm.Unranked))}, port: 80}
	for family, want := range []int{four: 0, six: 2} {
		got := p.slots(family, numberOf)
		if len(got) == 0 || slices.ContainsFunc(got, func(slot netstate.IngressSlot) bool { return slot.Host != want }) {
			t.Errorf("family %d has %d slots, want all for host %d", family, len(got), want)
		}
	}
}
