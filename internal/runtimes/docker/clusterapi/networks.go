package clusterapi

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const networkScope = "global"

// network is a cluster network under one of its names: dnet's name, such as "shop", or a runtime's, such as "shop_default".
type network struct {
	*cnm.Network
	name string
}

// id returns a different ID for each name of a network, because clients look up a container's network by its ID.
func (n network) id() string {
	if n.name == n.Name {
		return n.ID
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(n.ID+"/"+n.name)))
}

// allNetworks returns all networks, sorted by name.
func (s *snapshot) allNetworks() []network {
	type named struct{ id, name string }
	all := make(map[named]network)
	for c := range s.containers.Values() {
		for _, a := range c.attachments {
			all[named{a.network.ID, a.networkName()}] = network{a.network, a.networkName()}
		}
	}
	for _, n := range s.networks {
		all[named{n.ID, n.Name}] = network{n, n.Name}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b network) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.ID, b.ID)) })
}

// findNetworks returns the networks with the given name. If there are none, it treats the name as a prefix of their IDs.
func (s *snapshot) findNetworks(name string) []network {
	all := s.allNetworks()
	if called := slices.DeleteFunc(slices.Clone(all), func(n network) bool { return n.name != name }); len(called) > 0 {
		return called
	}
	return slices.DeleteFunc(all, func(n network) bool { return !strings.HasPrefix(n.id(), name) })
}

// networkDetails is an entry of GET /networks. Driver options are left out.
type networkDetails struct {
	ID                                                    string `json:"Id"`
	Name, Scope, Driver                                   string
	Created                                               time.Time
	EnableIPv4, EnableIPv6, Internal, Attachable, Ingress bool
	IPAM                                                  addressing
	Labels                                                map[string]string
	Containers                                            map[string]member
}

type addressing struct {
	Driver string
	Config []pool
}

type pool struct {
	Subnet  netip.Prefix
	Gateway netip.Addr `json:",omitzero"`
}

type member struct {
	Name, EndpointID         string
	IPv4Address, IPv6Address netip.Prefix
}

func (n network) details() networkDetails {
	out := networkDetails{
		ID: n.id(), Name: n.name, Scope: networkScope, Driver: n.Driver, Created: n.Created, EnableIPv4: n.EnableIPv4, EnableIPv6: n.EnableIPv6,
		Internal: n.Internal, Attachable: true, IPAM: addressing{Driver: n.IPAM.Driver}, Labels: make(map[string]string), Containers: make(map[string]member),
	}
	maps.Copy(out.Labels, n.Labels)
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		out.IPAM.Config = append(out.IPAM.Config, pool{subnet.Pool.Prefix, subnet.Gateway.Addr()})
	}
	return out
}

func (s *snapshot) listNetworks(w http.ResponseWriter, r *http.Request) error {
	selected, err := parseFilters(r, networkFilters())
	if err != nil {
		return err
	}
	out := []networkDetails{}
	for _, n := range s.allNetworks() {
		if selected(n) {
			out = append(out, n.details())
		}
	}
	return json.NewEncoder(w).Encode(out)
}

func (s *snapshot) inspectNetwork(w http.ResponseWriter, name string) error {
	found := s.findNetworks(name)
	switch {
	case len(found) == 0:
		return refuse(http.StatusNotFound, "network %s not found", name)
	case len(found) > 1:
		return refuse(http.StatusBadRequest, "%q matches %d networks; give an ID", name, len(found))
	}
	out := found[0].details()
	for c := range s.containers.Values() {
		for _, a := range c.attachments {
			if a.network.ID == found[0].ID {
				out.Containers[c.id] = member{c.listing.Name, a.ID, a.prefix(true), a.prefix(false)}
			}
		}
	}
	return json.NewEncoder(w).Encode(out)
}

// prefix returns the endpoint's address in one family with its subnet's length, or the zero Prefix.
func (a attachment) prefix(ipv4 bool) netip.Prefix {
	address := cnm.TargetOf(cnm.Backend{Named: *a.Named}, ipv4)
	if !address.IsValid() {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(address, max(0, cnm.PoolOf(a.network, address).Prefix.Bits()))
}
