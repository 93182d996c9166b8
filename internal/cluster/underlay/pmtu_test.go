package underlay

import (
	"net/netip"
	"testing"
)

func TestSearch(t *testing.T) {
	for name, path := range map[string]struct {
		// own is the host's MTU, router that of a hop which reports it, and wire that of one which does not.
		own, router, wire int
		noPings           bool
		// lossy loses each second long ping.
		lossy        bool
		want, rounds int
	}{
		"wide":                            {own: 1500, router: 1500, wire: 1500, want: 1500, rounds: 1},
		"reported":                        {own: 1500, router: 1492, wire: 1500, want: 1492, rounds: 2},
		"reported, and pings are dropped": {own: 1500, router: 1420, wire: 1500, noPings: true, want: 1420, rounds: 4},
		"forged report":                   {own: 1500, router: 552, wire: 1500, want: 1280, rounds: 4},
		"black hole":                      {own: 1500, router: 1500, wire: 1492, want: 1492, rounds: 28},
		"black hole at the least MTU":     {own: 1500, router: 1500, wire: 1280, want: 1280, rounds: 28},
		"black hole behind a report":      {own: 9000, router: 1500, wire: 1400, want: 1400, rounds: 29},
		"jumbo frames into a switch":      {own: 9000, router: 9000, wire: 1500, want: 1500, rounds: 43},
		"only short pings pass":           {own: 1500, router: 1500, wire: 1024, rounds: 6},
		"silent":                          {own: 1500, router: 1500, wire: 1500, noPings: true, rounds: 3},
		"loss is no black hole":           {own: 1500, router: 1500, wire: 1500, lossy: true, want: 1500, rounds: 2},
		"own MTU below the least":         {own: 1200, router: 1200, wire: 1200, want: 1200, rounds: 1},
	} {
		s, known, rounds := newSearch(path.own), path.own, 0
		for ended := false; !ended && rounds < 100; rounds++ {
			if s.size > path.router {
				known = path.router
			}
			lost := path.noPings || (path.lossy && rounds%2 == 0)
			ended = s.advance(!lost && s.size <= min(path.router, path.wire), !path.noPings, known)
		}
		if s.result != path.want || rounds > path.rounds {
			t.Errorf("%s: %d after %d rounds, want %d within %d", name, s.result, rounds, path.want, path.rounds)
		}
	}
}

func TestPathWidensDuringSearch(t *testing.T) {
	for _, widened := range []int{1480, 1500} {
		for narrowRounds := 1; narrowRounds < 15; narrowRounds++ {
			s, rounds := newSearch(1500), 0
			for ended := false; !ended && rounds < 100; rounds++ {
				ended = s.advance(s.size <= 1436 || (rounds >= narrowRounds && s.size <= widened), true, 1500)
			}
			if s.result != widened {
				t.Errorf("the path widens from 1436 to %d after %d rounds: the result is %d", widened, narrowRounds, s.result)
			}
		}
	}
}

func TestNarrowestPath(t *testing.T) {
	near, far := destination{netip.MustParseAddr("192.0.2.1"), 1500}, destination{netip.MustParseAddr("192.0.2.2"), 1500}
	var p paths
	// measure gives the paths that are due these results.
	measure := func(when string, hosts map[string]destination, ceiling int, results map[string]int, want int) {
		t.Helper()
		due := p.due(hosts, ceiling)
		if len(due) != len(results) {
			t.Errorf("%s: %d paths are due, want %d", when, len(due), len(results))
		}
		for _, probe := range due {
			probe.result = results[probe.host]
			p.note(probe, ceiling)
		}
		if again := p.due(hosts, ceiling); len(again) != 0 {
			t.Errorf("%s: %d paths are due again at once", when, len(again))
		}
		if got := p.narrowest(1400); got != want {
			t.Errorf("%s: %d, want %d", when, got, want)
		}
	}
	both, withoutPath := map[string]destination{"near": near, "far": far}, map[string]destination{"near": near, "far": {}}
	measure("until all are measured, the stored one", withoutPath, 1500, map[string]int{"near": 1500}, 1400)
	measure("measured", both, 1500, map[string]int{"far": 1492}, 1492)
	measure("while a host has no path", withoutPath, 1500, nil, 1492)
	measure("while it is silent at a new address", map[string]destination{"near": near, "far": {far.address.Next(), 1500}}, 1500, map[string]int{"far": 0}, 1492)
	measure("after its own MTU has changed", map[string]destination{"near": near, "far": {far.address.Next(), 9000}}, 1500, map[string]int{"far": 1496}, 1496)
	measure("after it has left, and this host's MTU has changed", map[string]destination{"near": near}, 9000, map[string]int{"near": 0}, 0)
}
