package bridge_test

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
)

// withSubnets are options of a network with the subnets, of which an IPv6 one has a colon.
func withSubnets(subnets ...string) []libnetwork.NetworkOption {
	var pools [2][]*libnetwork.IpamConf
	for _, subnet := range subnets {
		family := 0
		if strings.Contains(subnet, ":") {
			family = 1
		}
		pools[family] = append(pools[family], &libnetwork.IpamConf{PreferredPool: subnet})
	}
	return []libnetwork.NetworkOption{
		libnetwork.NetworkOptionIpam("", "", pools[0], pools[1], nil),
		libnetwork.NetworkOptionEnableIPv4(len(pools[0]) > 0), libnetwork.NetworkOptionEnableIPv6(len(pools[1]) > 0),
	}
}

func onBridge(name string) libnetwork.NetworkOption {
	return libnetwork.NetworkOptionGeneric(map[string]any{netlabel.GenericData: map[string]string{netlabel.BridgeName: name}})
}

// TestSubnetsOfTheHost: a bridge cannot have a subnet that the host reaches by another link.
// Nothing on the host has changed then.
func TestSubnetsOfTheHost(t *testing.T) {
	l := fixture.NewLAN(t)
	fixture.Run(t, l.Host, "ip", "link", "add", "other0", "type", "bridge")
	fixture.Run(t, l.Host, "ip", "address", "add", "10.77.0.1/24", "dev", "other0")
	fixture.Run(t, l.Host, "ip", "link", "set", "other0", "up")
	fixture.Run(t, l.Host, "ip", "link", "add", "tun0", "type", "bridge")
	fixture.Run(t, l.Host, "ip", "link", "set", "tun0", "up")
	for _, route := range []string{"10.8.0.0/16", "0.0.0.0/1", "128.0.0.0/1"} {
		fixture.Run(t, l.Host, "ip", "route", "add", route, "dev", "tun0")
	}
	c := l.Open(t)
	before := l.Picture(t)
	for _, test := range []struct{ name, subnet, link, hint string }{
		{"the LAN", "192.0.2.0/24", kerneltest.LanLink, "--driver macvlan -o parent=" + kerneltest.LanLink},
		{"a part of it", "192.0.2.64/26", kerneltest.LanLink, "--driver macvlan"},
		{"more than it", "192.0.0.0/16", kerneltest.LanLink, "--driver macvlan"},
		{"behind a router", "198.51.100.0/24", kerneltest.LanLink, "choose another subnet"},
		{"all of a VPN's route", "10.8.0.0/16", "tun0", "choose another subnet"},
		{"another bridge", "10.77.0.0/24", "other0", "choose another subnet"},
		{"the LAN by IPv6", "2001:db8:1::/64", kerneltest.LanLink, "--driver macvlan"},
		{"a part of it by IPv6", "2001:db8:1:0:1::/80", kerneltest.LanLink, "--driver macvlan"},
		{"more than it by IPv6", "2001:db8::/32", kerneltest.LanLink, "choose another subnet"},
		{"behind a router by IPv6", "2001:db8:2::/64", kerneltest.LanLink, "choose another subnet"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := c.NewNetwork("bridge", "bad", "", withSubnets("10.99.0.0/24", test.subnet)...)
			if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), `"`+test.link+`"`) || !strings.Contains(err.Error(), test.hint) {
				t.Errorf("error %v, want one with %q and %q", err, test.link, test.hint)
			}
			if after := l.Picture(t); after != before {
				t.Errorf("on the host before:\n%s\nand after:\n%s", before, after)
			}
		})
	}
	under := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "under-vpn", "", withSubnets("10.8.3.0/24")...))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("www"))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(under.CreateEndpoint("www")).Join(sb))
	fixture.OK(t, kerneltest.Ping(l.Host, netip.MustParseAddr("10.8.3.2")))
	fixture.OK(t, sb.Delete())
	// A bridge that is named has its own subnet, and no other's.
	_, err := c.NewNetwork("bridge", "bad", "", append(withSubnets("192.0.2.0/24"), onBridge("other0"))...)
	if !errors.Is(err, cnm.Forbidden) {
		t.Errorf("bridge other0 takes the subnet of the LAN: %v", err)
	}
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "adopted", "", append(withSubnets("10.77.0.0/24"), onBridge("other0"))...))
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "automatic", ""))
	parent := libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": kerneltest.LanLink})
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "", append(withSubnets("192.0.2.0/24", "2001:db8:1::/64"), parent)...))
}

// TestSubnetsThatNoNetworkCanHave, whichever driver it is for.
func TestSubnetsThatNoNetworkCanHave(t *testing.T) {
	w := fixture.NewWire(t)
	c := w.Open(t)
	before := w.Picture(t)
	parent := libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0"})
	for _, subnet := range []string{"127.1.0.0/16", "224.0.0.0/24", "169.254.0.0/16", "240.0.0.0/8", "0.1.0.0/16", "::1/128", "fe80::/64", "ff02::/64"} {
		for driver, options := range map[string][]libnetwork.NetworkOption{"bridge": nil, "macvlan": {parent}, "ipvlan": {parent}} {
			_, err := c.NewNetwork(driver, "bad", "", append(withSubnets(subnet), options...)...)
			if !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), "no container can have an address of") {
				t.Errorf("%s over %s: error %v", driver, subnet, err)
			}
		}
	}
	if _, err := c.NewNetwork("bridge", "bad", "", libnetwork.NetworkOptionIpam("null", "", nil, nil, nil)); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a bridge without a subnet: error %v", err)
	}
	w.WantAsBefore(t, before)
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "good", "", withSubnets("100.64.0.0/24", "2001:db8:7::/64")...))
}

// TestSubnetTakenMeanwhile: a network whose subnet the host has come to reach elsewhere is
// still there after a restart, and the log has a warning.
func TestSubnetTakenMeanwhile(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", withSubnets("10.99.0.0/24")...))
	c.Stop()
	fixture.Run(t, s.Host, "ip", "link", "add", "lan0", "type", "bridge")
	fixture.Run(t, s.Host, "ip", "address", "add", "10.99.0.7/16", "dev", "lan0")
	fixture.Run(t, s.Host, "ip", "link", "set", "lan0", "up")
	log := &kerneltest.Log{}
	old := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(log, nil)))
	t.Cleanup(func() { slog.SetDefault(old) })
	c = s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("www"))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("www"))
	fixture.OK(t, ep.Join(sb))
	fixture.OK(t, sb.Delete())
	for _, want := range []string{"level=WARN", "network=web", "link=lan0", "10.99.0.0/16"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log has no %q:\n%s", want, log)
		}
	}
}
