package nodeport

import (
	"context"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func TestCountStayingParts(t *testing.T) {
	equal, double := map[string]int{"": 1, "b": 1, "c": 1}, map[string]int{"": 2, "b": 1, "c": 1}
	for name, test := range map[string]struct {
		backends map[string]int
		arrivals map[string]uint32
		want     int
	}{
		"equal counts":                {equal, map[string]uint32{"": 100, "b": 100, "c": 100}, 16},
		"within the tolerance":        {equal, map[string]uint32{"": 125, "b": 100, "c": 900}, 16},
		"twice the least":             {equal, map[string]uint32{"": 200, "b": 100, "c": 200}, 10},
		"twice, with twice as many":   {double, map[string]uint32{"": 200, "b": 100, "c": 100}, 16},
		"nearly all clients here":     {equal, map[string]uint32{"": 1000, "b": 20, "c": 20}, 0},
		"a missing count":             {equal, map[string]uint32{"": 100, "b": 100}, 0},
		"only a monitor's few checks": {equal, map[string]uint32{"": 3, "b": 3, "c": 3}, 0},
	} {
		got := sharedPort{backends: test.backends}.countStayingParts(func(host string) uint32 { return test.arrivals[host] })
		if got != test.want {
			t.Errorf("%s: %d parts stay, want %d", name, got, test.want)
		}
	}
}

// fakeArrivals implements sys.Arrivals.
type fakeArrivals struct {
	totals       map[netip.AddrPort]uint64
	inbox        []netstate.ArrivalReport
	kept         map[netip.AddrPort]int
	expires      time.Time
	sent, writes int
}

func (f *fakeArrivals) Count() (map[netip.AddrPort]uint64, error) { return maps.Clone(f.totals), nil }

func (f *fakeArrivals) Keep(parts map[netip.AddrPort]int, lease time.Duration) error {
	f.kept, f.expires = parts, time.Now().Add(lease)
	f.writes++
	return nil
}

func (f *fakeArrivals) Report(context.Context, string, netstate.MAC, map[netstate.ServicePort]uint32) error {
	f.sent++
	return nil
}

func (f *fakeArrivals) Receive() (reports []netstate.ArrivalReport) {
	reports, f.inbox = f.inbox, nil
	return reports
}

func (f *fakeArrivals) Close() error { return nil }

func TestExchangeFollowsTheClients(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		own, moving := netip.MustParseAddrPort("192.0.2.1:80"), netip.MustParseAddrPort("192.0.2.99:80")
		port, shared := servicePortOf(own), sharedPort{backends: map[string]int{"": 1, "b": 1}}
		kernel := &fakeArrivals{totals: map[netip.AddrPort]uint64{own: 1 << 20}}
		e := newExchange(kernel, func(context.Context) []netip.Addr { return []netip.Addr{own.Addr()} })

		// advance lets 10 connections arrive at each address in each step, and returns the parts that stay at the end.
		advance := func(steps int, reported uint32, addresses ...netip.AddrPort) map[netip.AddrPort]int {
			for range steps {
				time.Sleep(countInterval)
				if len(kernel.kept) > 0 && !time.Now().Before(kernel.expires) {
					t.Error("the lease has ended")
				}
				for _, to := range addresses {
					kernel.totals[to] += 10
				}
				if reported > 0 {
					kernel.inbox = []netstate.ArrivalReport{{From: shared.tunnel.MAC("b"), Counts: map[netstate.ServicePort]uint32{port: reported}}}
				}
				if err := e.step(t.Context(), map[netstate.ServicePort]sharedPort{port: shared}); err != nil {
					t.Fatal(err)
				}
			}
			return kernel.kept
		}
		want := func(when string, got map[netip.AddrPort]int, parts int) {
			t.Helper()
			if got[own] != parts || got[moving] != 0 {
				t.Errorf("%s, these parts stay: %v; want %d at %s", when, got, parts, own)
			}
		}

		advance(20, 0)
		if kernel.sent+kernel.writes > 0 {
			t.Errorf("without clients: %d reports and %d writes", kernel.sent, kernel.writes)
		}

		want("without the other host's count", advance(20, 0, own), 0)
		want("with equal counts", advance(40, 10*countWindow, own, moving), 16)
		want("after one lost report", advance(1, 0, own), 16)
		want("with half as many at the other host", advance(1, 5*countWindow, own), 10)

		kernel.totals[own] = 0
		want("after the counter has restarted", advance(1, 10*countWindow, own), 16)
		want("after the reports have ended", advance(reportLife, 0, own), 0)
	})
}
