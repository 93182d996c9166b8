package rig_test

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/rig"
)

// Hosts that are removed together keep answering each other's probes.
func TestFloatingAddressLeavesTwoRemovedHosts(t *testing.T) {
	runFloating(t, 4, "192.0.2.100", func(l floatingLab, holder *rig.Host) {
		second := l.except(holder)[0]
		members := l.except(holder, second)
		listed, err := members[0].Cluster().Hosts(l.T.Context())
		must(l.Cluster, err)
		holder.Uplink.Revoke()
		second.Uplink.Revoke()
		for _, h := range listed {
			if h.ID == holder.ID() || h.ID == second.ID() {
				must(l.Cluster, members[0].Cluster().RemoveHost(l.T.Context(), h, true))
			}
		}
		if got := l.holderAfter(20*time.Second, l.Hosts()); got == holder || got == second {
			l.T.Errorf("%s holds the address after its removal", got)
		}
	})
}

// A wrong password for the store must not take the address down.
func TestFloatingAddressSurvivesStoreThatRefusesAll(t *testing.T) {
	runFloating(t, 3, "2001:db8::100", func(l floatingLab, holder *rig.Host) {
		for _, h := range l.Hosts() {
			h.Uplink.Revoke()
		}
		l.wantStays(holder, 20*time.Second)
		holder.PowerOff()
		l.holderAfter(floatingSettled, l.Hosts())
	})
}

func TestFormerHolderIsNotReportedAsForeign(t *testing.T) {
	runFloating(t, 3, "192.0.2.100", func(l floatingLab, holder *rig.Host) {
		for _, h := range l.except(holder) {
			h.Uplink.SetDistance(150 * time.Millisecond)
		}
		l.Advance(floatingSettled)
		must(l.Cluster, holder.ReleaseFloatingAddresses(l.T.Context()))
		l.holderAfter(floatingSettled, l.Hosts())
		if strings.Contains(l.Trace(), "another machine") {
			l.T.Error("a standby has warned of another machine")
		}
	})
}
