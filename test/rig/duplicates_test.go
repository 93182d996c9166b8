package rig_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// rightsOf returns what a host's firewall gives an address: "from" for each list of sources, and "to" with each range of ports
// that an egress policy allows there.
func rightsOf(h *rig.Host, address netip.Addr) (rights []string) {
	for _, part := range h.Observed() {
		for _, i := range part.Intents {
			if i.Kind == netstate.Permit && i.Source == address {
				rights = append(rights, "from")
			} else if i.Kind == netstate.Reach && i.Target == address {
				rights = append(rights, fmt.Sprintf("to %d-%d", i.Port, i.PortEnd))
			}
		}
	}
	slices.Sort(rights)
	return rights
}

// A client and a stranger hold one address. The database is beside the one, beside the other, or on a third host.
func TestAddressWithTwoHoldersHasTheirCommonRights(t *testing.T) {
	for _, test := range []struct {
		second string
		want   []string
	}{
		{"stranger", []string{"to 85-90"}},
		{"web", []string{"from", "to 80-90"}},
	} {
		for dbHost := range 3 {
			t.Run(fmt.Sprint(test.second, "/", dbHost), func(t *testing.T) {
				rig.Run(t, 3, func(c *rig.Cluster) {
					h := c.Hosts()[dbHost]
					first, second := holdTwice(c, h, test.second)
					want := func(when string, rights ...string) {
						t.Helper()
						if got := rightsOf(h, first.Endpoint.IPv4.Addr()); !slices.Equal(got, rights) {
							t.Errorf("%s, the address has the rights %q, want %q", when, got, rights)
						}
					}
					want("with two holders", test.want...)
					must(c, h.Drift())

					c.Store.SetQuorum(false)
					h.Kill()
					h.Start()
					c.Advance(time.Second)
					want("after a restart without quorum", test.want...)

					h.Stop() // a host other than the second holder's misses its end
					c.Store.SetQuorum(true)
					if second.Host == h {
						h.Start()
					}
					c.Advance(time.Minute)
					stop(c, second)
					c.Advance(time.Minute)
					if !h.Running() {
						h.Start()
					}
					c.Advance(time.Minute)
					want("with one holder", "from", "to 80-90")
					must(c, h.Drift())
				})
			})
		}
	}
}

// holdTwice starts a database on a host, and has a restore give the address of its client to a second container.
func holdTwice(c *rig.Cluster, dbHost *rig.Host, secondApp string) (first, second *rig.Container) {
	ctx, hosts := c.T.Context(), c.Hosts()
	n := c.CreateNetwork("shop", true)
	egress, err := engine.NewEgressPolicy("out", "app=db", "app=web:80-90", "app=stranger:85-95")
	must(c, err)
	must(c, errors.Join(dbHost.CreatePolicy(ctx, n, allowApp("in", "db", "web", 80)), dbHost.CreatePolicy(ctx, n, egress)))
	labelled(dbHost, n, "db", "db")
	c.Advance(time.Second)

	address := netip.PrefixFrom(n.Subnets4[0].Pool.Prefix.Addr(), n.Subnets4[0].Pool.Prefix.Bits())
	for range 100 {
		address = netip.PrefixFrom(address.Addr().Next(), address.Bits())
	}
	restore := c.Store.Backup()
	first = hosts[0].MustAttach(n, engine.Endpoint{Name: "first", IPv4: address, Labels: map[string]string{"app": "web"}})
	c.Advance(time.Second)
	hosts[0].Stop()
	restore()
	c.Advance(time.Second)
	second = hosts[1].MustAttach(n, engine.Endpoint{Name: "second", IPv4: address, Labels: map[string]string{"app": secondApp}})
	hosts[0].Start()
	c.Advance(time.Minute)
	return first, second
}
