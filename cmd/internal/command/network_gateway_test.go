package command

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
)

func TestMissingGateways(t *testing.T) {
	bare := httpapi.Subnet{Pool: netip.MustParsePrefix("192.0.2.0/24")}
	routed := httpapi.Subnet{Pool: netip.MustParsePrefix("2001:db8::/64"), Gateway: netip.MustParseAddr("2001:db8::1")}
	both := []httpapi.Subnet{bare, routed}

	got := missingGateways(httpapi.Network{Subnets: both})
	if len(got) != 1 || !strings.Contains(got[0], "no default route") || !strings.HasSuffix(got[0], "--gateway 192.0.2.1") {
		t.Errorf("got %q, want one warning, about the IPv4 subnet", got)
	}

	for name, n := range map[string]httpapi.Network{
		"internal":  {Subnets: both, Internal: true},
		"ipvlan L3": {Subnets: both, DriverOpts: map[string]string{"ipvlan_mode": "l3"}},
	} {
		if got := missingGateways(n); len(got) > 0 {
			t.Errorf("%s: got %q", name, got)
		}
	}
}
