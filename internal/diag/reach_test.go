package diag

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
)

// measured are hosts that have all measured all ways; change is called for each.
func measured(count int, change func(from, to int, p *httpapi.ReachPair)) (r httpapi.ClusterReach) {
	for i := range count {
		r.Hosts = append(r.Hosts, httpapi.ReachHost{Host: httpapi.Host{ID: fmt.Sprint("id", i), Name: fmt.Sprint("rack", i), Seen: time.Now()}, Measured: true})
		for j := range count {
			if i != j {
				p := httpapi.ReachPair{From: fmt.Sprint("id", i), To: fmt.Sprint("id", j), Port: 4787, Microseconds: 300, Size: 1370, Whole: true, Network: "app", Arrives: true}
				change(i, j, &p)
				r.Pairs = append(r.Pairs, p)
			}
		}
	}
	return r
}

// One fault is one problem, however many hosts notice it.
func TestProblems(t *testing.T) {
	between := func(a, b, from, to int) bool { return (a == from && b == to) || (a == to && b == from) }
	fail := func(p *httpapi.ReachPair, arrives bool) { p.Microseconds, p.Whole, p.Arrives = 0, false, arrives }
	for name, c := range map[string]struct {
		change func(from, to int, p *httpapi.ReachPair)
		want   []string
	}{
		"nothing": {func(int, int, *httpapi.ReachPair) {}, nil},
		"one direction": {func(from, to int, p *httpapi.ReachPair) {
			if between(from, to, 5, 9) {
				fail(p, from == 5)
			}
		}, []string{"rack9 -> rack5: no answer: UDP port 4787 of rack5 receives nothing from rack9"}},
		"both directions": {func(from, to int, p *httpapi.ReachPair) {
			if between(from, to, 5, 9) {
				fail(p, false)
			}
		}, []string{"rack5 -> rack9: no answer through the tunnel at UDP port 4787"}},
		"no pings": {func(from, to int, p *httpapi.ReachPair) {
			if between(from, to, 5, 9) {
				fail(p, true)
			}
		}, []string{"containers answer no pings"}},
		"no containers in common, and one direction": {func(from, to int, p *httpapi.ReachPair) {
			fail(p, from != 5 || to != 9)
			p.Network = ""
		}, []string{"rack5 -> rack9: no answer: UDP port 4787 of rack9 receives nothing from rack5"}},
		"only one host has noticed": {func(from, to int, p *httpapi.ReachPair) {
			if from == 9 && to == 5 {
				p.Whole = false
			}
		}, []string{"rack9 -> rack5: small packets pass, but 1370-byte packets do not"}},
		"a host that is cut off, and another pair": {func(from, to int, p *httpapi.ReachPair) {
			if from == 7 || to == 7 || between(from, to, 1, 2) {
				fail(p, false)
			}
		}, []string{"rack7: no answer between it and all 63 other hosts", "rack1 -> rack2: no answer"}},
		"a host on a narrow wire": {func(from, to int, p *httpapi.ReachPair) { p.Whole = from != 7 && to != 7 }, []string{"rack7: small packets pass between it and all 63 other hosts"}},
	} {
		var got []string
		for _, p := range findProblems(measured(64, c.change), unknownState) {
			got = append(got, p.Message)
		}
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: the problems are %q, want %q", name, got, c.want)
		}
	}
}

// What is wrong with daemons is told, and hosts of one name are told apart.
func TestProblemsOfDaemons(t *testing.T) {
	r := measured(4, func(int, int, *httpapi.ReachPair) {})
	r.Hosts[0].Seen = time.Now().Add(-5 * time.Minute)
	r.Hosts[1].Seen, r.Hosts[1].Name = time.Time{}, ""
	r.Hosts[2].Measured, r.Hosts[2].Name = false, "rack3"
	var got []string
	for _, p := range findProblems(r, unknownState) {
		got = append(got, p.Message)
	}
	want := []string{"rack0: its daemon has not reported for 5m0s", "id1: it has containers, but its daemon has never reported", "rack3 id2: its daemon returned no measurements in time"}
	if !slices.Equal(got, want) {
		t.Errorf("the problems are %q, want %q", got, want)
	}
}

func unknownState(string) hoststate.State { return hoststate.State{} }

// A host that is off is one problem. A host whose daemon still answers is not off, although its tunnel is down.
func TestProblemsOfAHostThatIsDown(t *testing.T) {
	stateOf := func(id string) hoststate.State {
		if id == "id1" {
			return hoststate.State{Status: httpapi.HostDown}
		}
		return hoststate.State{}
	}
	r := measured(2, func(_, _ int, p *httpapi.ReachPair) {
		p.Microseconds = 0
		p.Arrives = false
	})

	for answers, want := range map[bool]string{false: "it is off or cut off", true: "no answer through the tunnel"} {
		r.Hosts[1].Measured = answers
		if got := findProblems(r, stateOf); len(got) != 1 || !strings.Contains(got[0].Message, want) {
			t.Errorf("with a daemon that answers (%t): got %+v, want only %q", answers, got, want)
		}
	}
}
