package cni

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// shelf is a keeper whose networks are in memory.
type shelf struct {
	there []httpapi.Network
	// dead are the ids of networks all of whose containers are gone, and joining of those that
	// an ADD is coming to.
	dead, joining []string
}

func (s *shelf) listNetworks(context.Context) ([]httpapi.Network, error) {
	return slices.Clone(s.there), nil
}

func (s *shelf) deleteNetwork(_ context.Context, id string) error {
	if slices.Contains(s.joining, id) {
		return cnm.E("", cnm.Forbidden, errors.New("has endpoints"))
	}
	s.there = slices.DeleteFunc(s.there, func(is httpapi.Network) bool { return is.ID == id })
	return nil
}

func (s *shelf) forgetDead(context.Context) error {
	for i := range s.there {
		if slices.Contains(s.dead, s.there[i].ID) {
			s.there[i].Endpoints = nil
		}
	}
	return nil
}

func (s *shelf) names() string {
	var out []string
	for _, is := range s.there {
		out = append(out, is.Name)
	}
	return strings.Join(out, " ")
}

// old is a network of the plugin's making, with subnets or links.
func old(name string, attached int, has ...string) httpapi.Network {
	is := httpapi.Network{
		ID: "id-" + name, Name: name, Endpoints: make([]httpapi.EndpointSummary, attached), IPAMDriver: defaultIPAM, Scope: "local",
		Labels: (&network{Name: name}).labels(),
	}
	for _, text := range has {
		if p, err := netip.ParsePrefix(text); err == nil {
			is.Subnets = append(is.Subnets, httpapi.Subnet{Pool: p})
		} else {
			is.HostLinks = append(is.HostLinks, text)
		}
	}
	return is
}

// others is one that the plugin has not made.
func others(is httpapi.Network) httpapi.Network {
	is.Labels = map[string]string{"owner": "me"}
	return is
}

// TestMakeRoom: what is in the way goes if it was made for an earlier configuration and is
// empty; all else stays.
func TestMakeRoom(t *testing.T) {
	exists := cnm.E("", cnm.Exists, errors.New("overlaps"))
	asked := network{
		Name: "new", Subnets: []subnet{{Subnet: "10.1.0.0/16"}, {Subnet: "fd01::/64"}},
		Options: map[string]string{"bridge": "cni0", "parent": "eth0"},
	}
	bystander := old("bystander", 0, "10.9.0.0/16", "br-1")
	for name, c := range map[string]struct {
		shelf   shelf
		refused error
		left    string // besides the bystander
		says    string // empty: there is room
	}{
		"same subnet":              {shelf{there: []httpapi.Network{old("old", 0, "10.1.0.0/16")}}, exists, "", ""},
		"part of it, and IPv6":     {shelf{there: []httpapi.Network{old("a", 0, "10.1.7.0/24"), old("b", 0, "fd01::/48")}}, exists, "", ""},
		"bridge":                   {shelf{there: []httpapi.Network{old("old", 0, "10.2.0.0/16", "cni0")}}, exists, "", ""},
		"parent":                   {shelf{there: []httpapi.Network{old("old", 0, "eth0")}}, cnm.E("", cnm.Forbidden, errors.New("ipvlan")), "", ""},
		"shared parent":            {shelf{there: []httpapi.Network{old("old", 0, "10.1.0.0/16"), old("lan", 3, "eth0")}}, exists, "lan", ""},
		"containers":               {shelf{there: []httpapi.Network{old("old", 2, "10.1.0.0/16")}}, exists, "old", `overlaps, or remove the containers of network "old" first`},
		"one of two":               {shelf{there: []httpapi.Network{old("a", 0, "10.1.0.0/24"), old("b", 1, "10.1.1.0/24")}}, exists, "a b", `of network "b" first`},
		"dead containers":          {shelf{there: []httpapi.Network{old("old", 2, "10.1.0.0/16")}, dead: []string{"id-old"}}, exists, "", ""},
		"an ADD is under way":      {shelf{there: []httpapi.Network{old("old", 0, "10.1.0.0/16")}, joining: []string{"id-old"}}, exists, "old", `of network "old" first`},
		"of another's making":      {shelf{there: []httpapi.Network{others(old("old", 0, "10.1.0.0/16"))}}, exists, "old", "overlaps"},
		"beside one of another's":  {shelf{there: []httpapi.Network{old("a", 0, "10.1.0.0/24"), others(old("b", 0, "10.1.1.0/24"))}}, exists, "a b", "overlaps"},
		"nothing is in the way":    {shelf{}, exists, "", "overlaps"},
		"refused for another kind": {shelf{there: []httpapi.Network{old("old", 0, "10.1.0.0/16")}}, cnm.E("", cnm.Invalid, errors.New("bad mtu")), "old", "bad mtu"},
	} {
		c.shelf.there = append(c.shelf.there, bystander)
		_, err := makeRoom(t.Context(), &c.shelf, &asked, c.refused)
		if (c.says == "" && err != nil) || (c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says) || cnm.KindOf(err) != cnm.KindOf(c.refused))) {
			t.Errorf("%s: error %v, want %q", name, err, c.says)
		}
		if left := c.shelf.names(); left != strings.TrimSpace(c.left+" bystander") {
			t.Errorf("%s: left are %q", name, left)
		}
	}
}

// TestMakeRoomAmongAll: when no subnet is left to choose, the empty networks give theirs.
func TestMakeRoomAmongAll(t *testing.T) {
	s := shelf{there: []httpapi.Network{old("a", 0, "172.17.0.0/16"), old("b", 1, "172.18.0.0/16"), others(old("c", 0, "172.19.0.0/16"))}}
	exhausted := cnm.E("", cnm.Exhausted, errors.New("no pool is left"))
	if _, err := makeRoom(t.Context(), &s, &network{Name: "new"}, exhausted); err != nil || s.names() != "b c" {
		t.Errorf("left are %q: %v", s.names(), err)
	}
	if _, err := makeRoom(t.Context(), &s, &network{Name: "new"}, exhausted); !errors.Is(err, cnm.Exhausted) || s.names() != "b c" {
		t.Errorf("left are %q: %v", s.names(), err)
	}
}

// TestNormal: a subnet that is written otherwise is the same one.
func TestNormal(t *testing.T) {
	one := network{Subnets: normal([]subnet{{Subnet: "FD00:0::/64", Gateway: "FD00::0:1"}, {Subnet: "10.0.0.0/8", Range: "10.1.0.0/16"}})}
	other := network{Subnets: normal([]subnet{{Subnet: "10.0.0.0/8", Range: "10.1.0.0/16"}, {Subnet: "fd00::/64", Gateway: "fd00::1"}})}
	if one.text() != other.text() {
		t.Errorf("%s is not %s", one.text(), other.text())
	}
}
