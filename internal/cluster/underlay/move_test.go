package underlay

import (
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func TestPathsAreMeasuredAfterAMove(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var p paths
		behind := func(private, public string) cluster.Host {
			return cluster.Host{Reach: &cluster.Reach{
				Addresses: []netip.Addr{netip.MustParseAddr(private)}, Mappings: []cluster.Mapping{{Public: netip.MustParseAddrPort(public)}},
			}}
		}
		self, hosts := behind("192.168.1.10", "192.0.2.100:4000"), map[string]destination{"far": {netip.MustParseAddr("192.0.2.1"), 1500}}
		measure := func(when string, after time.Duration, wantDue, result, wantMTU int) {
			t.Helper()
			<-time.After(after)
			p.startAt(self)
			due := p.due(hosts, 1500)
			for _, probe := range due {
				probe.result = result
				p.note(probe, 1500)
			}
			if got := p.narrowest(0); len(due) != wantDue || got != wantMTU {
				t.Errorf("%s: %d paths due and MTU %d, want %d and %d", when, len(due), got, wantDue, wantMTU)
			}
		}
		const soon = retryTime + time.Second
		measure("at first", 0, 1, 1500, 0)
		measure("in the same place", soon, 0, 0, 0)
		self = behind("192.168.43.5", "192.0.2.100:4000")
		measure("with a new address, and no answer", 0, 1, 0, 0)
		measure("the retry", soon, 1, 1420, 1420)
		self = behind("192.168.43.5", "192.0.2.101:4000")
		measure("with a new mapping", 0, 1, 1400, 1400)
		self = cluster.Host{Address: netip.MustParseAddr("192.0.2.7")}
		measure("with a public address", 0, 1, 1500, 0)
		hosts["far"] = destination{netip.MustParseAddr("192.0.2.2"), 1500}
		measure("at a new destination, with no answer", 0, 1, 0, 0)
		measure("the retry there", soon, 1, 1492, 1492)
		measure("after a result", soon, 0, 0, 1492)
	})
}
