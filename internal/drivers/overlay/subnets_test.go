package overlay_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

func swarmNetwork(vnis string, subnets ...string) *cnm.Network {
	n := network(map[string]string{"com.docker.network.driver.overlay.vxlanid_list": vnis})
	n.Dynamic = true
	for _, subnet := range subnets {
		n.Subnets4 = append(n.Subnets4, cnm.Subnet{Pool: cnm.Pool{Prefix: netip.MustParsePrefix(subnet)}})
	}
	return n
}

func TestSwarmSubnetsHaveOwnTunnels(t *testing.T) {
	for _, test := range []struct {
		network *cnm.Network
		want    []int
	}{
		{swarmNetwork("5000,5001", "10.0.0.0/24", "10.0.1.0/24"), []int{5000, 5001}},
		{swarmNetwork("5000,5001", "10.0.0.0/24"), []int{5000}}, // the second is for an IPv6 subnet
		{swarmNetwork("5000", "10.0.0.0/24", "10.0.1.0/24"), []int{5000}},
	} {
		own, err := new(overlay.Driver).Network(&cnm.Self{}, test.network)
		if err != nil {
			t.Fatal(err)
		}
		var linked, guarded []int
		for _, link := range own[0].Links {
			if link.Kind == netstate.VXLAN {
				linked = append(linked, link.Tunnel.ID)
			}
		}
		for _, intent := range own[0].Intents {
			if intent.Kind == netstate.Tunneled {
				guarded = append(guarded, intent.TunnelID)
			}
		}
		if !slices.Equal(linked, test.want) || !slices.Equal(guarded, test.want) {
			t.Errorf("%v: links for %v, rules for %v; want %v", test.network.Options, linked, guarded, test.want)
		}
		if text := parts(t, cnm.Self{}, test.network); strings.Contains(text, "10.0.1.0/24") != (len(test.network.Subnets4) > 1) {
			t.Errorf("%v: want a route to each other subnet:\n%s", test.network.Options, text)
		}
	}
	for _, list := range []string{"", "5000,", "5000,5000", "5000,0", "5000,16777216"} {
		if _, err := new(overlay.Driver).Plan(swarmNetwork(list)); !errors.Is(err, cnm.Invalid) {
			t.Errorf("VNIs %q: %v, want invalid", list, err)
		}
	}
}
