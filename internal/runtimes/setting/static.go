package setting

import (
	"errors"
	"fmt"
	"net/netip"
)

// Static is the type of the CNI IPAM plugin that gives a container fixed addresses.
const Static = "static"

// ErrSeveralAddresses refuses a list of static addresses that is valid, but that dnet cannot give to one interface.
var ErrSeveralAddresses = errors.New("it gives a container several addresses of one family, and dnet gives one")

// StaticAddress is an entry of "addresses" in the configuration of the CNI static plugin.
type StaticAddress struct {
	Address string `json:"address"`
	Gateway string `json:"gateway"`
}

// ParseStatic returns the entries' addresses, in order, each with the prefix length of its subnet.
func ParseStatic(entries []StaticAddress) (out []netip.Prefix, _ error) {
	families := make(map[bool]bool)
	for _, entry := range entries {
		p, err := netip.ParsePrefix(entry.Address)
		if err != nil || p.Bits() == 0 || p.Addr().Is4In6() {
			return nil, fmt.Errorf("address %.60q: want one with its subnet's prefix length, such as 192.0.2.53/24", entry.Address)
		}
		gateway, err := netip.ParseAddr(entry.Gateway)
		if entry.Gateway != "" && (err != nil || !p.Contains(gateway) || gateway == p.Addr()) {
			return nil, fmt.Errorf("gateway %.60q: want another address in the subnet of %s", entry.Gateway, p)
		}
		if families[p.Addr().Is4()] {
			return nil, ErrSeveralAddresses
		}
		out, families[p.Addr().Is4()] = append(out, p), true
	}
	return out, nil
}
