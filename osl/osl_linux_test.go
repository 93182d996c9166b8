package osl_test

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/osl"
	"github.com/docker/libnetwork/osl/kernel"
	"github.com/docker/libnetwork/types"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func cidr(text string) *net.IPNet {
	address, err := types.ParseCIDR(text)
	if err != nil {
		panic(err)
	}
	return address
}

func newSandbox(t *testing.T, name string) osl.Sandbox {
	t.Helper()
	kerneltest.RequireRoot(t)
	s, err := osl.NewSandbox(filepath.Join("/run", t.Name(), name), true, false)
	check(t, err)
	t.Cleanup(func() { check(t, s.Destroy()) })
	return s
}

// routedPair returns a container on a router's bridge. The router also has 192.0.2.1 and 2001:db8::1.
func routedPair(t *testing.T) (container, router osl.Sandbox) {
	container, router = newSandbox(t, "container"), newSandbox(t, "router")
	o := container.InterfaceOptions()
	check(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "inner"}, PeerName: "outer"}),
		router.AddInterface("lan", "br", o.Bridge(true), o.Address(cidr("10.0.0.1/24")), o.AddressIPv6(cidr("fd00::1/64"))),
		router.AddInterface("outer", "veth", o.Master("lan")),
		router.AddAliasIP("lo", cidr("192.0.2.1/32")), router.AddAliasIP("lo", cidr("2001:db8::1/128")),
		container.AddInterface("inner", "eth", o.Address(cidr("10.0.0.2/24")), o.AddressIPv6(cidr("fd00::2/64")), o.Routes([]*net.IPNet{cidr("10.1.0.0/24")})))
	return container, router
}

func reaches(t *testing.T, from osl.Sandbox, to string, want bool) {
	t.Helper()
	limit := 200 * time.Millisecond
	if want {
		limit = kerneltest.Limit
	}
	if err := kerneltest.PingWithin(from.Key(), netip.MustParseAddr(to), limit); (err == nil) != want {
		t.Fatalf("ping %s: %v, want a reply: %t", to, err, want)
	}
}

func TestExample(t *testing.T) {
	kerneltest.RequireRoot(t)
	osl.SetBasePath("/run/example")
	Example()
	if left, err := os.ReadDir("/run/example/netns"); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

func TestRoutes(t *testing.T) {
	c, router := routedPair(t)
	check(t, c.SetGateway(net.ParseIP("10.0.0.1")), c.SetGatewayIPv6(net.ParseIP("fd00::1")))
	reaches(t, c, "192.0.2.1", true)
	reaches(t, c, "2001:db8::1", true)
	check(t, c.UnsetGateway(), c.UnsetGatewayIPv6())
	reaches(t, c, "192.0.2.1", false)
	reaches(t, c, "2001:db8::1", false)

	route := &types.StaticRoute{Destination: cidr("192.0.2.0/24"), NextHop: net.ParseIP("10.0.0.1")}
	check(t, c.AddStaticRoute(route))
	reaches(t, c, "192.0.2.1", true)
	check(t, c.RemoveStaticRoute(c.Info().StaticRoutes()[0]))
	reaches(t, c, "192.0.2.1", false)

	check(t, router.AddAliasIP("lo", cidr("10.1.0.1/32")), router.AddAliasIP("lo", cidr("10.1.0.2/32")))
	reaches(t, c, "10.1.0.1", true)
	check(t, router.DisableARPForVIP("lan"), router.RemoveAliasIP("lo", cidr("10.1.0.1/32")))
	reaches(t, c, "10.1.0.1", false)
	reaches(t, c, "10.1.0.2", false)
}

func TestNeighbors(t *testing.T) {
	c, _ := routedPair(t)
	ip, wrong := net.ParseIP("10.0.0.1"), net.HardwareAddr{2, 0, 0, 0, 0, 9}
	reaches(t, c, "10.0.0.1", true)
	check(t, c.AddNeighbor(ip, wrong, false, c.NeighborOptions().LinkName("inner")), c.AddNeighbor(ip, wrong, true))
	reaches(t, c, "10.0.0.1", false)
	if err := c.AddNeighbor(ip, wrong, false); !errors.As(err, new(osl.NeighborSearchError)) {
		t.Errorf("adding twice: %v", err)
	}
	check(t, c.DeleteNeighbor(ip, wrong, true))
	reaches(t, c, "10.0.0.1", true)
}

func TestRestoreAndRemove(t *testing.T) {
	first, _ := routedPair(t)
	reaches(t, first, "10.0.0.1", true)
	c, err := osl.NewSandbox(first.Key(), true, true)
	check(t, err)
	o := c.InterfaceOptions()
	if c.Restore(map[string][]osl.IfaceOption{"inner+eth": {o.Address(cidr("10.0.0.3/24"))}}, nil, nil, nil) == nil {
		t.Error("restored an interface that does not exist")
	}
	check(t, c.Restore(map[string][]osl.IfaceOption{"inner+eth": {o.Address(cidr("10.0.0.2/24"))}}, nil, nil, nil))
	eth := c.Info().Interfaces()[0]
	if counters, err := eth.Statistics(); err != nil || counters.TxPackets == 0 || eth.DstName() != "eth0" {
		t.Errorf("%s: %v, %v", eth.DstName(), counters, err)
	}
	check(t, eth.Remove())
	reaches(t, c, "10.0.0.1", false)

	// Both Remove and a failed AddInterface return the link to the host.
	if c.AddInterface("inner", "eth", o.Master("missing")) == nil {
		t.Error("attached to a bridge that does not exist")
	}
	check(t, c.AddInterface("inner", "eth", o.Address(cidr("10.0.0.4/24"))))
	if eth.Remove() == nil {
		t.Error("a stale handle removed the new eth0")
	}
	external, err := osl.GetSandboxForExternalKey(c.Key(), c.Key()+"-again")
	check(t, err)
	reaches(t, external, "10.0.0.1", true)
	check(t, external.Destroy())
}

func TestHostSandbox(t *testing.T) {
	kerneltest.RequireRoot(t)
	host, err := osl.NewSandbox("/run/host", false, false)
	check(t, err)
	check(t, host.AddInterface("kept", "br", host.InterfaceOptions().Bridge(true)))
	_, err = net.InterfaceByName("kept")
	check(t, err, host.Info().Interfaces()[0].Remove(), host.Destroy())
}

func TestSysctls(t *testing.T) {
	c, router := routedPair(t)
	for _, write := range []bool{false, true} {
		value := &kernel.OSValue{Value: "1", CheckFn: func(current, _ string) bool { return write && current == "0" }}
		check(t, router.InvokeFunc(func() { kernel.ApplyOSTweaks(map[string]*kernel.OSValue{"net.ipv4.icmp_echo_ignore_all": value}) }))
		reaches(t, c, "10.0.0.1", !write)
	}
}

func TestGenerateKey(t *testing.T) {
	base := t.TempDir()
	osl.SetBasePath(base)
	check(t, os.MkdirAll(osl.GenerateKey("9-0123456789abc"), 0o700), os.MkdirAll(osl.GenerateKey("10-0123456789abc"), 0o700))
	for id, want := range map[string]string{"0123456789abc": "0123456789ab", "-0123456789abc": "10-012345678", "../x": "x"} {
		if got := osl.GenerateKey(id); got != filepath.Join(base, "netns", want) {
			t.Errorf("%s: got %s, want %s", id, got, want)
		}
	}
}
