package dhcp_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// TestMacvlan: the LAN's server says the subnet and the gateway, and lends containers their addresses. A container has the
// same one when it comes again, and the server hears that it has gone.
func TestMacvlan(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	s := dnsmasq(t, l.far, "eth0", leaseFile(t), "--no-ping")
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	if got := n.Subnets4[0]; got.Pool.Prefix.String() != subnet || got.Gateway.Addr().String() != farAddress {
		t.Errorf("subnet %s with gateway %s", got.Pool.Prefix, got.Gateway)
	}
	begin := time.Now()
	web := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
	t.Logf("a container with a lease after %s", time.Since(begin))
	db := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "db", engine.WithNetwork(n)))
	address := web.Addresses()[0]
	if address == db.Addresses()[0] {
		t.Errorf("both containers have %s", address)
	}
	for _, c := range []*engine.Container{web, db} {
		fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(farAddress)))
		fixture.OK(t, kerneltest.Ping(l.far, c.Addresses()[0]))
	}
	s.await(t, "client provides name: web")
	fixture.OK(t, web.Delete(ctx))
	fixture.OK(t, db.Delete(ctx))
	e.Close()
	s.await(t, "DHCPRELEASE(eth0) "+address.String())
	again := fixture.Must[*engine.Container](t)(l.open(t).AddContainer(ctx, "web", engine.WithNetwork(n)))
	if got := again.Addresses()[0]; got != address {
		t.Errorf("the container had %s, and now has %s", address, got)
	}
	fixture.OK(t, kerneltest.Ping(l.far, address))
}

// TestRestart: a container that is deleted and made again has its address without a new search. The server, as Debian ships
// it, takes some three seconds for one.
func TestRestart(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	s := dnsmasq(t, l.far, "eth0", leaseFile(t))
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp"), engine.WithSubnet(subnet)))
	add := func() (netip.Addr, time.Duration) {
		begin := time.Now()
		c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n), engine.Replace()))
		return c.Addresses()[0], time.Since(begin)
	}
	first, slow := add()
	searches := strings.Count(s.String(), "DHCPDISCOVER")
	fastest := slow // a busy machine can delay any one start
	for range 3 {
		again, took := add()
		if again != first {
			t.Errorf("the address was %s, and is now %s", first, again)
		}
		fastest = min(fastest, took)
	}
	if fastest > slow/4 {
		t.Errorf("the first start took %s, and the fastest restart %s", slow, fastest)
	}
	if now := strings.Count(s.String(), "DHCPDISCOVER"); now != searches || strings.Contains(s.String(), "DHCPRELEASE") {
		t.Errorf("the server was asked anew:\n%s", s)
	}
}

// TestBridge: the server is behind a port of the operator's bridge, or on the host, as that of libvirt at virbr0 is. The
// bridge stays as it was.
func TestBridge(t *testing.T) {
	for _, onHost := range []bool{false, true} {
		t.Run(map[bool]string{false: "of a LAN", true: "with a server on the host"}[onHost], func(t *testing.T) {
			l, ctx := newLAN(t), t.Context()
			at, link := l.far, "eth0"
			bridge := netstate.Part{Owner: "lan/bridge", Links: []netstate.Link{{Name: "virbr0", Kind: netstate.Bridge}}}
			if onHost {
				at, link = l.host, "virbr0"
				bridge.Addrs = []netstate.Addr{{Link: "virbr0", Prefix: netip.MustParsePrefix(farAddress + "/24")}}
			}
			l.apply(t, bridge)
			if !onHost {
				l.tell(t, "ip", "link", "set", "eth0", "master", "virbr0")
			}
			addresses := func() string { // duplicate address detection may end meanwhile
				return strings.ReplaceAll(l.tell(t, "ip", "-o", "addr", "show", "dev", "virbr0"), "tentative ", "")
			}
			before := addresses()
			dnsmasq(t, at, link, leaseFile(t), "--no-ping")
			e := l.open(t)
			n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithOption("com.docker.network.bridge.name", "virbr0"), engine.WithIPAM("dhcp")))
			c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
			fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(farAddress)))
			fixture.OK(t, kerneltest.Ping(at, c.Addresses()[0]))
			fixture.OK(t, c.Delete(ctx))
			fixture.OK(t, e.DeleteNetwork(ctx, n))
			if after := addresses(); after != before {
				t.Errorf("the bridge was\n%s\nand is\n%s", before, after)
			}
		})
	}
}

// TestMacvlanServerOnHost: the host serves the LAN at a link of its own that hangs on the containers' parent, and the
// containers reach it there.
func TestMacvlanServerOnHost(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	l.tell(t, "ip", "link", "add", "own0", "link", "eth0", "type", "macvlan", "mode", "bridge")
	l.tell(t, "ip", "addr", "add", "198.51.100.2/24", "dev", "own0")
	l.tell(t, "ip", "link", "set", "own0", "up")
	dnsmasq(t, l.host, "own0", leaseFile(t), "--no-ping")
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
	fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr("198.51.100.2")))
	fixture.OK(t, kerneltest.Ping(l.far, c.Addresses()[0]))
}

// TestIPvlan: containers have the MAC address of their parent, and the server tells them by their names.
func TestIPvlan(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan)
	l, ctx := newLAN(t), t.Context()
	dnsmasq(t, l.far, "eth0", leaseFile(t), "--no-ping")
	e := l.open(t)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("ipvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	seen := make(map[netip.Addr]bool)
	for _, name := range []string{"web", "db", "mail"} {
		c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, name, engine.WithNetwork(n)))
		if seen[c.Addresses()[0]] {
			t.Errorf("%s has the address of another container, %s", name, c.Addresses()[0])
		}
		seen[c.Addresses()[0]] = true
		fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(farAddress)))
		fixture.OK(t, kerneltest.Ping(l.far, c.Addresses()[0]))
	}
}

// TestChosenAddresses: the operator reserves an address for a container at the server by the client's id, or names it here.
func TestChosenAddresses(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	l, ctx := newLAN(t), t.Context()
	e := l.open(t)
	dnsmasq(t, l.far, "eth0", leaseFile(t), "--no-ping", "--dhcp-host=id:lan/web/"+engine.ShortID(e.ID())+",198.51.100.77")
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0"), engine.WithIPAM("dhcp")))
	for _, test := range []struct{ name, asked, want string }{{"web", "", "198.51.100.77"}, {"db", "198.51.100.88", "198.51.100.88"}} {
		var chosen []engine.EndpointOption
		if test.asked != "" {
			chosen = append(chosen, engine.WithAddress(test.asked))
		}
		c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, test.name, engine.WithNetwork(n, chosen...)))
		if got := c.Addresses()[0].String(); got != test.want {
			t.Errorf("%s has %s, want %s", test.name, got, test.want)
		}
	}
	if _, err := e.AddContainer(ctx, "other", engine.WithNetwork(n, engine.WithAddress("198.51.100.88"))); !errors.Is(err, engine.Exists) {
		t.Errorf("an address that another container has: %v", err)
	}
}

// TestVLAN: a VLAN that is made with the network cannot be asked for the subnet before, and for addresses after.
func TestVLAN(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan, kerneltest.FeatureVLAN)
	l, ctx := newLAN(t), t.Context()
	inside(t, l.far, "ip", "addr", "flush", "dev", "eth0")
	inside(t, l.far, "ip", "link", "add", "link", "eth0", "name", "eth0.10", "type", "vlan", "id", "10")
	inside(t, l.far, "ip", "addr", "add", farAddress+"/24", "dev", "eth0.10")
	inside(t, l.far, "ip", "link", "set", "eth0.10", "up")
	dnsmasq(t, l.far, "eth0.10", leaseFile(t), "--no-ping")
	e := l.open(t)
	options := []engine.NetworkOption{engine.WithDriver("macvlan"), engine.WithOption("parent", "eth0.10"), engine.WithIPAM("dhcp")}
	if _, err := e.EnsureNetwork(ctx, "lan", options...); !errors.Is(err, engine.NotFound) || !strings.Contains(err.Error(), "or name it, with its gateway") {
		t.Errorf("a VLAN that is not there yet: %v", err)
	}
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "lan", append(options, engine.WithPool(engine.PoolConfig{
		Pool: netip.MustParsePrefix(subnet), Gateway: netip.MustParseAddr(farAddress),
	}))...))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "web", engine.WithNetwork(n)))
	fixture.OK(t, kerneltest.Ping(c.Namespace(), netip.MustParseAddr(farAddress)))
}
