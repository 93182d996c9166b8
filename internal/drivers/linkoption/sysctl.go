package linkoption

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// Per-link sysctls are described in the kernel's Documentation/networking/ip-sysctl.rst.

// Sysctls returns the sysctls for a link in a container. The link ignores router advertisements and redirects, so it
// has only the addresses and routes that libnetwork configures. Duplicate address detection is off, because IPAM keeps
// addresses unique. Reverse path filtering is loose, because in a container with several links a reply may arrive on a
// different link than the request left on.
func Sysctls(link string, ipv6 bool) []netstate.Sysctl {
	return append(ipv6Sysctls(link, ipv6),
		netstate.Sysctl{Key: "net/ipv4/conf/all/accept_redirects", Value: "0"},
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/accept_redirects", Value: "0"},
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/rp_filter", Value: looseReversePath},
	)
}

// HostSysctls returns the sysctls for a network's link on the host: ignore router advertisements and redirects, skip
// duplicate address detection, and use loose reverse path filtering. The sysctls are set only if libnetwork created the
// link, because the host may depend on an existing link's settings to get its own addresses.
func HostSysctls(link string, ipv6 bool) []netstate.Sysctl {
	out := append(ipv6Sysctls(link, ipv6),
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/accept_redirects", Value: "0"},
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/rp_filter", Value: looseReversePath},
	)
	for i := range out {
		out[i].Made = link
	}
	return out
}

// looseReversePath is the rp_filter value that accepts packets whose source is reachable through any link.
const looseReversePath = "2"

func ipv6Sysctls(link string, enabled bool) []netstate.Sysctl {
	key := func(name string) string { return "net/ipv6/conf/" + link + "/" + name }
	if !enabled {
		return []netstate.Sysctl{{Key: key("disable_ipv6"), Value: "1", Optional: true}}
	}
	return []netstate.Sysctl{
		{Key: key("disable_ipv6"), Value: "0"},
		{Key: key("accept_ra"), Value: "0"},
		{Key: key("accept_redirects"), Value: "0"},
		{Key: key("accept_dad"), Value: "0"},
	}
}

// LinkLocal returns the IPv6 link-local address that the kernel derives from a MAC address (RFC 4291 appendix A).
func LinkLocal(mac netstate.MAC) netip.Addr {
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
}

// PortSysctls returns the sysctls for the host end of a veth pair. They make the link ignore router advertisements,
// which would reach it unfiltered if it were detached from its bridge.
func PortSysctls(link string) []netstate.Sysctl {
	return []netstate.Sysctl{{Key: "net/ipv6/conf/" + link + "/accept_ra", Value: "0", Optional: true}}
}
