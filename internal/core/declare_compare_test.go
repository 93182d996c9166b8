package core

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestPublishedPortsHaveCommandLineSyntax(t *testing.T) {
	ipv4, ipv6 := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")
	for want, binding := range map[string]cnm.PortBinding{
		"80/tcp":                    {},
		"8080:80/tcp":               {HostPort: 8080},
		"192.0.2.1:8080:80/tcp":     {HostIP: ipv4, HostPort: 8080},
		"192.0.2.1::80/tcp":         {HostIP: ipv4},
		"[2001:db8::1]:8080:80/tcp": {HostIP: ipv6, HostPort: 8080},
		"[2001:db8::1]::80/tcp":     {HostIP: ipv6},
		"[::]:8080:80/tcp":          {HostIP: netip.IPv6Unspecified(), HostPort: 8080},
	} {
		binding.Protocol = uint8(netstate.TCP)
		binding.Port = 80
		if got := published([]cnm.PortBinding{binding}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
