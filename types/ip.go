package types

import (
	"bytes"
	"net"
	"slices"
)

// Address families, with the values of the legacy API.
const (
	// IP means either family.
	IP = iota
	// IPv4 means IPv4 alone.
	IPv4
	// IPv6 means IPv6 alone.
	IPv6
)

// GetIPCopy returns a copy of from, or nil if from is nil.
func GetIPCopy(from net.IP) net.IP { return slices.Clone(from) }

// GetMacCopy returns a copy of from, or nil if from is nil.
func GetMacCopy(from net.HardwareAddr) net.HardwareAddr { return slices.Clone(from) }

// GetIPNetCopy returns a deep copy of from, or nil if from is nil.
func GetIPNetCopy(from *net.IPNet) *net.IPNet {
	if from == nil {
		return nil
	}
	return &net.IPNet{IP: GetIPCopy(from.IP), Mask: slices.Clone(from.Mask)}
}

// GetIPNetCanonical returns a copy of nw with the host bits cleared, or nil if nw is nil. If the address and mask
// lengths do not match, the result's IP is nil.
func GetIPNetCanonical(nw *net.IPNet) *net.IPNet {
	if nw == nil {
		return nil
	}
	return &net.IPNet{IP: nw.IP.Mask(nw.Mask), Mask: slices.Clone(nw.Mask)}
}

// CompareIPNet reports whether a and b have the same address and mask. The 4-byte and 16-byte forms of IPv4 compare
// equal. Nil equals only nil.
func CompareIPNet(a, b *net.IPNet) bool {
	if a == nil || b == nil {
		return a == b
	}
	a, b = GetMinimalIPNet(a), GetMinimalIPNet(b)
	return a.IP.Equal(b.IP) && bytes.Equal(a.Mask, b.Mask)
}

// GetMinimalIP returns the 4-byte form of an IPv4 address. It returns any other address unchanged. The result shares
// memory with ip.
func GetMinimalIP(ip net.IP) net.IP {
	if four := ip.To4(); four != nil {
		return four
	}
	return ip
}

// GetMinimalIPNet returns an IPv4 network with its address and mask in their 4-byte forms. It returns any other network
// unchanged. The result shares memory with nw.
func GetMinimalIPNet(nw *net.IPNet) *net.IPNet {
	if nw == nil {
		return nil
	}
	if ip, mask, ok := minimal(nw.IP, nw.Mask); ok {
		return &net.IPNet{IP: ip, Mask: mask}
	}
	return nw
}

// IsIPNetValid reports whether nw has an address, and a contiguous mask of the same family.
func IsIPNetValid(nw *net.IPNet) bool {
	if nw == nil {
		return false
	}
	ip, mask, ok := minimal(nw.IP, nw.Mask)
	if !ok {
		return false
	}
	_, bits := mask.Size()
	return bits == 8*len(ip)
}

// GetHostPartIP returns the host bits of ip, in 4 bytes for IPv4. An address and mask of different families return a
// BadRequestError.
func GetHostPartIP(ip net.IP, mask net.IPMask) (net.IP, error) {
	return combine("host part", ip, mask, func(address, mask byte) byte { return address &^ mask })
}

// GetBroadcastIP returns ip with all host bits set, in 4 bytes for IPv4. An address and mask of different families
// return a BadRequestError.
func GetBroadcastIP(ip net.IP, mask net.IPMask) (net.IP, error) {
	return combine("broadcast address", ip, mask, func(address, mask byte) byte { return address | ^mask })
}

// ParseCIDR parses the form "192.0.2.1/24" and, unlike net.ParseCIDR, keeps the host bits. IPv4 addresses are returned
// in 4-byte form, even if written in IPv6 notation. Errors are BadRequestErrors.
func ParseCIDR(cidr string) (n *net.IPNet, e error) {
	ip, network, err := net.ParseCIDR(cidr)
	if err != nil {
		return nil, BadRequestErrorf("%q: not in CIDR form, as 192.0.2.1/24: %w", cidr, err)
	}
	network.IP = ip
	if !IsIPNetValid(network) {
		return nil, BadRequestErrorf("%q: is IPv4 in IPv6 form with a length below 96; write it as IPv4", cidr)
	}
	return GetMinimalIPNet(network), nil
}

func combine(what string, ip net.IP, mask net.IPMask, f func(address, mask byte) byte) (net.IP, error) {
	ip4, mask4, ok := minimal(ip, mask)
	if !ok {
		return nil, BadRequestErrorf("%s: address %q and mask %q are not of the same family", what, ip, mask)
	}
	out := make(net.IP, len(ip4))
	for i := range out {
		out[i] = f(ip4[i], mask4[i])
	}
	return out, nil
}

// minimal converts ip and mask to the same length: 4 bytes for IPv4, and 16 for IPv6. The boolean result is false if
// that is impossible, as for an IPv4-mapped address with a prefix shorter than 96 bits.
func minimal(ip net.IP, mask net.IPMask) (net.IP, net.IPMask, bool) {
	if four := ip.To4(); four != nil {
		switch {
		case len(mask) == net.IPv4len:
			return four, mask, true
		case len(mask) == net.IPv6len && isOnes(mask[:12]):
			return four, mask[12:], true
		default:
			return nil, nil, false
		}
	}
	return ip, mask, len(ip) == net.IPv6len && len(mask) == net.IPv6len
}

func isOnes(mask net.IPMask) bool {
	return !slices.ContainsFunc(mask, func(b byte) bool { return b != 0xff })
}
