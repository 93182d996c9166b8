package macvlan_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
)

func TestIPvlanL2(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan)
	for _, flag := range []string{"bridge", "private", "vepa"} {
		t.Run(flag, func(t *testing.T) {
			w := fixture.NewWire(t)
			before := w.Picture(t)
			c := w.Open(t)
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("ipvlan", "lan", "", fixture.OnWire("parent=phys0", "ipvlan_flag="+flag)...))
			a, epA := fixture.Place(t, c, n, "a")
			_, epB := fixture.Place(t, c, n, "b")
			wantReach(t, w, a, epA, epB, flag == "bridge")
			if mac := epA.Info().Iface().MacAddress(); mac != nil {
				t.Errorf("MAC address %s: it is the parent's", mac)
			}
			wantInferredGateways(t, w, a)
			fixture.Empty(t, c)
			w.WantAsBefore(t, before)
		})
	}
}

// routedWire gives the host and the far machine addresses in a subnet of their own, and
// the latter a way to the containers' subnets.
func routedWire(t *testing.T) *fixture.Wire {
	t.Helper()
	w := fixture.NewWire(t)
	for _, line := range []string{"addr add 10.9.0.1/24 dev phys0", "-6 addr add fd09::1/64 dev phys0 nodad"} {
		fixture.Run(t, w.Host, "ip", strings.Fields(line)...)
	}
	for _, line := range []string{
		"addr flush dev eth0", "addr add 10.9.0.2/24 dev eth0", "-6 addr add fd09::2/64 dev eth0 nodad",
		"route add 192.0.2.0/24 via 10.9.0.1", "route add 198.51.100.0/24 via 10.9.0.1", "-6 route add 2001:db8::/64 via fd09::1",
	} {
		fixture.Run(t, w.Far, "ip", strings.Fields(line)...)
	}
	return w
}

func TestIPvlanL3(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan)
	for _, mode := range []string{"l3", "l3s"} {
		t.Run(mode, func(t *testing.T) {
			w := routedWire(t)
			before := w.Picture(t)
			c := w.Open(t)
			options := append(fixture.OnWire("parent=phys0", "ipvlan_mode="+mode), libnetwork.NetworkOptionIpam("", "",
				[]*libnetwork.IpamConf{{PreferredPool: fixture.WireSubnet4}, {PreferredPool: "198.51.100.0/24"}},
				[]*libnetwork.IpamConf{{PreferredPool: fixture.WireSubnet6}}, nil))
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("ipvlan", "lan", "", options...))
			a, epA := fixture.Place(t, c, n, "a")
			b, epB := fixture.Place(t, c, n, "b", libnetwork.CreateOptionIpam(net.ParseIP("198.51.100.7"), nil, nil, nil))
			for _, other := range fixture.BothAddresses(epB) {
				fixture.Ping(t, a, other)
			}
			for _, far := range []string{"10.9.0.2", "fd09::2"} {
				fixture.Ping(t, a, netip.MustParseAddr(far))
				fixture.Ping(t, b, netip.MustParseAddr(far))
			}
			for _, own := range fixture.BothAddresses(epA) {
				if err := kerneltest.Ping(w.Far, own); err != nil {
					t.Errorf("from the far machine: %v", err)
				}
			}
			if got := epA.Info().Gateway(); got != nil {
				t.Errorf("gateway %s, where everything is on the link", got)
			}
			picture := w.Picture(t, a.Key())
			for _, route := range []string{"route 0.0.0.0/0 dev eth0", "route ::/0 dev eth0", "route 198.51.100.0/24 dev eth0"} {
				if !strings.Contains(picture, route) {
					t.Errorf("want %s in\n%s", route, picture)
				}
			}
			fixture.OK(t, kerneltest.DeleteLink(a.Key(), "eth0"))
			c.Stop()
			c = w.Open(t)
			if after := w.Picture(t, a.Key()); after != picture {
				t.Errorf("before:\n%s\nafter the restart:\n%s", picture, after)
			}
			fixture.Ping(t, a, netip.MustParseAddr("10.9.0.2"))
			fixture.Empty(t, c)
			w.WantAsBefore(t, before)
		})
	}
}

func TestIPvlanRefuses(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	withGateway := func(options ...string) []libnetwork.NetworkOption {
		return append(fixture.OnWire(options...), libnetwork.NetworkOptionIpam("", "",
			[]*libnetwork.IpamConf{{PreferredPool: "198.51.100.0/24", Gateway: "198.51.100.1"}}, nil, nil))
	}
	refused := func(driver, says string, kind cnm.Kind, options ...libnetwork.NetworkOption) {
		t.Helper()
		_, err := c.NewNetwork(driver, "n", "", options...)
		if !errors.Is(err, kind) || !strings.Contains(fmt.Sprint(err), says) || !strings.HasPrefix(err.Error(), `create network "n": `) {
			t.Errorf("error %v, want kind %q and %q", err, kind, says)
		}
	}
	refused("ipvlan", "no gateway is used", cnm.Invalid, withGateway("parent=phys0", "ipvlan_mode=l3")...)
	refused("ipvlan", "one of", cnm.Invalid, fixture.OnWire("parent=phys0", "ipvlan_mode=l4")...)
	refused("ipvlan", "one of", cnm.Invalid, fixture.OnWire("parent=phys0", "ipvlan_flag=passthru")...)
	lan := fixture.Must[libnetwork.Network](t)(c.NewNetwork("ipvlan", "lan", "", fixture.OnWire("parent=phys0")...))
	refused("macvlan", `network "lan" uses it for ipvlan`, cnm.Forbidden, withGateway("parent=phys0")...)
	refused("ipvlan", `network "lan" uses it in mode l2`, cnm.Forbidden, libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0", "ipvlan_mode": "l3"}))
	_, err := lan.CreateEndpoint("e", libnetwork.EndpointOptionGeneric(map[string]any{netlabel.MacAddress: net.HardwareAddr{2, 0, 0, 0, 0, 7}}))
	if !errors.Is(err, cnm.Invalid) || !strings.Contains(fmt.Sprint(err), "uses its parent's") {
		t.Errorf("a MAC address: error %v", err)
	}
	// Another program's macvlan link cannot be known before one of ours comes.
	fixture.OK(t, lan.Delete())
	fixture.Run(t, w.Host, "ip", "link", "add", "theirs", "link", "phys0", "type", "macvlan")
	lan = fixture.Must[libnetwork.Network](t)(c.NewNetwork("ipvlan", "lan", "", fixture.OnWire("parent=phys0")...))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("a"))
	err = fixture.Must[libnetwork.Endpoint](t)(lan.CreateEndpoint("a")).Join(sb)
	if !errors.Is(err, cnm.Forbidden) || !strings.Contains(fmt.Sprint(err), `parent "phys0": is in use`) {
		t.Errorf("beside a macvlan link: error %v", err)
	}
	fixture.Run(t, w.Host, "ip", "link", "delete", "theirs")
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

// Without a parent, containers reach each other and nothing else.
func TestWithoutParent(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureDummy, kerneltest.FeatureMacvlan, kerneltest.FeatureIPvlan)
	for _, driver := range []string{"macvlan", "ipvlan"} {
		t.Run(driver, func(t *testing.T) {
			w := fixture.NewWire(t)
			before := w.Picture(t)
			c := w.Open(t)
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork(driver, "alone", "", fixture.OnWire("com.docker.network.driver.mtu=9000")...))
			if !n.Info().Internal() {
				t.Error("the network is not internal")
			}
			a, _ := fixture.Place(t, c, n, "a")
			_, epB := fixture.Place(t, c, n, "b")
			for _, other := range fixture.BothAddresses(epB) {
				fixture.Ping(t, a, other)
			}
			fixture.Unreachable(t, a, netip.MustParseAddr(fixture.FarIPv4))
			picture := w.Picture(t, a.Key())
			if !strings.Contains(picture, "link eth0 "+driver+" parent dm-"+n.ID()[:12]) || !strings.Contains(picture, "mtu 9000") {
				t.Errorf("the container has\n%s", picture)
			}
			fixture.OK(t, kerneltest.DeleteLink(w.Host, "dm-"+n.ID()[:12]))
			fixture.OK(t, fixture.Repair(t.Context(), c))
			for _, other := range fixture.BothAddresses(epB) {
				fixture.Ping(t, a, other)
			}
			fixture.Empty(t, c)
			w.WantAsBefore(t, before)
		})
	}
}

// A VLAN is made for the first network on it, and goes with the last.
func TestVLANIsShared(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureVLAN, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	for _, line := range []string{"link add tagged link eth0 type vlan id 10", "addr flush dev eth0", "addr add 192.0.2.254/24 dev tagged", "link set tagged up"} {
		fixture.Run(t, w.Far, "ip", strings.Fields(line)...)
	}
	fixture.Run(t, w.Host, "ip", "link", "set", "phys0", "down")
	before := strings.Replace(w.Picture(t), " down\n", "\n", 1)
	c := w.Open(t)
	network := func(name, pool string) libnetwork.Network {
		return fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", name, "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0.10"}),
			libnetwork.NetworkOptionIpam("", "", []*libnetwork.IpamConf{{PreferredPool: pool}}, nil, nil)))
	}
	one, two := network("one", "192.0.2.0/25"), network("two", "192.0.2.128/25")
	a, _ := fixture.Place(t, c, one, "a")
	b, epB := fixture.Place(t, c, two, "b")
	fixture.Run(t, w.Far, "ip", "addr", "add", "192.0.2.126/25", "dev", "tagged")
	fixture.Ping(t, a, netip.MustParseAddr("192.0.2.126"))
	fixture.Ping(t, b, netip.MustParseAddr(fixture.FarIPv4))
	fixture.OK(t, a.Delete())
	fixture.OK(t, one.Delete())
	fixture.Ping(t, b, netip.MustParseAddr(fixture.FarIPv4)) // still there for the other
	picture := w.Picture(t, b.Key())
	fixture.OK(t, kerneltest.DeleteLink(w.Host, "phys0.10"))
	c.Stop()
	c = w.Open(t)
	if after := w.Picture(t, b.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the restart:\n%s", picture, after)
	}
	fixture.Ping(t, b, netip.MustParseAddr(fixture.FarIPv4))
	if err := kerneltest.Ping(w.Far, fixture.Address(epB)); err != nil {
		t.Error(err)
	}
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

// A VLAN that another program made is used, and stays.
func TestVLANIsAdopted(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureVLAN, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	fixture.Run(t, w.Host, "ip", "link", "add", "phys0.10", "link", "phys0", "type", "vlan", "id", "20")
	fixture.Run(t, w.Host, "ip", "link", "set", "phys0.10", "up")
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "n", "", fixture.OnWire("parent=phys0.10")...))
	_, err := c.NewNetwork("macvlan", "m", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0.20"}))
	if !errors.Is(err, cnm.Exists) || !strings.Contains(fmt.Sprint(err), "under another name") {
		t.Errorf("a second link for the VLAN: error %v", err)
	}
	fixture.Place(t, c, n, "a")
	fixture.OK(t, fixture.Repair(t.Context(), c))
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

// Networks come to a parent and leave it from many goroutines: it is there as long as one
// of them is.
func TestVLANUnderContention(t *testing.T) {
	host := kerneltest.NewFake()
	host.Plant("", netstate.Link{Name: "phys0", Kind: "physical", MTU: 1500})
	before := kerneltest.Snapshot(t, host, "")
	c := fixture.OpenOn(t, host)
	var group sync.WaitGroup
	for i := range 8 {
		group.Go(func() {
			for j := range 20 {
				n, err := c.NewNetwork("macvlan", fmt.Sprint("n", i, "-", j), "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0.10"}))
				if err != nil {
					t.Error(err)
					return
				}
				if there := kerneltest.Snapshot(t, host, ""); !strings.Contains(there, "link phys0.10 vlan") {
					t.Errorf("the network has no parent:\n%s", there)
				}
				if err := n.Delete(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	if after := kerneltest.Snapshot(t, host, ""); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}
