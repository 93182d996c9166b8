package liveness

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// wire is a tunnel to one host, which answers a probe by the next tick unless lose says otherwise.
type wire struct {
	*Monitor
	kernel.Ports
	peers    map[string]bool
	sent     int
	lose     func(probe int) bool
	missing  bool
	answered []netstate.MAC
	changes  []string
}

var far = Path{Node: "ffffffffffffffff"}

func newWire(peers map[string]bool) *wire {
	w := &wire{peers: peers, lose: func(int) bool { return false }}
	self := &cnm.Self{ID: "0000000000000000", IngressTunnels: []cnm.IngressTunnel{{Hosts: []cnm.IngressPeer{{ID: far.Node}}}}}
	w.Monitor = New(cnm.NewRecords().View().With(&cnm.Change{Self: cnm.Pair[cnm.Self]{Is: self}}), w, slog.New(slog.DiscardHandler))
	return w
}

func (w *wire) Probes(context.Context, string) (kernel.ProbeSocket, error) {
	if w.missing {
		return nil, errors.New("no such link")
	}
	return w, nil
}

func (w *wire) Send(to netstate.MAC, _ bool) error {
	if w.missing {
		return errors.New("no such link")
	}
	if w.sent++; !w.lose(w.sent) {
		w.answered = append(w.answered, to)
	}
	return nil
}

func (w *wire) Receive() (answered, synced []netstate.MAC) {
	answered, w.answered = w.answered, nil
	return answered, nil
}

func (*wire) Recipients() ([]netip.Addr, error) { return nil, nil }

func (*wire) Close() error { return nil }

func (w *wire) want(t *testing.T, ticks int, state State, changes int) {
	t.Helper()
	for range ticks {
		w.changes = append(w.changes, w.Tick(t.Context(), w.peers, true).Changed...)
	}
	if got := w.State(far); got != state || !slices.Equal(w.changes, slices.Repeat([]string{far.Node}, changes)) {
		t.Fatalf("after %d more ticks the state is %d with changes %q; want %d with %d", ticks, got, w.changes, state, changes)
	}
}

func TestHostGoesDownAndComesUp(t *testing.T) {
	w := newWire(map[string]bool{far.Node: true})
	w.want(t, 1, Unknown, 0)
	w.want(t, 10, Up, 0) // the last tick has sent a probe
	w.lose = func(int) bool { return true }
	w.want(t, intervals.Get().Misses, Up, 0)
	w.want(t, 1, Down, 1)
	w.want(t, int(LostAfter/intervals.Get().Probe)-1, Down, 1)
	if w.Lost(far) {
		t.Error("it is lost too early")
	}
	w.want(t, 1, Down, 2)
	if !w.Lost(far) {
		t.Error("it is not lost")
	}
	w.want(t, 100, Down, 2)
	w.lose = func(int) bool { return false }
	w.want(t, 2, Up, 3)
	if w.Lost(far) {
		t.Error("it answers, and is still lost")
	}
}

func TestHostThatAnswersGetsHalfTheProbes(t *testing.T) {
	for _, ticks := range []int{100, 101} { // the host fails after a skipped probe, and after an answered one
		w := newWire(map[string]bool{far.Node: true})
		w.want(t, ticks, Up, 0)
		if w.sent > ticks/2 {
			t.Errorf("%d probes in %d ticks", w.sent, ticks)
		}
		w.lose = func(int) bool { return true }
		w.want(t, intervals.Get().Misses+1, Down, 1)
	}
}

func TestLossTakesNoHostDown(t *testing.T) {
	w := newWire(map[string]bool{far.Node: true})
	w.lose = func(probe int) bool { return probe%intervals.Get().Misses != 0 }
	w.want(t, 1000, Up, 0)
}

func TestMissingLinkTakesNoHostDown(t *testing.T) {
	w := newWire(map[string]bool{far.Node: true})
	w.want(t, 10, Up, 0)
	w.missing = true
	w.want(t, 100, Up, 0)
}

func TestHostWithoutBackendsIsProbedRarely(t *testing.T) {
	w := newWire(map[string]bool{far.Node: false})
	w.want(t, 1000, Up, 0)
	if w.sent > 1000/idleTicks {
		t.Errorf("%d probes in 1000 ticks", w.sent)
	}
	w.lose = func(int) bool { return true }
	w.want(t, idleTicks+intervals.Get().Misses+1, Down, 1)
}

func TestHostOfEarlierReleaseIsNotProbed(t *testing.T) {
	w := newWire(nil)
	w.want(t, 100, Unknown, 0)
	if w.sent > 0 {
		t.Errorf("%d probes", w.sent)
	}
}
