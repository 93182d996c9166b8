// Package subnets finds out whether a network can have a subnet: not if it holds addresses that
// no host can have, and not if the host reaches it by another link.
package subnets

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// special is a range of addresses that have another purpose than to number hosts.
type special struct{ prefix, what string }

// unusable are those of the ranges in the special-purpose registries of IANA (RFC 6890) and
// in its multicast registries that no network can be numbered from. Ranges for private use,
// shared address space, documentation and benchmarks are ordinary addresses to the kernel,
// and are not listed.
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

// Check refuses, as Invalid, a subnet that holds addresses which no host can have. The error
// does not name the subnet. The zero Prefix is none, and one of length 0 stands for networks
// without addresses of their own: both pass.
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

// Taken looks for a network that overlaps the subnet among those that the host reaches. Networks
// directly on the link called own do not count: that is the bridge which is to have the subnet.
func Taken(pool netip.Prefix, own string, reached []netstate.Route) (by netstate.Route, taken bool) {
	for _, r := range reached {
		if !r.Destination.Overlaps(pool) || r.Link == own && !r.Gateway.IsValid() {
			continue
		}
		// A route over several links does not name them: another one that does is of more use.
		if !taken || by.Link == "" {
			by, taken = r, true
		}
	}
	return by, taken
}

// WithoutWider removes the routes that a subnet may be cut out of, such as a VPN's 172.16.0.0/12: the rest of such a
// route keeps working. The subnets of the host's addresses stay, and all routes do if the subnet contains a next hop.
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
