package rig_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// bootElsewhere starts a host that is off in another subnet, and returns its old address.
func bootElsewhere(h *rig.Host) netip.Addr {
	old := h.Address()
	h.SetAddress(netip.AddrFrom4([4]byte{198, 51, 100, old.As4()[3]}))
	h.Start()
	return old
}

func TestAllHostsBootAtNewAddresses(t *testing.T) {
	for _, count := range []int{2, 4} {
		rig.RunDaemons(t, count, func(c *rig.Cluster) {
			hosts := form(c)
			first, old := hosts[0], hosts[0].Address()
			service := createService(c, hosts[1], c.CreateNetwork("shop", true))
			for _, h := range hosts {
				h.PowerOff()
			}
			for _, h := range hosts {
				bootElsewhere(h)
			}
			moved := awaitHealth(c, first, func(h *membership.Health) bool { return h.Moved != nil }).Moved
			if want := (membership.Moved{From: old, Member: true, OnlyMember: count < 3}); *moved != want {
				c.T.Errorf("the first host reports %+v, want %+v", moved, want)
			}
			_, err := first.Membership().Recover(c.T.Context())
			must(c, err)
			for _, h := range hosts[1:] {
				must(c, h.Join(c.T.Context(), first))
			}
			awaitMembers(c, hosts, hosts[:count-1]...)
			wantHosts(c, hosts...)
			wantService(c, hosts[1], service)
			wantWorking(c, "after", hosts...)
		})
	}
}

// A member that has moved alone finds the others with quorum, and a host that reaches its cluster has no reason to join.
func TestHostThatMovedAloneTakesNothingOver(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		hosts[2].PowerOff()
		hosts[2].Uplink.SetCut(true) // or the daemon would clear itself of being a clone at once, and refuse commands meanwhile
		bootElsewhere(hosts[2])
		c.Advance(0)
		hosts[2].Uplink.SetCut(false)
		_, err := hosts[2].Membership().Recover(c.T.Context())
		wantRefusal(c, "has quorum", err)
		wantRefusal(c, "in a cluster already", hosts[1].Join(c.T.Context(), hosts[0]))
		awaitMembers(c, hosts, hosts...)
	})
}

// A host may join again before its periodic read of the store has noticed the outage. Afterwards it invites hosts to its own address.
func TestJoinAgainAtTheStartOfAnOutage(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		h := hosts[2]
		h.Uplink.SetStoreCut(true)
		defer time.AfterFunc(10*time.Second, func() { h.Uplink.SetStoreCut(false) }).Stop()
		must(c, h.Join(c.T.Context(), hosts[0]))
		awaitMembers(c, hosts, hosts...)
		if at := invite(c, h, 0).Host; netip.MustParseAddrPort(at).Addr() != h.Address() {
			c.T.Errorf("%s prints its token with the address %s", h, at)
		}
	})
}

func TestRestoreOnRebuiltHostsLeavesNoGhost(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		lost := form(c)
		n := c.CreateNetwork("shop", true)
		lost[0].MustAttach(n, engine.Endpoint{Name: "db"})
		service := createService(c, lost[0], n)
		backup, interrupted := backUp(c, lost[0]), lost[2].ID()
		var rebuilt []*rig.Host
		rebuild := func(old *rig.Host) *rig.Host {
			old.PowerOff()
			h := c.NewHost()
			h.SetAddress(old.Address())
			old.SetAddress(netip.AddrFrom4([4]byte{203, 0, 113, byte(len(c.Hosts()))}))
			return h
		}
		for _, old := range lost {
			rebuilt = append(rebuilt, rebuild(old))
		}
		c.DiscardEtcd()
		for _, h := range rebuilt {
			h.Start()
		}
		line, err := rebuilt[0].Membership().Create(c.T.Context(), backup)
		must(c, err)
		// Simulate a join that timed out while it was removing the old host.
		must(c, rebuilt[0].Config.Shared.Update(c.T.Context(), func(tx cnm.Tx) error { return tx.Delete("global/admission/" + interrupted) }))
		for _, h := range rebuilt[1:] {
			must(c, commands{h, c}.join(line.Host, line.Token))
		}
		wantHosts(c, rebuilt...)
		wantService(c, rebuilt[0], service)
		rebuilt[1].MustAttach(n, engine.Endpoint{Name: "db"})
		awaitMembers(c, rebuilt, rebuilt...)

		// A host that has run since the restore is replaced only by an operator.
		late := rebuild(rebuilt[2])
		late.Start()
		c.Advance(time.Minute)
		wantRefusal(c, "dnet cluster rm", late.Join(c.T.Context(), rebuilt[0]))
	})
}
