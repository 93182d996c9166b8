package remote

import (
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/plugin"
)

// refuse returns the error for an invalid reply from a buggy or malicious plugin.
func refuse(format string, values ...any) error {
	return plugin.Uncertain(cnm.E("", cnm.Internal, fmt.Errorf("the plugin's answer: "+format, values...)))
}

// validLink reports whether a plugin may use name for a link. It follows the kernel's rules, and also rejects the
// loopback and patterns ("%d"), which the kernel would expand.
func validLink(name string) bool {
	return linkoption.ValidName(name) && name != loopback
}

const loopback = "lo"

// parsePrefix parses a CIDR address of the given family. It rejects a length of 0, which would put every address in the
// subnet.
func parsePrefix(what, text string, ipv4 bool) (netip.Prefix, error) {
	p, err := netip.ParsePrefix(text)
	switch {
	case err != nil:
		return netip.Prefix{}, refuse("%s %.60q: want one in CIDR form, as 192.0.2.7/24", what, text)
	case p.Addr().Is4() != ipv4 || p.Addr().Is4In6():
		return netip.Prefix{}, refuse("%s %q: is of the other address family", what, text)
	case p.Bits() == 0:
		return netip.Prefix{}, refuse("%s %q: its length is 0", what, text)
	}
	return p, nil
}

// isHostAddress reports whether the address is a usable unicast address. The reserved ranges 0.0.0.0/8 and 240.0.0.0/4
// count as unusable (RFC 1122 section 3.2.1.3, RFC 1112).
func isHostAddress(a netip.Addr) bool {
	if a.IsUnspecified() || a.IsLoopback() || a.IsMulticast() || a.Is4In6() || a.Zone() != "" {
		return false
	}
	return !a.Is4() || (a.As4()[0] != 0 && a.As4()[0] < 240)
}

// parseHop reads the address of a router.
func parseHop(what, text string, ipv4 bool) (netip.Addr, error) {
	a, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Addr{}, refuse("%s %.60q: want an IP address", what, text)
	}
	switch a = a.Unmap(); {
	case a.Is4() != ipv4:
		return netip.Addr{}, refuse("%s %q: is of the other address family", what, text)
	case !isHostAddress(a):
		return netip.Addr{}, refuse("%s %q: is not a valid router address", what, text)
	}
	return a, nil
}
