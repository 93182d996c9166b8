package resolvconf

import (
	"net/netip"
	"slices"
)

// ResolvedPath is where systemd-resolved(8) lists its upstream servers.
const ResolvedPath = "/run/systemd/resolve/resolv.conf"

// Direct adapts a host's resolv.conf for a container that has no embedded resolver and queries the name servers itself.
// It drops the servers that the container cannot reach. It changes nothing if the servers were configured for the
// container, or if the file lists none.
//
// If no server is left, Direct falls back as Docker does. If the file listed systemd-resolved's stub, Direct calls the
// resolved callback and uses the upstream servers that it returns. The last resort is Google Public DNS.
func (f *File) Direct(ipv6 bool, resolved func() []netip.Addr) {
	if f.given || len(f.Servers) == 0 {
		return
	}
	stub := slices.ContainsFunc(f.Servers, IsResolvedStub)
	f.dropUnreachable(ipv6)
	if len(f.Servers) == 0 && stub {
		f.Servers = resolved()
		f.dropUnreachable(ipv6)
		if len(f.Servers) > 0 {
			f.note("name servers are those of %s", ResolvedPath)
		}
	}
	if len(f.Servers) == 0 {
		f.Servers = PublicServers(ipv6)
		f.note("the host has no name server that the container can reach: using Google Public DNS; set --dns to choose another")
	}
}

func (f *File) dropUnreachable(ipv6 bool) {
	f.DropLoopback()
	if !ipv6 {
		f.DropIPv6()
	}
}

// IsResolvedStub reports whether systemd-resolved listens at the address.
func IsResolvedStub(a netip.Addr) bool {
	return a == netip.AddrFrom4([4]byte{127, 0, 0, 53}) || a == netip.AddrFrom4([4]byte{127, 0, 0, 54})
}

// PublicServers returns the addresses of Google Public DNS, which Docker uses as a last resort.
func PublicServers(ipv6 bool) []netip.Addr {
	servers := []netip.Addr{netip.MustParseAddr("8.8.8.8"), netip.MustParseAddr("8.8.4.4")}
	if ipv6 {
		servers = append(servers, netip.MustParseAddr("2001:4860:4860::8888"), netip.MustParseAddr("2001:4860:4860::8844"))
	}
	return servers
}
