package paths

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// maxAddresses is the maximum number of addresses that a host publishes, and the maximum number that this host tries
// for each peer. The same limits apply separately to NAT mappings.
const maxAddresses = 8

// links lists this host's interface addresses, with their prefix lengths.
type links []netip.Prefix

// readLinks returns this host's global unicast addresses. It skips the links of container networks, whose addresses are
// the same on every host.
func readLinks() (out links) {
	prefixes := []string{
		netstate.BridgePrefix, netstate.TunnelPrefix, netstate.WireGuardPrefix, netstate.VethPrefix, netstate.DummyPrefix, netstate.ShimPrefix,
		"docker", "dnet", "podman", "cni", "virbr",
	}
	all, _ := net.Interfaces() // on error, peers try only this host's recorded address and its NAT mappings
	for _, link := range all {
		if link.Flags&net.FlagUp == 0 || slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(link.Name, p) }) {
			continue
		}
		addresses, _ := link.Addrs()
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
				out = append(out, p)
			}
		}
	}
	return out
}

// addresses returns the addresses to publish, sorted: at most maxAddresses/2 of each IP family.
func (l links) addresses() (out []netip.Addr) {
	count := make(map[bool]int)
	for _, p := range l {
		if a := p.Addr(); count[a.Is4()] < maxAddresses/2 && !slices.Contains(out, a) {
			count[a.Is4()]++
			out = append(out, a)
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return out
}

func (l links) has(address netip.Addr) bool {
	return slices.ContainsFunc(l, func(p netip.Prefix) bool { return p.Addr() == address })
}

// usable reports whether a peer could be reached at the given address. It returns false for this host's own addresses.
// A peer at another site may have the same address, but packets sent to it would never leave this host.
func (l links) usable(address netip.Addr) bool {
	return address.IsGlobalUnicast() && !address.Is4In6() && address.Zone() == "" && !l.has(address)
}

func (l links) rank(address netip.Addr) rank {
	if address.IsPrivate() || slices.ContainsFunc(l, func(p netip.Prefix) bool { return p.Contains(address) }) {
		return lan
	}
	return public
}

func bounded[T any](all []T) []T { return all[:min(len(all), maxAddresses)] }
