package netstate

import "net/netip"

// SubnetRoutes returns routes that set a separate MTU for the subnet of a link's address. There is one route for each half
// of the subnet, so that they override the kernel's connected route without replacing it. The result is nil for the zero
// address.
func SubnetRoutes(link string, address netip.Prefix, mtu int) []Route {
	if !address.IsValid() || address.IsSingleIP() {
		return nil
	}
	lower, bits := address.Masked().Addr(), address.Bits()
	bytes := lower.AsSlice()
	bytes[bits/8] |= 0x80 >> (bits % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	return []Route{
		{Destination: netip.PrefixFrom(lower, bits+1), Link: link, MTU: uint32(mtu)},
		{Destination: netip.PrefixFrom(upper, bits+1), Link: link, MTU: uint32(mtu)},
	}
}
