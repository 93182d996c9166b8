package netstate

import (
	"net/netip"
	"slices"
)

// IsInternet reports whether an address lies in one of [InternetPrefixes], and in none of [PrivatePrefixes].
func IsInternet(address netip.Addr) bool {
	contains := func(p netip.Prefix) bool { return p.Contains(address) }
	return slices.ContainsFunc(InternetPrefixes(), contains) && !slices.ContainsFunc(PrivatePrefixes(), contains)
}

// nat64 is the prefix under which a NAT64 gateway reaches IPv4 addresses (RFC 6052).
func nat64() netip.Prefix { return netip.MustParsePrefix("64:ff9b::/96") }

// InternetPrefixes returns the ranges that contain the internet's addresses. Of IPv6, only 2000::/3 is assigned (RFC 4291).
func InternetPrefixes() []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("2000::/3"), nat64()}
}

// PrivatePrefixes returns the parts of [InternetPrefixes] that are not on the internet: the private, shared, loopback,
// link-local, multicast and reserved ranges of IPv4 (RFC 6890), also behind NAT64.
func PrivatePrefixes() (out []netip.Prefix) {
	for _, text := range []string{"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.168.0.0/16", "224.0.0.0/3"} {
		private := netip.MustParsePrefix(text)
		translated := nat64().Addr().As16()
		copy(translated[12:], private.Addr().AsSlice())
		out = append(out, private, netip.PrefixFrom(netip.AddrFrom16(translated), nat64().Bits()+private.Bits()))
	}
	return out
}
