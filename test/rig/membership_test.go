package rig_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

func must(c *rig.Cluster, err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// form creates a cluster on the first host, joins all others, and waits for its etcd members.
func form(c *rig.Cluster) []*rig.Host {
	c.T.Helper()
	hosts := c.Hosts()
	_, err := hosts[0].Membership().Create(c.T.Context(), httpapi.ClusterCreate{})
	must(c, err)
	for _, h := range hosts[1:] {
		must(c, h.Join(c.T.Context(), hosts[0]))
	}
	if len(hosts) < 3 {
		awaitMembers(c, hosts, hosts[0])
	} else {
		awaitMembers(c, hosts, hosts[:3]...)
	}
	return hosts
}

// awaitMembers waits until some hosts know exactly these voting members, and until each of these has the CA key.
func awaitMembers(c *rig.Cluster, hosts []*rig.Host, members ...*rig.Host) {
	c.T.Helper()
	var want []netip.Addr
	for _, h := range members {
		want = append(want, h.Address())
	}
	slices.SortFunc(want, netip.Addr.Compare)
	c.Eventually(time.Minute, func() error {
		for _, h := range hosts {
			if got := h.Membership().Members(); !slices.Equal(got, want) {
				return fmt.Errorf("%s knows the members %v, want %v", h, got, want)
			}
		}
		for _, h := range members {
			if err := h.Membership().Revoke(); err != nil {
				return err
			}
		}
		return nil
	})
}

// wantWorking fails the test unless a new network that one host creates connects containers on all of them.
func wantWorking(c *rig.Cluster, name string, hosts ...*rig.Host) {
	c.T.Helper()
	n, err := hosts[0].CreateNetwork(c.T.Context(), rig.Overlay(name, true))
	must(c, err)
	var containers []*rig.Container
	for _, h := range hosts {
		c.Eventually(time.Minute, func() error { _, err := h.Network(name); return err })
		containers = append(containers, h.MustAttach(n, engine.Endpoint{Name: h.String()}))
	}
	c.Eventually(time.Minute, func() error { return rig.Connected(containers...) })
}

func TestInitJoinAndRotate(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := form(c)
		containers := populate(c, c.CreateNetwork("shop", true))
		rotate(c)
		must(c, rig.Connected(containers...))
		if _, err := hosts[3].Membership().Invite(c.T.Context(), 0, false); !errors.Is(err, cnm.Forbidden) {
			c.T.Errorf("a host without an etcd member issues a token: %v", err)
		}
		if health := hosts[3].Membership().Health(c.T.Context()); health.Tolerance() != 1 {
			c.T.Errorf("three members tolerate %d failures: %+v", health.Tolerance(), health.Members)
		}
		wantQuiet(c)
	})
}

func TestExpiredTokenChangesNothing(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		first, late := form(c)[0], c.AddHost()
		invite(c, first, time.Hour) // keeps the join port open
		invitation, err := first.Membership().Invite(c.T.Context(), time.Minute, false)
		must(c, err)
		c.Advance(time.Minute)
		if _, err := late.Membership().Join(c.T.Context(), httpapi.ClusterJoin{Host: invitation.Host, Token: invitation.Token}); !errors.Is(err, cnm.Forbidden) {
			c.T.Fatalf("joining with an expired token: %v", err)
		}
		must(c, late.Join(c.T.Context(), first))
		wantWorking(c, "shop", late, first)
	})
}

func TestAdmittingAHostNeedsNoNewConnection(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		first := form(c)[0]
		before := first.StoreClients()
		must(c, c.AddHost().Join(c.T.Context(), first))
		if opened := first.StoreClients() - before; opened != 0 {
			c.T.Errorf("the join server has opened %d etcd clients", opened)
		}
	})
}

func TestClusterOutlivesItsFirstHost(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		hosts[0].PowerOff()
		late := c.AddHost()
		must(c, late.Join(c.T.Context(), hosts[2]))
		wantWorking(c, "shop", late, hosts[1], hosts[2])
	})
}

func TestRecoverAfterQuorumLoss(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := form(c)
		survivors := populate(c, c.CreateNetwork("shop", true))[2:]
		if _, err := hosts[2].Membership().Recover(c.T.Context()); err == nil || !strings.Contains(err.Error(), "has quorum") {
			c.T.Fatalf("recovering a healthy cluster: %v", err)
		}
		hosts[0].PowerOff()
		hosts[1].PowerOff()
		c.Advance(30 * time.Second)
		must(c, rig.Connected(survivors...))
		if _, err := hosts[3].CreateNetwork(c.T.Context(), rig.Overlay("lost", true)); err == nil {
			c.T.Fatal("a network was created without quorum")
		}
		if _, err := hosts[3].Membership().Recover(c.T.Context()); !errors.Is(err, cnm.Forbidden) {
			c.T.Fatalf("recovering from a host without data: %v", err)
		}
		recovered, err := hosts[2].Membership().Recover(c.T.Context())
		if want := []netip.Addr{hosts[0].Address(), hosts[1].Address()}; err != nil || !slices.Equal(recovered.Dropped, want) {
			c.T.Fatalf("recovery has dropped %v, want %v: %v", recovered.Dropped, want, err)
		}
		awaitMembers(c, hosts[2:], hosts[2])
		wantWorking(c, "after", hosts[3], hosts[2])
		must(c, rig.Connected(survivors...))
	})
}

func TestLeavingMemberIsReplaced(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := form(c)
		left, err := hosts[0].Membership().Leave(c.T.Context(), false)
		if err != nil || left.Ended || left.Warning != "" {
			c.T.Fatalf("leave returns %+v, %v", left, err)
		}
		awaitMembers(c, hosts[1:], hosts[1:]...)
		must(c, hosts[0].Join(c.T.Context(), hosts[3]))
		wantWorking(c, "shop", hosts...)
	})
}

func TestMemberFollowsItsNewAddress(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		containers := populate(c, c.CreateNetwork("shop", true))
		hosts[2].SetAddress(netip.MustParseAddr("192.0.2.77"))
		awaitMembers(c, hosts, hosts...)
		must(c, rig.Connected(containers...))
	})
}

func TestCertificatesAreRenewedAfterALongStop(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		expires := hosts[1].Membership().Health(c.T.Context()).Expires
		for _, h := range hosts {
			h.PowerOff()
		}
		c.Advance(time.Until(expires) + 24*time.Hour)
		for _, h := range hosts {
			h.Start()
		}
		c.Eventually(time.Minute, func() error {
			if health := hosts[1].Membership().Health(c.T.Context()); time.Until(health.Expires) < 0 || health.Tolerance() < 0 {
				return fmt.Errorf("the second host has %+v", health)
			}
			return nil
		})
		wantWorking(c, "shop", hosts...)
	})
}
