package netstate

import (
	"net/netip"
	"testing"
)

func TestIsInternet(t *testing.T) {
	for want, addresses := range map[bool][]string{
		true: {"1.1.1.1", "9.255.255.255", "100.128.0.0", "172.32.0.0", "223.255.255.255", "2001:db8::1", "64:ff9b::101:101"},
		false: {
			"0.0.0.0", "10.1.2.3", "100.100.100.200", "127.0.0.1", "169.254.169.254", "172.31.255.255", "192.168.0.1", "224.0.0.1", "255.255.255.255",
			"::1", "::ffff:1.1.1.1", "fd00:ec2::254", "fe80::1", "ff02::1", "64:ff9b::a9fe:a9fe",
		},
	} {
		for _, address := range addresses {
			if got := IsInternet(netip.MustParseAddr(address)); got != want {
				t.Errorf("IsInternet(%s) = %t", address, got)
			}
		}
	}
}
