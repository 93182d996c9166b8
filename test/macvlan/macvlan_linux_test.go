package macvlan_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// wantReach fails unless the container and the far machine reach each other, by IPv4 and
// IPv6, and the container the other one only if they are together: what is there behind the
// wire is no switch that sends back.
func wantReach(t *testing.T, w *fixture.Wire, a libnetwork.Sandbox, epA, epB libnetwork.Endpoint, together bool) {
	t.Helper()
	for _, far := range []string{fixture.FarIPv4, fixture.FarIPv6} {
		fixture.Ping(t, a, netip.MustParseAddr(far))
	}
	for _, own := range fixture.BothAddresses(epA) {
		if err := kerneltest.Ping(w.Far, own); err != nil {
			t.Errorf("from the far machine: %v", err)
		}
	}
	for _, other := range fixture.BothAddresses(epB) {
		if together {
			fixture.Ping(t, a, other)
		} else {
			fixture.Unreachable(t, a, other)
		}
	}
}

// wantInferredGateways fails unless the container's default routes use the first address of each range of
// [fixture.OnWire], which the legacy API takes as the gateway.
func wantInferredGateways(t *testing.T, w *fixture.Wire, container libnetwork.Sandbox) {
	t.Helper()

	routes := w.Picture(t, container.Key())
	if !strings.Contains(routes, "route 0.0.0.0/0 via 192.0.2.64 ") || !strings.Contains(routes, "route ::/0 via 2001:db8::1:0 ") {
		t.Errorf("want the first address of each range as the gateway:\n%s", routes)
	}
}

func TestMacvlanModes(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	for _, mode := range []string{"bridge", "private", "vepa"} {
		t.Run(mode, func(t *testing.T) {
			w := fixture.NewWire(t)
			before := w.Picture(t)
			c := w.Open(t)
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "", fixture.OnWire("parent=phys0", "macvlan_mode="+mode)...))
			a, epA := fixture.Place(t, c, n, "a")
			_, epB := fixture.Place(t, c, n, "b")
			wantReach(t, w, a, epA, epB, mode == "bridge")
			wantInferredGateways(t, w, a)
			fixture.Empty(t, c)
			w.WantAsBefore(t, before)
		})
	}
}

func TestMacvlanPassthru(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "", fixture.OnWire("parent=phys0", "macvlan_mode=passthru")...))
	a, epA := fixture.Place(t, c, n, "a")
	for _, far := range []string{fixture.FarIPv4, fixture.FarIPv6} {
		fixture.Ping(t, a, netip.MustParseAddr(far))
	}
	b := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("b"))
	second := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("b"))
	if err := second.Join(b); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "passthru") {
		t.Errorf("a second one: error %v", err)
	}
	for _, mode := range []string{"bridge", "passthru"} {
		_, err := c.NewNetwork("macvlan", "other", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0", "macvlan_mode": mode}))
		if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), `network "lan" uses it exclusively`) {
			t.Errorf("%s beside it: error %v", mode, err)
		}
	}
	fixture.OK(t, epA.Leave(a))
	fixture.OK(t, second.Join(b)) // the place is free
	fixture.Ping(t, b, netip.MustParseAddr(fixture.FarIPv4))
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

// Several networks on one parent, a gateway that was asked for, an internal network, and
// what a restart makes of them.
func TestMacvlanNetworksOnOneParent(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	network := func(name, pool, gateway string, options ...libnetwork.NetworkOption) libnetwork.Network {
		return fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", name, "", append(options,
			libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0"}),
			libnetwork.NetworkOptionIpam("", "", []*libnetwork.IpamConf{{PreferredPool: pool, Gateway: gateway}}, nil, nil))...))
	}
	lan := network("lan", fixture.WireSubnet4, fixture.FarIPv4)
	inside := network("inside", "198.51.100.0/24", "198.51.100.1", libnetwork.NetworkOptionInternalNetwork())
	plain := network("plain", "203.0.113.0/24", "")
	a, epA := fixture.Place(t, c, lan, "a")
	_, epB := fixture.Place(t, c, inside, "b")
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(plain.CreateEndpoint("a2")).Join(a))
	if got := epA.Info().Gateway(); !got.Equal(net.ParseIP(fixture.FarIPv4)) || epB.Info().Gateway() != nil {
		t.Errorf("gateways %s and %s", got, epB.Info().Gateway())
	}
	if used := fixture.Must[[]*libnetwork.IpamInfo](t)(ipamOf(plain)); used[0].Gateway.String() != "203.0.113.1/24" {
		t.Errorf("the inferred gateway is %s", used[0].Gateway)
	}
	check := func() {
		t.Helper()
		fixture.Ping(t, a, netip.MustParseAddr(fixture.FarIPv4))
		if got := w.Picture(t, a.Key()); strings.Count(got, "route 0.0.0.0/0 via "+fixture.FarIPv4) != 1 {
			t.Errorf("want one default route:\n%s", got)
		}
	}
	check()
	picture := w.Picture(t, a.Key())
	c.Stop()
	c = w.Open(t)
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before the restart:\n%s\nafter:\n%s", picture, after)
	}
	check()
	// Another program deletes the container's links, and takes the parent down.
	fixture.OK(t, kerneltest.DeleteLink(a.Key(), "eth0"))
	fixture.OK(t, kerneltest.DeleteLink(a.Key(), "eth1"))
	fixture.Run(t, w.Host, "ip", "link", "set", "phys0", "down")
	fixture.OK(t, fixture.Repair(t.Context(), c))
	check()
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the repair:\n%s", picture, after)
	}
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

func ipamOf(n libnetwork.Network) ([]*libnetwork.IpamInfo, error) {
	v4, _ := n.Info().IpamInfo()
	if len(v4) == 0 {
		return nil, errors.New("no subnets")
	}
	return v4, nil
}

func TestMacvlanHostShim(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "", fixture.OnWire("parent=phys0", "com.docker.network.macvlan.host_shim=true")...))
	a, epA := fixture.Place(t, c, n, "a")
	picture := w.Picture(t)
	check := func() {
		t.Helper()
		for _, own := range fixture.BothAddresses(epA) {
			if err := kerneltest.Ping(w.Host, own); err != nil {
				t.Errorf("from the host: %v", err)
			}
		}
		fixture.Ping(t, a, netip.MustParseAddr("192.0.2.65"))
		fixture.Ping(t, a, netip.MustParseAddr(fixture.FarIPv4))
	}
	check()
	fixture.OK(t, kerneltest.DeleteLink(w.Host, "ms-"+n.ID()[:12]))
	fixture.OK(t, fixture.Repair(t.Context(), c))
	if after := w.Picture(t); after != picture {
		t.Errorf("before:\n%s\nafter the repair:\n%s", picture, after)
	}
	check()
	c.Stop()
	c = w.Open(t) // the host's address is allocated again, and to no container
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("lan"))
	_, epB := fixture.Place(t, c, n, "b")
	if got := fixture.Address(epB); got == netip.MustParseAddr("192.0.2.65") || got == fixture.Address(epA) {
		t.Errorf("address %s is taken", got)
	}
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

func TestMacvlanRefuses(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	c := w.Open(t)
	bridge := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	w.Apply(t, netstate.Part{Owner: "lan/port", Links: []netstate.Link{
		{Name: "port0", Kind: netstate.Veth, Peer: netstate.Peer{Name: "port1"}},
	}})
	fixture.Run(t, w.Host, "ip", "link", "set", "port0", "master", "br-"+bridge.ID()[:12])
	before := w.Picture(t)
	for _, test := range []struct {
		options, says string
		kind          cnm.Kind
	}{
		{"parent=lo", "loopback", cnm.Invalid},
		{"parent=none0", `parent "none0": there is no such link`, cnm.NotFound},
		{"parent=port0", `use that as the parent`, cnm.Forbidden},
		{"parent=phys0 com.docker.network.driver.mtu=1501", "its MTU is 1500", cnm.Invalid},
		{"parent=phys0 macvlan_mode=source", "one of", cnm.Invalid},
		{"parent=phys0 macvlan_mode=private com.docker.network.macvlan.host_shim=true", "use mode bridge", cnm.Invalid},
		{"parent=phys0 ipvlan_mode=l2", "unknown", cnm.Invalid},
	} {
		_, err := c.NewNetwork("macvlan", "n", "", fixture.OnWire(strings.Fields(test.options)...)...)
		if !errors.Is(err, test.kind) || !strings.Contains(fmt.Sprint(err), test.says) || !strings.HasPrefix(err.Error(), `create network "n": `) {
			t.Errorf("%s: error %v, want kind %q and %q", test.options, err, test.kind, test.says)
		}
	}
	w.WantAsBefore(t, before)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "n", "", fixture.OnWire("parent=phys0")...))
	_, err := n.CreateEndpoint("e", libnetwork.CreateOptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)}))
	if !errors.Is(err, cnm.Invalid) || !strings.Contains(fmt.Sprint(err), "reach them there at their own addresses") {
		t.Errorf("a published port: error %v", err)
	}
	sb, ep := fixture.Place(t, c, n, "a", libnetwork.EndpointOptionGeneric(map[string]any{netlabel.MacAddress: net.HardwareAddr{2, 0, 0, 0, 0, 7}}))
	taken := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "m", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0"})))
	same := fixture.Must[libnetwork.Endpoint](t)(taken.CreateEndpoint("b", libnetwork.EndpointOptionGeneric(map[string]any{netlabel.MacAddress: net.HardwareAddr{2, 0, 0, 0, 0, 7}})))
	if err := same.Join(fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("b"))); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), "02:00:00:00:00:07") {
		t.Errorf("a MAC address twice: error %v", err)
	}
	fixture.OK(t, ep.Leave(sb))
	fixture.Empty(t, c)
}

// What a kernel lacks is named, and nothing is left of the attempt.
func TestMissingFeatureIsNamed(t *testing.T) {
	host := kerneltest.NewFake()
	host.Plant("", netstate.Link{Name: "phys0", Kind: "physical", MTU: 1500})
	host.Lack(kernel.FeatureIPvlan, kernel.FeatureDummy, kernel.FeatureVLAN, kernel.FeatureTBF)
	c := fixture.OpenOn(t, host)
	before := kerneltest.Snapshot(t, host, "") + fixture.Reserved(c)
	for _, test := range []struct{ driver, parent, want string }{
		{"ipvlan", "phys0", `create network "x": ipvlan: this kernel has no ipvlan (CONFIG_IPVLAN, module ipvlan)`},
		{"macvlan", "", `this kernel has no dummy (CONFIG_DUMMY, module dummy)`},
		{"macvlan", "phys0.10", `this kernel has no vlan (CONFIG_VLAN_8021Q, module 8021q)`},
	} {
		_, err := c.NewNetwork(test.driver, "x", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": test.parent}))
		if !errors.Is(err, cnm.Unsupported) || !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("error %v, want %q", err, test.want)
		}
		if after := kerneltest.Snapshot(t, host, "") + fixture.Reserved(c); after != before {
			t.Errorf("left of %s on %q:\n%s", test.driver, test.parent, after)
		}
	}
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "x", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0"})))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("e", libnetwork.EndpointOptionGeneric(map[string]any{netlabel.EndpointEgress: "1M"})))
	if err := ep.Join(sb); !errors.Is(err, cnm.Unsupported) || !strings.Contains(err.Error(), "CONFIG_NET_SCH_TBF") {
		t.Errorf("a limit: error %v", err)
	}
}

// As in the original library, a subnet without a Gateway gets its first address as the gateway.
func TestGatewayIsInferred(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	c := fixture.NewWire(t).Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "lan", "",
		libnetwork.NetworkOptionDriverOpts(map[string]string{"parent": "phys0"}),
		libnetwork.NetworkOptionIpam("default", "", []*libnetwork.IpamConf{{PreferredPool: "192.0.2.0/24"}}, nil, nil)))

	_, ep := fixture.Place(t, c, n, "a")
	if got := fmt.Sprint(fixture.Address(ep), " via ", ep.Info().Gateway()); got != "192.0.2.2 via 192.0.2.1" {
		t.Errorf("the container has %s", got)
	}
	fixture.Empty(t, c)
}
