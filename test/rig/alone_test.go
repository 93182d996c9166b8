package rig_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/test/rig"
)

// wantOpenPorts waits until another machine can connect to this many of a host's cluster ports.
func wantOpenPorts(c *rig.Cluster, when string, h *rig.Host, want int, within time.Duration) {
	c.T.Helper()
	c.Eventually(within, func() error {
		if got := h.OpenPorts(); len(got) != want {
			return fmt.Errorf("%s, %s has the open ports %v", when, h, got)
		}
		return nil
	})
}

func TestOnlyHostListensOnLoopback(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		only := form(c)[0] // which revokes the token
		wantOpenPorts(c, "without a token", only, 0, 0)

		only.PowerOff()
		only.Start()
		wantOpenPorts(c, "after a boot", only, 0, 0)
		c.CreateNetwork("closed", true)

		_, err := only.Membership().Invite(c.T.Context(), time.Minute, false)
		must(c, err)
		wantOpenPorts(c, "with a token", only, 3, 0)
		wantOpenPorts(c, "after the token has expired", only, 0, 2*time.Minute)
		wantWorking(c, "expired", only)
	})
}

func TestPortsStayOpenForASecondHost(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		wantOpenPorts(c, "after the token was revoked", hosts[0], 3, 0)
		hosts[1].PowerOff()
		c.Advance(10 * time.Minute)
		wantOpenPorts(c, "while the second host is off", hosts[0], 3, 0)
	})
}

func TestOnlyHostFollowsItsAddress(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		only := form(c)[0]
		only.PowerOff()
		only.SetAddress(netip.MustParseAddr("198.51.100.7"))
		only.Start()
		wantWorking(c, "moved", only)

		invitation, err := only.Membership().Invite(c.T.Context(), 0, false)
		if err != nil || invitation.Host != "198.51.100.7:2386" {
			c.T.Errorf("it invites hosts to %q: %v", invitation.Host, err)
		}
	})
}

// A boot cannot tell a late address from a changed one, so the host returns when the address appears.
func TestOnlyHostReturnsToALateAddress(t *testing.T) {
	for name, meanwhile := range map[string]func(c *rig.Cluster, only *rig.Host){
		"by itself": func(c *rig.Cluster, only *rig.Host) {
			wantOpenPorts(c, "with the earlier token", only, 3, time.Minute)
		},
		"for a token": func(*rig.Cluster, *rig.Host) {},
		"at a boot":   func(_ *rig.Cluster, only *rig.Host) { only.PowerOff(); only.Start() },
	} {
		t.Run(name, func(t *testing.T) {
			rig.RunDaemons(t, 1, func(c *rig.Cluster) {
				only := form(c)[0]
				private, public := only.Address(), netip.MustParseAddr("198.51.100.7")
				_, err := only.Membership().Invite(c.T.Context(), time.Hour, false)
				must(c, err)

				only.PowerOff()
				only.SetAddress(public)
				only.Start()
				c.CreateNetwork("late", true)
				c.Advance(time.Minute)
				wantOpenPorts(c, "at the other address", only, 0, 0)

				only.SetAddress(private)
				meanwhile(c, only)

				invitation, err := only.Membership().Invite(c.T.Context(), 0, false)
				if want := netip.AddrPortFrom(private, membership.JoinPort).String(); err != nil || invitation.Host != want {
					c.T.Errorf("it invites hosts to %q, want %s: %v", invitation.Host, want, err)
				}
				wantWorking(c, "returned", only)
			})
		})
	}
}

// A former peer may still run, and this machine may be a clone of the one that it knows.
func TestHostWithAFormerPeerKeepsItsAddress(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		_, err := hosts[1].Membership().Leave(c.T.Context(), false)
		must(c, err)
		wantOpenPorts(c, "after the second host has left", hosts[0], 0, time.Minute)

		hosts[0].PowerOff()
		bootElsewhere(hosts[0])
		awaitHealth(c, hosts[0], func(h *membership.Health) bool { return h.Moved != nil })
	})
}

// The store on loopback outlives the address, so the fault shows only when the host invites another.
func TestOnlyHostLosesItsAddressWhileRunning(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		only := form(c)[0]
		only.SetAddress(netip.MustParseAddr("198.51.100.7"))

		_, err := only.Membership().Invite(c.T.Context(), 0, false)
		wantRefusal(c, "dnet cluster recover", err)

		_, err = only.Membership().Recover(c.T.Context())
		must(c, err)
		wantOpenPorts(c, "after the recovery", only, 3, time.Minute)
	})
}
