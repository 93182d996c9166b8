package paths

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// mostAddresses bounds the addresses and the mappings that a host publishes, and those of another host that are tried.
const mostAddresses = 8

// links are this host's addresses, with the lengths of their subnets.
type links []netip.Prefix

// readLinks leaves out the links of container networks: every host has the same addresses there.
func readLinks() (out links) {
	prefixes := []string{
		netstate.BridgePrefix, netstate.TunnelPrefix, netstate.WireGuardPrefix, netstate.VethPrefix, netstate.DummyPrefix, netstate.ShimPrefix,
		"docker", "dnet", "podman", "cni", "virbr",
	}
	all, _ := net.Interfaces() // without them, the recorded and observed endpoints remain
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

// addresses returns those to publish: up to half of each family, sorted.
func (l links) addresses() (out []netip.Addr) {
	count := make(map[bool]int)
	for _, p := range l {
		if a := p.Addr(); count[a.Is4()] < mostAddresses/2 && !slices.Contains(out, a) {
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

// usable reports whether a peer may be at an address. Another site may use this host's own private address.
func (l links) usable(address netip.Addr) bool {
	return address.IsGlobalUnicast() && !address.Is4In6() && address.Zone() == "" && !l.has(address)
}

func (l links) rank(address netip.Addr) rank {
	if address.IsPrivate() || slices.ContainsFunc(l, func(p netip.Prefix) bool { return p.Contains(address) }) {
		return lan
	}
	return public
}

func bounded[T any](all []T) []T { return all[:min(len(all), mostAddresses)] }
