package rig_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// addRoute gives a host a route through its LAN's router, as an administrator would.
func addRoute(c *rig.Cluster, h *rig.Host, destination string) {
	c.T.Helper()
	h.Kernel().Plant("", netstate.Link{Name: "eth0", Kind: netstate.Veth}, netip.PrefixFrom(h.Address(), 24))
	route := netstate.Route{Destination: netip.MustParsePrefix(destination), Link: "eth0", Gateway: netip.MustParseAddr("192.0.2.254")}
	must(c, h.Kernel().Apply(c.T.Context(), netstate.Changes{{Verb: netstate.Add, Object: route}}))
}

// An automatic subnet avoids the routes of all hosts, unless they leave none.
func TestSubnetAvoidsOtherHosts(t *testing.T) {
	for route, want := range map[string]string{"10.64.0.0/19": "10.64.32.0/20", "10.64.0.0/12": "10.64.0.0/20", "10.0.0.0/8": "10.64.0.0/20"} {
		t.Run(route, func(t *testing.T) {
			rig.RunDaemons(t, 2, func(c *rig.Cluster) {
				addRoute(c, c.Hosts()[1], route)
				form(c)
				if got := c.CreateNetwork("app", false).Subnets4; len(got) != 1 || got[0].Pool.Prefix.String() != want {
					c.T.Errorf("the subnets are %v, want %s", got, want)
				}
			})
		})
	}
}

func TestJoinReportsSubnetCollision(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		line := invite(c, form(c)[0], 0)
		c.CreateNetwork("app", false)
		late := c.AddHost()
		addRoute(c, late, "10.64.0.0/16")
		joined, err := late.Membership().Join(c.T.Context(), httpapi.ClusterJoin{Host: line.Host, Token: line.Token})
		if err != nil || !strings.Contains(joined.Warning, `network "app" overlaps this host's route to 10.64.0.0/16`) {
			c.T.Errorf("join returns %+v, %v", joined, err)
		}
	})
}
