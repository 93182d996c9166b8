package paths

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/netstate"
)

var (
	atLAN    = netip.MustParseAddrPort("192.168.1.2:4787")
	atPublic = netip.MustParseAddrPort("192.0.2.2:4787")
	atRelay  = netip.MustParseAddrPort("127.128.0.1:2391")
)

// walk is a pair whose pings are answered at once at the open endpoints.
type walk struct {
	pair
	now   int64
	pings map[netip.AddrPort]int
}

func newWalk() *walk {
	w := &walk{now: 1}
	w.offer(w.now, []candidate{{at: atRelay, rank: relayed, server: "hub"}, {at: atPublic, rank: public}, {at: atLAN, rank: lan}})
	return w
}

func (w *walk) run(ticks int, open ...netip.AddrPort) cluster.Path {
	w.pings = make(map[netip.AddrPort]int)
	for range ticks {
		w.now++
		for _, c := range w.due(w.now, false) {
			w.pings[c.at]++
			for _, at := range open {
				if at == c.at {
					c.answered, c.misses = w.now, 0
				}
			}
		}
		w.choose(w.now)
	}
	return w.path()
}

func TestBestPathThatWorks(t *testing.T) {
	w := newWalk()
	for _, step := range []struct {
		ticks int
		open  []netip.AddrPort
		want  cluster.Path
	}{
		{100, nil, cluster.Path{}},
		{seekTicks, []netip.AddrPort{atRelay}, cluster.Path{Relay: "hub"}},
		{betterTicks, []netip.AddrPort{atRelay, atPublic}, cluster.Path{Endpoint: atPublic}},
		{betterTicks, []netip.AddrPort{atRelay, atPublic, atLAN}, cluster.Path{Endpoint: atLAN}},
		{suspectTicks - idleTicks, []netip.AddrPort{atRelay}, cluster.Path{Endpoint: atLAN}}, // a few lost pings
		{deadTicks, []netip.AddrPort{atRelay}, cluster.Path{Relay: "hub"}},
		{deadTicks + 1, nil, cluster.Path{}},
	} {
		if got := w.run(step.ticks, step.open...); got != step.want {
			t.Fatalf("at tick %d with %v open: %+v, want %+v", w.now, step.open, got, step.want)
		}
	}
}

func TestIdlePathPingsLittle(t *testing.T) {
	w := newWalk()
	w.run(burst, atLAN, atPublic, atRelay)
	w.run(10*idleTicks, atLAN, atPublic, atRelay)
	if len(w.pings) != 1 || w.pings[atLAN] != 10 {
		t.Errorf("pings: %v, want 10 on the LAN", w.pings)
	}
}

// After a restart of the daemon, the relay may answer before the direct path that WireGuard uses.
func TestRestartKeepsPath(t *testing.T) {
	w, session := newWalk(), netstate.Session{Endpoint: atPublic, Met: true}
	w.run(1, atRelay)
	if course := w.steer(w.now, session, public, true); course != (netstate.Course{}) {
		t.Errorf("at once: %+v", course)
	}
	w.run(suspectTicks, atRelay)
	if course := w.steer(w.now, session, public, true); course != (netstate.Course{Endpoint: atRelay}) {
		t.Errorf("when the direct path stays silent: %+v", course)
	}
}

func TestHandshakeRestartsTakeTurns(t *testing.T) {
	restarted := make(map[int64]bool)
	for _, leads := range []bool{true, false} {
		w := newWalk()
		for range 100 {
			w.run(1, atPublic)
			if w.steer(w.now, netstate.Session{Endpoint: atLAN}, lan, leads).Restart {
				restarted[w.now] = true
			}
		}
	}
	if len(restarted) != 2*maxRestarts {
		t.Errorf("restarts at ticks %v, want %d different ones", restarted, 2*maxRestarts)
	}
}

// Replayed requests come from any address.
func TestLearnedCandidatesAreBounded(t *testing.T) {
	w := newWalk()
	working := netip.MustParseAddrPort("192.0.2.2:40000")
	w.learn(w.now, working, public)
	w.run(1, working)
	for port := range uint16(1000) {
		w.learn(w.now, netip.AddrPortFrom(netip.MustParseAddr("203.0.113.1"), port+1), public)
	}
	if got := w.run(1, working); len(w.candidates) != 3+maxLearned || got.Endpoint != working {
		t.Errorf("%d candidates, path %+v", len(w.candidates), got)
	}
}
