package liveness

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// onePeer is a WireGuard link with one peer.
type onePeer struct {
	key      netstate.PublicKey
	met      time.Time
	received int64
	restarts int
}

func (p *onePeer) Received(context.Context, string) (map[netstate.PublicKey]int64, error) {
	return map[netstate.PublicKey]int64{p.key: p.received}, nil
}

func (p *onePeer) Met(context.Context, string) (map[netstate.PublicKey]time.Time, error) {
	return map[netstate.PublicKey]time.Time{p.key: p.met}, nil
}

func (p *onePeer) steer(_ context.Context, _ string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error {
	at := netip.MustParseAddrPort("192.0.2.2:4788")
	if course := decide(p.key, netstate.Session{Endpoint: at}); course.Restart && course.Endpoint == at {
		p.met, p.received, p.restarts = time.Time{}, 0, p.restarts+1
	}
	return nil
}

func TestUnfinishedHandshakesAreRestarted(t *testing.T) {
	const step, initiation = 500 * time.Millisecond, 148
	for name, c := range map[string]struct {
		// peer is the first byte of the peer's key; this host's is 2. age is that of the last session; zero if there was none.
		peer byte
		age  time.Duration
		// sent is what the peer sends after the first check, and completes says that a session follows.
		sent      int64
		completes bool
		want      time.Duration
	}{
		"first contact":          {peer: 1, sent: initiation, want: restartFirst},
		"the peer is to restart": {peer: 3, sent: initiation, want: restartSecond},
		"expired session":        {peer: 1, age: time.Hour, sent: initiation, want: restartFirst},
		"slow handshake":         {peer: 1, sent: initiation, completes: true},
		"traffic in a session":   {peer: 1, age: time.Minute, sent: 1000},
		"peer that is off":       {peer: 1, age: time.Hour},
		"peer that never sent":   {peer: 1},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				p := &onePeer{key: netstate.PublicKey{c.peer}}
				if c.age > 0 {
					p.met, p.received = time.Now().Add(-c.age), 5000
				}
				h := &Handshakes{WireGuard: p, Steer: p.steer}
				var got time.Duration
				for since := -step; since < 20*step; since += step {
					if since == 0 {
						p.received += c.sent
					} else if since == restartFirst && c.completes {
						p.met = time.Now()
					}
					before := p.restarts
					if err := h.Check(t.Context(), []cnm.WireGuardLink{{Name: "wg", PublicKey: netstate.PublicKey{2}}}); err != nil {
						t.Fatal(err)
					}
					if p.restarts > before {
						got = since
					}
					<-time.After(step)
				}
				if got != c.want || (p.restarts == 1) != (c.want > 0) {
					t.Errorf("%d restarts, the last %v after the peer's packet; want it after %v (0s: none)", p.restarts, got, c.want)
				}
			})
		})
	}
}

func TestUnansweredEncryptedPathsAreReported(t *testing.T) {
	w := newWire(map[string]bool{far.Node: true})
	w.view.Self().IngressTunnels[0].Encrypted = true
	reports := func(ticks int) (count int) {
		for range ticks {
			if w.Tick(t.Context(), w.peers, true).Unanswered {
				count++
			}
		}
		return count
	}
	if got := reports(firstTicks); got != firstTicks {
		t.Errorf("%d reports in the %d ticks before the first probe", got, firstTicks)
	}
	reports(10)
	if reports(100) > 0 {
		t.Error("a path that answers is reported")
	}
	w.lose = func(int) bool { return true }
	reports(10)
	if reports(10*downTicks) != 10 {
		t.Errorf("a path that is down is not reported every %d ticks", downTicks)
	}
}
