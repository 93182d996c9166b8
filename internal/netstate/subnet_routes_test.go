package netstate

import (
	"fmt"
	"net/netip"
	"testing"
)

func TestSubnetRoutes(t *testing.T) {
	for address, want := range map[string]string{
		"10.64.9.2/20": "[route 10.64.0.0/21 dev eth0 mtu 1450 route 10.64.8.0/21 dev eth0 mtu 1450]",
		"10.0.0.1/31":  "[route 10.0.0.0/32 dev eth0 mtu 1450 route 10.0.0.1/32 dev eth0 mtu 1450]",
		"fd00::2/64":   "[route fd00::/65 dev eth0 mtu 1450 route fd00::8000:0:0:0/65 dev eth0 mtu 1450]",
		"10.0.0.1/32":  "[]",
		"":             "[]",
	} {
		prefix, _ := netip.ParsePrefix(address)
		if got := fmt.Sprint(SubnetRoutes("eth0", prefix, 1450)); got != want {
			t.Errorf("%q: %s, want %s", address, got, want)
		}
	}
}
