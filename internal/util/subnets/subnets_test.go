package subnets_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/subnets"
)

func TestCheckRefuses(t *testing.T) {
	for _, test := range []struct{ pool, because string }{
		{"0.0.0.0/1", "0.0.0.0/8"},
		{"0.1.0.0/16", "0.0.0.0/8"},
		{"126.0.0.0/7", "127.0.0.0/8"},
		{"127.0.0.0/8", "127.0.0.0/8"},
		{"127.255.255.254/31", "loopback"},
		{"169.254.1.0/24", "169.254.0.0/16"},
		{"168.0.0.0/6", "169.254.0.0/16"},
		{"224.0.0.0/24", "multicast"},
		{"239.255.255.255/32", "multicast"},
		{"240.0.0.0/8", "reserved"},
		{"255.255.255.0/24", "broadcast"},
		{"::/8", "::/96"},
		{"::1/128", "loopback"},
		{"::10.0.0.0/104", "IPv4-compatible"},
		{"::ffff:0:0/96", "IPv4"},
		{"::ffff:10.0.0.0/104", "IPv4"},
		{"fe80::/64", "link-local"},
		{"febf::/16", "link-local"},
		{"ff02::/64", "multicast"},
		{"f000::/4", "fe80::/10"},
	} {
		err := subnets.Check(netip.MustParsePrefix(test.pool))
		if !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), test.because) {
			t.Errorf("%s: error %v, want one with %q", test.pool, err, test.because)
		}
	}
}

func TestCheckTakes(t *testing.T) {
	for _, pool := range []string{
		"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24",
		"198.18.0.0/15", "192.0.0.0/24", "1.0.0.0/8", "126.0.0.0/8", "128.0.0.0/8", "223.255.255.0/24", "8.8.8.0/24",
		"fd00::/8", "fc00::/7", "2001:db8::/32", "2001:2::/48", "2a00::/12", "fec0::/10", "1::/16",
		"0.0.0.0/0", "::/0",
	} {
		if err := subnets.Check(netip.MustParsePrefix(pool)); err != nil {
			t.Error(err)
		}
	}
	if err := subnets.Check(netip.Prefix{}); err != nil {
		t.Error(err)
	}
}

func TestTaken(t *testing.T) {
	route := func(destination, link, gateway string) netstate.Route {
		r := netstate.Route{Destination: netip.MustParsePrefix(destination), Link: link}
		if gateway != "" {
			r.Gateway = netip.MustParseAddr(gateway)
		}
		return r
	}
	reached := []netstate.Route{
		route("192.0.2.0/24", "eth0", ""), route("10.8.0.0/16", "", ""), route("10.8.0.0/16", "tun0", ""), route("10.50.0.0/16", "br0", "192.0.2.9"),
		route("172.30.0.0/24", "br0", ""), route("2001:db8:1::/64", "eth0", ""), route("10.66.0.0/16", "", ""),
	}
	for _, test := range []struct {
		name, pool, own string
		taken           bool
		by              string
	}{
		{"exactly", "192.0.2.0/24", "br0", true, "eth0"},
		{"contained", "192.0.2.128/25", "br0", true, "eth0"},
		{"containing", "192.0.0.0/16", "br0", true, "eth0"},
		{"beside", "192.0.3.0/24", "br0", false, ""},
		{"a route", "10.8.3.0/24", "br0", true, "tun0"},
		{"a route over several links", "10.66.0.0/24", "br0", true, ""},
		{"IPv6", "2001:db8:1:0:1::/80", "br0", true, "eth0"},
		{"the bridge's own", "172.30.0.0/24", "br0", false, ""},
		{"another bridge's", "172.30.0.0/24", "br1", true, "br0"},
		{"behind a router on the bridge", "10.50.1.0/24", "br0", true, "br0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			by, taken := subnets.Taken(netip.MustParsePrefix(test.pool), test.own, reached)
			if taken != test.taken || by.Link != test.by {
				t.Errorf("taken is %v, by %+v; want %v by %q", taken, by, test.taken, test.by)
			}
		})
	}
}

func TestCovering(t *testing.T) {
	for _, c := range []struct{ pool, first, last, want string }{
		{"10.0.0.0/24", "10.0.0.0", "10.0.0.255", "10.0.0.0/24"},
		{"10.0.0.0/24", "10.0.0.1", "10.0.0.254", "10.0.0.0/24"},
		{"10.0.0.0/24", "10.0.0.2", "10.0.0.254", "10.0.0.0/24"},
		{"10.0.0.0/24", "10.0.0.64", "10.0.0.127", "10.0.0.64/26"},
		{"10.0.0.0/24", "10.0.0.7", "10.0.0.7", "10.0.0.7/32"},
		{"10.0.0.0/24", "10.0.0.65", "10.0.0.127", ""},
		{"10.0.0.0/24", "10.0.0.10", "10.0.0.254", ""},
		{"10.0.0.0/24", "10.0.1.0", "10.0.1.255", ""},
		{"10.0.0.0/24", "10.0.0.9", "10.0.0.8", ""},
		{"fd00::/64", "fd00::1:0", "fd00::1:ffff", "fd00::1:0/112"},
	} {
		got, ok := subnets.Covering(netip.MustParseAddr(c.first), netip.MustParseAddr(c.last), netip.MustParsePrefix(c.pool))
		if ok != (c.want != "") || (ok && got.String() != c.want) {
			t.Errorf("%s to %s of %s: %s, %t, want %q", c.first, c.last, c.pool, got, ok, c.want)
		}
	}
}

func TestInside(t *testing.T) {
	for _, c := range []struct{ first, last, want string }{
		{"10.0.0.10", "10.0.0.99", "10.0.0.32/27"},
		{"10.0.0.0", "10.0.0.255", "10.0.0.0/24"},
		{"10.0.0.7", "10.0.0.7", "10.0.0.7/32"},
		{"255.255.255.254", "255.255.255.255", "255.255.255.254/31"},
		{"fd00::1", "fd00::ff", "fd00::80/121"},
	} {
		if got := subnets.Inside(netip.MustParseAddr(c.first), netip.MustParseAddr(c.last)); got.String() != c.want {
			t.Errorf("%s to %s: %s, want %s", c.first, c.last, got, c.want)
		}
	}
}
