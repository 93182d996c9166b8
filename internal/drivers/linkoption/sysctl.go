package linkoption

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/netstate"
)

// The settings of a link are described in the kernel's
// Documentation/networking/ip-sysctl.rst.

// Sysctls are the settings of a link in a container: it has the addresses and routes that
// the records say, and takes none from its neighbours, by router advertisements or
// redirects. Duplicate address detection is left to the address manager. Answers may come in
// by another link than the one that leads to their sender, if the container has several.
func Sysctls(link string, ipv6 bool) []netstate.Sysctl {
	return append(ipv6Sysctls(link, ipv6),
		netstate.Sysctl{Key: "net/ipv4/conf/all/accept_redirects", Value: "0"},
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/accept_redirects", Value: "0"},
		netstate.Sysctl{Key: "net/ipv4/conf/" + link + "/rp_filter", Value: looseReversePath},
	)
}

// HostSysctls are the same for a link of the host that is made for a network. A link that
// was there before is left as it is: the host may have its own addresses by it.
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

// looseReversePath takes packets whose sender can be reached by any link.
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

// LinkLocal is the IPv6 address that the kernel gives a link with the MAC address (RFC 4291
// appendix A).
func LinkLocal(mac netstate.MAC) netip.Addr {
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
}

// PortSysctls are the settings of the host's end of a veth pair. Should it be taken off its bridge,
// the container's router advertisements reach it unfiltered.
func PortSysctls(link string) []netstate.Sysctl {
	return []netstate.Sysctl{{Key: "net/ipv6/conf/" + link + "/accept_ra", Value: "0", Optional: true}}
}
