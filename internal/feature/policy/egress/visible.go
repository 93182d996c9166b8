package egress

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
)

// This file decides which neighbours a container with an allow-list can resolve.

// Reveals reports whether a sandbox's DNS server may answer with the address of a container or service. An allow-list reveals
// the sandbox itself, and what it allows at some port. Without a list, everything is revealed.
func (f *Feature) Reveals(sandboxID string, address netip.Addr) bool {
	c := f.container(sandboxID)
	if c == nil {
		return false
	}

	r := c.rules()
	return r.List == nil || r.revealed()[address] || r.list.hasSubnetOf(address)
}

func (x *index) hasSubnetOf(address netip.Addr) bool {
	return slices.ContainsFunc(x.others, func(d cnm.Destination) bool { return d.Prefix.Contains(address) })
}

// findRevealed returns a sandbox's own addresses, those of the containers that its allow-list names, and the VIPs of their
// services.
func findRevealed(v *cnm.View, sandboxID string, c cnm.Confinement) map[netip.Addr]bool {
	revealed := make(map[netip.Addr]bool)
	reveal := func(addresses []netip.Addr) {
		for _, address := range addresses {
			revealed[address] = true
		}
	}

	for _, ep := range v.Members(sandboxID) {
		reveal(cnm.Addresses(ep))
	}
	if !c.List.NamesContainers() {
		return revealed
	}

	for _, list := range c.ListPolicies() {
		n := list.Network
		isAllowed := func(one peer) bool { return len(one.portsBy(list)) > 0 }
		vips, served := make(map[string][]netip.Addr), make(map[string]bool) // by the service's name

		visit := func(h duplicates.Holder, name string, isService bool, addresses []netip.Addr) {
			if isService {
				vips[name] = addresses
				served[name] = served[name] || isAllowed(peer{n, map[string]string{cnm.LabelName: name}, []string{name}})
			} else if one := peerOf(v, n, h); isAllowed(one) {
				reveal(addresses)
				for _, service := range one.names {
					served[service] = true
				}
			}
		}
		for _, ep := range v.EndpointsOf(n.ID) {
			visit(duplicates.Local(ep), ep.Name, ep.Balanced, cnm.Addresses(ep))
		}
		for id, place := range cnm.RemotesOf(v, n.ID).All() {
			visit(duplicates.Remote(id, place), place.Name, place.Service, place.Addresses)
		}

		for name, addresses := range vips {
			if served[name] {
				reveal(addresses)
			}
		}
	}
	return revealed
}
