package bridge_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/options"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

func TestPacketsBetweenContainers(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	blue := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "blue", "", libnetwork.NetworkOptionEnableIPv6(true)))
	red := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "red", "", libnetwork.NetworkOptionInternalNetwork()))
	a := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("a", libnetwork.OptionHostname("alpha")))
	b := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("b"))
	var eps []libnetwork.Endpoint
	for i, join := range []struct {
		n  libnetwork.Network
		sb libnetwork.Sandbox
	}{{blue, a}, {blue, b}, {red, a}} {
		ep := fixture.Must[libnetwork.Endpoint](t)(join.n.CreateEndpoint(fmt.Sprint("ep", i)))
		fixture.OK(t, ep.Join(join.sb))
		eps = append(eps, ep)
	}
	v6, _ := netip.AddrFromSlice(eps[1].Info().Iface().AddressIPv6().IP)
	gateway, _ := netip.AddrFromSlice(eps[0].Info().Gateway())
	for _, target := range []netip.Addr{fixture.Address(eps[1]), v6, gateway.Unmap()} {
		fixture.Ping(t, a, target)
	}
	if eps[2].Info().Gateway() != nil {
		t.Error("an internal network gave a gateway")
	}
	hosts := fixture.Must[[]byte](t)(os.ReadFile(filepath.Join(s.Run, "sandboxes", c.ID()[:12], a.ID(), "hosts")))
	for _, want := range []string{"127.0.0.1\tlocalhost", fixture.Address(eps[0]).String() + "\talpha", fixture.Address(eps[2]).String() + "\talpha"} {
		if !strings.Contains(string(hosts), want) {
			t.Errorf("hosts file lacks %q:\n%s", want, hosts)
		}
	}
	fixture.OK(t, eps[1].Leave(b))
	fixture.Unreachable(t, a, fixture.Address(eps[1])) // it left
	statistics := fixture.Must[map[string]*types.InterfaceStatistics](t)(a.Statistics())
	if statistics["eth0"] == nil || statistics["eth0"].TxPackets == 0 || statistics["eth1"] == nil {
		t.Errorf("statistics %v", statistics)
	}
	fixture.OK(t, a.Delete())
	fixture.OK(t, b.Delete())
	fixture.OK(t, eps[1].Delete(false))
	fixture.OK(t, blue.Delete())
	fixture.OK(t, red.Delete())
	s.WantEmpty(t)
}

func TestDefaultRouteByPriority(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("a"))
	var eps []libnetwork.Endpoint
	for _, name := range []string{"n1", "n2", "n3"} {
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", name, ""))
		eps = append(eps, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("ep")))
	}
	wantDefault := func(ep libnetwork.Endpoint) {
		t.Helper()
		route := fmt.Sprintf("route 0.0.0.0/0 via %s dev", ep.Info().Gateway())
		if got := s.Picture(t, sb.Key()); strings.Count(got, "route 0.0.0.0/0") != 1 || !strings.Contains(got, route) {
			t.Errorf("want %q in\n%s", route, got)
		}
		if first := sb.Endpoints()[0]; first.ID() != ep.ID() {
			t.Errorf("first endpoint is on %q, want %q", first.Network(), ep.Network())
		}
	}
	fixture.OK(t, eps[1].Join(sb))
	wantDefault(eps[1])
	fixture.OK(t, eps[0].Join(sb)) // equal priority: by the name of the network
	wantDefault(eps[0])
	fixture.OK(t, eps[2].Join(sb, libnetwork.JoinOptionPriority(5)))
	wantDefault(eps[2])
	fixture.OK(t, eps[2].Leave(sb))
	wantDefault(eps[0])
	fixture.OK(t, eps[0].Leave(sb))
	wantDefault(eps[1])
	fixture.OK(t, sb.Delete())
	for _, n := range c.Networks() {
		for _, ep := range n.Endpoints() {
			fixture.OK(t, ep.Delete(false))
		}
		fixture.OK(t, n.Delete())
	}
	s.WantEmpty(t)
}

func TestRestartRepairsAndForgets(t *testing.T) {
	s := fixture.NewScratch(t)
	first := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(first.NewNetwork("bridge", "web", ""))
	alive := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, first, "alive"))
	broken := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, first, "broken"))
	dead := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, first, "dead"))
	want := s.Picture(t, alive.Key(), broken.Key())
	want = strings.ReplaceAll(want, " down", "")
	first.Stop()

	// Behind its back a container dies, a link goes, and an address.
	host := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: s.Host, Instance: "other"}))
	fixture.OK(t, host.Namespaces().Delete(t.Context(), dead.Key()))
	fixture.OK(t, host.Close())
	fixture.OK(t, kerneltest.DeleteLink(broken.Key(), "eth0"))

	second := s.Open(t)
	if second.ID() != first.ID() {
		t.Errorf("id %s became %s", first.ID(), second.ID())
	}
	if got := len(second.Sandboxes()); got != 2 {
		t.Fatalf("%d sandboxes, want 2", got)
	}
	again := fixture.Must[libnetwork.Network](t)(second.NetworkByName("web"))
	if got := len(again.Endpoints()); got != 2 {
		t.Errorf("%d endpoints, want 2", got)
	}
	a, b := again.Endpoints()[0].Info().Sandbox(), again.Endpoints()[1].Info().Sandbox()
	fixture.Ping(t, a, fixture.Address(again.Endpoints()[1]))
	fixture.Ping(t, b, fixture.Address(again.Endpoints()[0]))
	picture := s.Picture(t, alive.Key(), broken.Key())
	if lines := strings.Count(picture, "\n"); lines != strings.Count(want, "\n")-1 { // the dead one's host end
		t.Errorf("after the restart\n%s\nbefore\n%s", picture, want)
	}
	// An address in use is not given out again, and the dead one's is free.
	ep := fixture.Must[libnetwork.Endpoint](t)(again.CreateEndpoint("new"))
	for _, other := range again.Endpoints() {
		if other.ID() != ep.ID() && fixture.Address(other) == fixture.Address(ep) {
			t.Errorf("address %s is given out twice", fixture.Address(ep))
		}
	}
	fixture.Empty(t, second)
	s.WantEmpty(t)
}

func TestRepairOnDemand(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	a := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "a"))
	fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "b"))
	fixture.OK(t, kerneltest.DeleteLink(s.Host, "br-"+n.ID()[:12]))
	fixture.OK(t, kerneltest.DeleteLink(a.Key(), "eth0"))
	fixture.OK(t, fixture.Repair(t.Context(), c))
	fixture.Ping(t, a, fixture.Address(n.Endpoints()[1]))
	before := s.Picture(t, a.Key())
	fixture.OK(t, fixture.Repair(t.Context(), c))
	if after := s.Picture(t, a.Key()); after != before {
		t.Errorf("a second repair changed\n%s\nto\n%s", before, after)
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

func TestExternalNamespace(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	other := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "other"))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("mine", libnetwork.OptionUseExternalKey()))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("mine"))
	fixture.OK(t, ep.Join(sb))
	namespace := kerneltest.NewNamespace(t)
	if err := sb.SetKey("/nowhere"); !errors.Is(err, cnm.NotFound) {
		t.Errorf("error %v, want not found", err)
	}
	fixture.OK(t, sb.SetKey(namespace))
	if err := kerneltest.Ping(namespace, fixture.Address(n.Endpoints()[1])); err != nil {
		t.Error(err)
	}
	fixture.Ping(t, other, fixture.Address(ep))
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

func TestEightGoroutines(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	nets := []libnetwork.Network{
		fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n0", "")),
		fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n1", "")),
	}
	churn := func(each int) {
		const workers = 8
		var group sync.WaitGroup
		for w := range workers {
			group.Go(func() {
				for i := range each {
					sb, err := fixture.Attach(nets[(w+i)%2], c, fmt.Sprintf("c%d-%d", w, i))
					if err == nil {
						err = sb.Delete()
					}
					if err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		group.Wait()
	}

	// The controller keeps its ready namespaces open, and one socket for each of up to 32 deletions that ran at once.
	// A leak of one descriptor for each container would exceed that allowance even in the short form.
	const kept = 32 + 28
	before := kerneltest.Descriptors.Count(t)
	churn(kerneltest.Count(25, 135))

	fixture.OK(t, nets[0].Delete())
	fixture.OK(t, nets[1].Delete())
	s.WantEmpty(t)
	kerneltest.Descriptors.WantAtMost(t, before+kept)
}

func TestRefusals(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", fixture.Subnet("10.7.0.0/24", "10.7.0.1")))
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("host", "host", ""))
	small := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "small", "", fixture.Subnet("10.8.0.0/30", "")))
	fixture.Must[libnetwork.Endpoint](t)(small.CreateEndpoint("only"))
	sb := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "a"))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName("a"))
	network := func(driver, name string, options ...libnetwork.NetworkOption) func() error {
		return func() error { _, err := c.NewNetwork(driver, name, "", options...); return err }
	}
	endpoint := func(n libnetwork.Network, name string, options ...libnetwork.EndpointOption) func() error {
		return func() error { _, err := n.CreateEndpoint(name, options...); return err }
	}
	mtu := func(value string) libnetwork.NetworkOption {
		return libnetwork.NetworkOptionDriverOpts(map[string]string{netlabel.DriverMTU: value})
	}
	before := s.Picture(t, sb.Key())
	for _, test := range []struct {
		name string
		do   func() error
		kind cnm.Kind
		says string
	}{
		{"blank name", network("bridge", " "), cnm.Invalid, "blank"},
		{"unknown driver", network("brigde", "x"), cnm.NotFound, "brigde"},
		{"name in use", network("bridge", "web"), cnm.Exists, "in use"},
		{"second host network", network("host", "host2"), cnm.Forbidden, "one network"},
		{"overlapping subnet", network("bridge", "x", fixture.Subnet("10.7.0.128/25", "")), cnm.Exists, `network "web"`},
		{"subnet with host bits", network("bridge", "x", fixture.Subnet("10.9.0.1/24", "")), cnm.Invalid, `"10.9.0.0/24"`},
		{"gateway outside", network("bridge", "x", fixture.Subnet("10.9.0.0/24", "10.10.0.1")), cnm.Invalid, "10.10.0.1"},
		{"MTU 0", network("bridge", "x", mtu("0")), cnm.Invalid, "68 to 65535"},
		{"misspelt option", network("bridge", "x", libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.bridge.nmae": "y"})), cnm.Invalid, "com.docker.network.bridge.name"},
		{"trusted interface", network("bridge", "x", libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.bridge.trusted_host_interfaces": "a b"})), cnm.Invalid, "separated by"},
		{"IPv6 subnet without IPv6", network("bridge", "x", libnetwork.NetworkOptionIpam("", "", nil, []*libnetwork.IpamConf{{PreferredPool: "fd00:1::/64"}}, nil)), cnm.Invalid, "not enabled"},
		{"network with endpoints", func() error { return n.Delete() }, cnm.Forbidden, `"a"`},
		{"endpoint name in use", endpoint(n, "a"), cnm.Exists, "with that name already exists"},
		{"address outside", endpoint(n, "x", libnetwork.CreateOptionIpam([]byte{10, 9, 0, 1}, nil, nil, nil)), cnm.Invalid, "10.9.0.1"},
		{"address in use", endpoint(n, "x", libnetwork.CreateOptionIpam([]byte{10, 7, 0, 1}, nil, nil, nil)), cnm.Exists, "10.7.0.1"},
		{"exhausted pool", endpoint(small, "x"), cnm.Exhausted, `network "small"`},
		{"published port 0", endpoint(n, "x", libnetwork.CreateOptionPortMapping([]types.PortBinding{{Proto: types.TCP}})), cnm.Invalid, "port is 0"},
		{"published at an address of another family", endpoint(n, "x", libnetwork.CreateOptionPortMapping([]types.PortBinding{{Proto: types.SCTP, Port: 80, HostIP: net.IPv6loopback}})), cnm.Invalid, "no IPv6 address"},
		{"endpoint in a sandbox", func() error { return ep.Delete(false) }, cnm.Forbidden, `"a"`},
		{"second join", func() error { return ep.Join(sb) }, cnm.Forbidden, "already"},
		{"join nothing", func() error { return ep.Join(nil) }, cnm.Invalid, "sandbox"},
		{"second sandbox", func() error { _, err := c.NewSandbox("a"); return err }, cnm.Exists, "already"},
		{"bad name server of a network", func() error {
			_, err := c.NewNetwork("bridge", "x", "", libnetwork.NetworkOptionDNS("dns"))
			return err
		}, cnm.Invalid, `"dns"`},
		{"bad name server", func() error { _, err := c.NewSandbox("x", libnetwork.OptionDNS("dns")); return err }, cnm.Invalid, `"dns"`},
		{"bad host name", func() error { _, err := c.NewSandbox("x", libnetwork.OptionHostname("a b")); return err }, cnm.Invalid, `"a b"`},
		{"bad extra host", func() error { _, err := c.NewSandbox("x", libnetwork.OptionExtraHost("h", "1.2.3")); return err }, cnm.Invalid, `"1.2.3"`},
		{"bad search domain", func() error { _, err := c.NewSandbox("x", libnetwork.OptionDNSSearch("a\nb")); return err }, cnm.Invalid, "line breaks"},
		{"userland proxy", func() error {
			_, err := libnetwork.New(config.OptionDataDir(t.TempDir()), config.OptionHostNamespace(s.Host),
				config.OptionDriverConfig("bridge", map[string]interface{}{netlabel.GenericData: options.Generic{"EnableUserlandProxy": "perhaps"}}))
			return err
		}, cnm.Invalid, "true or false"},
		{"global store", func() error {
			_, err := libnetwork.New(config.OptionDataDir(t.TempDir()), config.OptionHostNamespace(s.Host),
				config.OptionKVProvider("papyrus"), config.OptionKVProviderURL("127.0.0.1:1"))
			return err
		}, cnm.Unsupported, "papyrus"},
		{"global network without a store", func() error {
			_, err := c.NewNetwork("macvlan", "everywhere", "", libnetwork.NetworkOptionScope("global"))
			return err
		}, cnm.Unsupported, "a cluster or a shared store"},
		{"global network of a host's driver", func() error {
			_, err := c.NewNetwork("bridge", "everywhere", "", libnetwork.NetworkOptionScope("global"))
			return err
		}, cnm.Invalid, "local to one host"},
		{"scope that is none", func() error {
			_, err := c.NewNetwork("macvlan", "everywhere", "", libnetwork.NetworkOptionScope("galactic"))
			return err
		}, cnm.Invalid, "galactic"},
		{"discovery", func() error {
			_, err := libnetwork.New(config.OptionDataDir(t.TempDir()), config.OptionHostNamespace(s.Host),
				func(c *config.Config) { c.Cluster.Discovery = "papyrus://127.0.0.1:1/x" })
			return err
		}, cnm.Invalid, "papyrus"},
		{"key of another process", func() error { return libnetwork.SetExternalKey("c", "a", "/proc/1/ns/net", "") }, cnm.Unavailable, "no controller listens"},
		{"data dir in use", func() error {
			_, err := libnetwork.New(config.OptionDataDir(s.Data), config.OptionHostNamespace(s.Host))
			return err
		}, cnm.Unavailable, "another process"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := test.do()
			if !errors.Is(err, test.kind) || !strings.Contains(fmt.Sprint(err), test.says) {
				t.Errorf("error %v, want kind %q and the words %q", err, test.kind, test.says)
			}
			if after := s.Picture(t, sb.Key()); after != before {
				t.Errorf("the refusal changed\n%s\nto\n%s", before, after)
			}
		})
	}
	fixture.Empty(t, c)
}
