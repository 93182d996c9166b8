// Package subnets checks whether a subnet is usable for a container network. A subnet is unusable if it contains
// special-purpose addresses, or if the host already has a route to it through another link.
package subnets

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// special is a special-purpose address range, and its description.
type special struct{ prefix, what string }

// unusable returns the ranges from IANA's special-purpose (RFC 6890) and multicast registries that no network can use.
// Private, shared, documentation and benchmark ranges are ordinary addresses to the kernel, and are not listed.
func unusable() []special {
	return []special{
		{"0.0.0.0/8", `"this network" (RFC 791 section 3.2)`},
		{"127.0.0.0/8", "the loopback (RFC 1122 section 3.2.1.3)"},
		{"169.254.0.0/16", "link-local addresses (RFC 3927)"},
		{"224.0.0.0/4", "multicast groups (RFC 5771)"},
		{"240.0.0.0/4", "reserved, with the broadcast address (RFC 1112 section 4, RFC 919)"},
		{"::/96", "the unspecified address, the loopback, and IPv4-compatible addresses (RFC 4291 section 2.5)"},
		{"::ffff:0:0/96", "IPv4 addresses in IPv6 form (RFC 4291 section 2.5.5.2)"},
		{"fe80::/10", "link-local addresses (RFC 4291 section 2.5.6)"},
		{"ff00::/8", "multicast groups (RFC 4291 section 2.7)"},
	}
}

// Check returns an Invalid error if the subnet overlaps a special-purpose range, such as multicast, whose addresses
// cannot be assigned to a host. The error message does not include the subnet. Check accepts the zero Prefix. It also
// accepts a /0 prefix, which stands for a network that has no addresses of its own.
func Check(pool netip.Prefix) error {
	if !pool.IsValid() || pool.Bits() == 0 {
		return nil
	}
	for _, s := range unusable() {
		if pool.Overlaps(netip.MustParsePrefix(s.prefix)) {
			return cnm.E("", cnm.Invalid, fmt.Errorf("no container can have an address of %s: %s; choose another subnet, such as one of 10.0.0.0/8 or fd00::/8", s.prefix, s.what))
		}
	}
	return nil
}

// Taken returns a route of the host that overlaps the given subnet, and reports whether there is one. The "reached"
// parameter lists the host's routes. The "own" parameter names the bridge that the subnet is meant for; on-link routes
// through that bridge are ignored.
func Taken(pool netip.Prefix, own string, reached []netstate.Route) (by netstate.Route, taken bool) {
	for _, r := range reached {
		if !r.Destination.Overlaps(pool) || (r.Link == own && !r.Gateway.IsValid()) {
			continue
		}
		// Keep looking while the route found so far has no link name, as is the case for a multipath route. A route
		// with a link name is preferred.
		if !taken || by.Link == "" {
			by, taken = r, true
		}
	}
	return by, taken
}

// WithoutWider filters the host's routes for a check of whether a subnet conflicts with them. It removes the routes
// that have a shorter prefix than the subnet, such as a VPN's 172.16.0.0/12. Such a wider route is no conflict, because
// it keeps working for all addresses outside the subnet.
//
// There are two exceptions. A route to a subnet in which the host has an address is always kept. If the subnet contains
// the next hop of any route, no route is removed.
func WithoutWider(pool netip.Prefix, reached []netstate.Route, host []netstate.Part) []netstate.Route {
	if slices.ContainsFunc(reached, func(r netstate.Route) bool { return pool.Contains(r.Gateway) }) {
		return reached
	}
	connected := make(map[netip.Prefix]bool)
	for _, part := range host {
		for _, address := range part.Addrs {
			connected[address.Prefix.Masked()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(reached), func(r netstate.Route) bool {
		return r.Destination.Bits() < pool.Bits() && !connected[r.Destination]
	})
}
