//go:build !windows

package nokernel

import (
	"net"
	"net/netip"
)

// interfaceAddresses returns the host's addresses with their prefix lengths, by interface name.
func interfaceAddresses() (map[string][]netip.Prefix, error) {
	links, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	out := make(map[string][]netip.Prefix)
	for _, link := range links {
		addresses, err := link.Addrs()
		if err != nil {
			return nil, err
		}
		for _, address := range addresses {
			if p, err := netip.ParsePrefix(address.String()); err == nil {
				out[link.Name] = append(out[link.Name], p)
			}
		}
	}
	return out, nil
}
