package remote_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

func TestPluginNetwork(t *testing.T) {
	l := fixture.NewLAN(t)
	before := l.Picture(t)
	m := fixture.NewMaker(t, l.Scratch)
	c := l.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	m.Want("CreateNetwork")
	one, two := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one")), fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("two"))
	epOne, epTwo := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one")), fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("two"))
	fixture.OK(t, epOne.Join(one))
	fixture.OK(t, epTwo.Join(two))
	m.Want("CreateEndpoint", "CreateEndpoint", "Join", "Join")
	fixture.Ping(t, one, fixture.Address(epTwo))
	fixture.Ping(t, two, fixture.Address(epOne))
	if info := fixture.Must[map[string]interface{}](t)(epOne.DriverInfo()); info["com.example.speed"] != "10G" || info[netlabel.MacAddress] == nil {
		t.Errorf("driver info %v", info)
	}

	// The way out is the default gateway network's, and published ports go by it.
	if got := fixture.Run(t, one.Key(), "ip", "route"); !strings.Contains(got, "default via") || !strings.Contains(got, "dev eth1") {
		t.Errorf("routes:\n%s", got)
	}
	fixture.Ping(t, one, netip.MustParseAddr(kerneltest.NeighborIPv4))
	kerneltest.Serve(t, one.Key(), "one", 80)
	fixture.OK(t, one.Refresh(libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)})))
	fixture.WantAnswer(t, l.Neighbor, "tcp", kerneltest.HostIPv4+":8080", "one "+kerneltest.NeighborIPv4)

	// All stays while the plugin and the controller are away, and goes when it is
	// deleted.
	m.Stop()
	c.Stop()
	c = l.Open(t, m.Option())
	fixture.WantNoDifference(t, c)
	fixture.Ping(t, fixture.Must[libnetwork.Sandbox](t)(c.SandboxByID(one.ID())), fixture.Address(epTwo))
	m.Start()
	for _, sb := range c.Sandboxes() {
		fixture.OK(t, sb.Delete())
	}
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("docker_gwbridge")).Delete())
	m.Want("Leave", "DeleteEndpoint", "Leave", "DeleteEndpoint", "DeleteNetwork")
	if after := l.Picture(t); after != before {
		t.Errorf("on the host before:\n%s\nand after:\n%s", before, after)
	}
	if left := fixture.Messages(c); len(left) > 0 {
		t.Errorf("notes left: %q", left)
	}
}

func TestDefaultGatewayComesAndGoes(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	c := s.Open(t, m.Option())
	plugged := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "plugged", ""))
	bridged := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "bridged", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c"))
	ep := fixture.Must[libnetwork.Endpoint](t)(plugged.CreateEndpoint("c"))
	fixture.OK(t, ep.Join(sb))
	names := func() (out []string) {
		for _, ep := range sb.Endpoints() {
			out = append(out, ep.Network())
		}
		slices.Sort(out)
		return out
	}
	for _, step := range []struct {
		what string
		do   func() error
		want []string
	}{
		{"after the first", func() error { return nil }, []string{"docker_gwbridge", "plugged"}},
		{"with another gateway", func() error { return fixture.Must[libnetwork.Endpoint](t)(bridged.CreateEndpoint("c")).Join(sb) }, []string{"bridged", "plugged"}},
		{"without it", func() error { return fixture.Must[libnetwork.Endpoint](t)(bridged.EndpointByName("c")).Delete(true) }, []string{"docker_gwbridge", "plugged"}},
		{"alone", func() error { return ep.Leave(sb) }, nil},
	} {
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.what, err)
		}
		if diff := cmp.Diff(step.want, names()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step.what, diff)
		}
	}
	m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"DisableGatewayService":true}`
	fixture.OK(t, ep.Join(sb))
	if diff := cmp.Diff([]string{"plugged"}, names()); diff != "" {
		t.Errorf("without the service (-want +got):\n%s", diff)
	}
	fixture.OK(t, sb.Delete())
}

// TestDefaultGatewayLeavesNames: a runtime that names a container's interfaces gets the names that it wants, whatever else
// is in the container.
func TestDefaultGatewayLeavesNames(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	c := s.Open(t, m.Option())
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c"))
	for _, name := range []string{"eth0", "eth1"} {
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", name, ""))
		named := libnetwork.EndpointOptionGeneric(map[string]interface{}{netlabel.Ifname: name})
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("c", named)).Join(sb))
	}
	links := fixture.Must[map[string]*types.InterfaceStatistics](t)(sb.Statistics())
	if links["eth0"] == nil || links["eth1"] == nil || len(links) != 3 {
		t.Errorf("the container has %v", slices.Collect(maps.Keys(links)))
	}
	fixture.OK(t, sb.Delete())
}

// What a plugin may have done when something went wrong is taken back, at once or as soon
// as it can be reached.
func TestPluginFailures(t *testing.T) {
	for name, test := range map[string]struct {
		method  string
		fail    func(*fixture.Maker, string)
		attempt func(libnetwork.NetworkController, libnetwork.Network, libnetwork.Endpoint, libnetwork.Sandbox) error
		kind    cnm.Kind
		calls   []string
		// later has the plugin work again, and lists the calls that it gets then.
		later []string
	}{
		"network refused":       {"CreateNetwork", says(`{"Err":"no room"}`), newNetwork, cnm.Internal, []string{"CreateNetwork"}, nil},
		"network in time":       {"CreateNetwork", (*fixture.Maker).Hangs, newNetwork, cnm.Timeout, []string{"CreateNetwork", "DeleteNetwork"}, nil},
		"endpoint refused":      {"CreateEndpoint", says(`{"Err":"no room"}`), newEndpoint, cnm.Internal, []string{"CreateEndpoint"}, nil},
		"endpoint garbage":      {"CreateEndpoint", says(`{"Interface":{"Address":"10.9.9.9/24"}}`), newEndpoint, cnm.Internal, []string{"CreateEndpoint", "DeleteEndpoint"}, nil},
		"join refused":          {"Join", says(`{"Err":"not now"}`), join, cnm.Internal, []string{"Join"}, nil},
		"join names lo":         {"Join", says(`{"InterfaceName":{"SrcName":"lo","DstPrefix":"eth"}}`), join, cnm.Internal, []string{"Join", "Leave"}, nil},
		"join names none":       {"Join", says(`{"InterfaceName":{"SrcName":"none0","DstPrefix":"eth"}}`), join, cnm.NotFound, []string{"Join", "Leave"}, nil},
		"join names the host's": {"Join", says(`{"InterfaceName":{"SrcName":"wan0","DstPrefix":"eth"}}`), join, cnm.Forbidden, []string{"Join", "Leave"}, nil},
		"join breaks":           {"Join", func(m *fixture.Maker, method string) { m.Break(method) }, join, cnm.Unavailable, []string{"Join", "Leave"}, nil},
		"join dies": {"Join", func(m *fixture.Maker, method string) {
			m.Handle(method, func(http.ResponseWriter, plugintest.Call) { m.Stop() })
		}, join, cnm.Unavailable, []string{"Join"}, []string{"Leave"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixture.NewScratch(t)
			m := fixture.NewMaker(t, s)
			fixture.Run(t, s.Host, "ip", "link", "add", "wan0", "type", "veth", "peer", "wan1")
			fixture.Run(t, s.Host, "ip", "address", "add", "203.0.113.1/24", "dev", "wan0")
			timeout := kerneltest.Limit
			if test.kind == cnm.Timeout {
				timeout = 2 * time.Second
			}
			c := s.Open(t, m.OptionWithin(timeout))
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
			ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
			sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one"))
			before, notes := s.Picture(t, sb.Key()), fixture.Messages(c)
			m.Called()
			test.fail(m, "NetworkDriver."+test.method)
			err := test.attempt(c, n, ep, sb)
			if !errors.Is(err, test.kind) || (!strings.Contains(err.Error(), "maker") && !strings.Contains(err.Error(), "link")) {
				t.Errorf("error %v; want kind %q and the plugin's name", err, test.kind)
			}
			m.Want(test.calls...)
			if test.later != nil {
				m.Start()
				var calls []string
				fixture.Eventually(t, "calls later", func() bool { calls = append(calls, m.Called()...); return len(calls) >= len(test.later) })
				if want := "NetworkDriver." + test.later[0]; calls[0] != want {
					t.Errorf("calls later: %q, want %q", calls, want)
				}
			}
			if after := s.Picture(t, sb.Key()); after != before {
				t.Errorf("before:\n%s\nafter:\n%s", before, after)
			}
			// A message goes when its answer has come.
			fixture.Eventually(t, "no message is left", func() bool { return cmp.Diff(notes, fixture.Messages(c)) == "" })
			fixture.OK(t, sb.Delete())
		})
	}
}

func says(answer string) func(*fixture.Maker, string) {
	return func(m *fixture.Maker, method string) { m.Answer(method, answer) }
}

func newNetwork(c libnetwork.NetworkController, _ libnetwork.Network, _ libnetwork.Endpoint, _ libnetwork.Sandbox) error {
	_, err := c.NewNetwork("maker", "other", "")
	return err
}

func newEndpoint(_ libnetwork.NetworkController, n libnetwork.Network, _ libnetwork.Endpoint, _ libnetwork.Sandbox) error {
	_, err := n.CreateEndpoint("other")
	return err
}

func join(_ libnetwork.NetworkController, _ libnetwork.Network, ep libnetwork.Endpoint, sb libnetwork.Sandbox) error {
	return ep.Join(sb)
}

// A process that is killed after a call to the plugin, and before the record is written,
// leaves a message; the next process takes back what the message is about.
func TestPluginForgetsWhatWasNeverRecorded(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	fixture.OK(t, fixture.LoseRecords(c, ep, n)) // what a kill before the commit comes to
	c.Stop()
	m.Called()
	c = s.Open(t, m.Option())
	fixture.Eventually(t, "the messages are sent", func() bool { return len(fixture.Messages(c)) == 0 })
	m.Want("DeleteEndpoint", "DeleteNetwork")
	s.WantEmpty(t)
}

// External connectivity belongs to the endpoint that gives the default route, and is
// programmed after it has joined, and revoked before it leaves.
func TestExternalConnectivity(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	m.JoinAnswer = `{"InterfaceName":{"SrcName":%q,"DstPrefix":"eth"},"Gateway":"10.77.0.1"}`
	m.Does("ProgramExternalConnectivity", func(string, string) string { return `{}` })
	m.Does("RevokeExternalConnectivity", func(string, string) string { return `{}` })
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", "", fixture.Subnet("10.77.0.0/24", "10.77.0.1")))
	bridged := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "a bridge", "")) // its name is before "web"
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, 8080)})))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	m.Called()
	fixture.OK(t, ep.Join(sb))
	calls := m.Calls()
	if len(calls) != 2 || !strings.Contains(calls[1].Body, `"com.docker.network.portmap":[{"Proto":6,"IP":"","Port":80,"HostIP":"","HostPort":8080,"HostPortEnd":8080}]`) {
		t.Errorf("calls %v", calls)
	}
	other := fixture.Must[libnetwork.Endpoint](t)(bridged.CreateEndpoint("one"))
	fixture.OK(t, other.Join(sb))
	m.Want("RevokeExternalConnectivity")
	fixture.OK(t, other.Leave(sb))
	m.Want("ProgramExternalConnectivity")
	fixture.OK(t, sb.Delete())
	m.Want("RevokeExternalConnectivity", "Leave", "DeleteEndpoint")
}

// Addresses of a plugin's address manager: asked for, replayed only if it wants that, and
// released when it can be reached.
func TestPluginAddresses(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	needs := `{"RequiresMACAddress":true,"RequiresRequestReplay":true}`
	m.Answer("IpamDriver.GetCapabilities", needs)
	m.GivesAddresses()
	c := s.Open(t, m.Option())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", libnetwork.NetworkOptionIpam("maker", "", nil, nil, nil)))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	if got := fixture.Address(ep).String(); got != "10.99.0.7" {
		t.Errorf("address %s", got)
	}
	asked := slices.DeleteFunc(m.Calls(), func(call plugintest.Call) bool { return call.Method != "IpamDriver.RequestAddress" })
	if last := asked[len(asked)-1].Body; !strings.Contains(last, ep.Info().Iface().MacAddress().String()) {
		t.Errorf("asked without the MAC address: %s", last)
	}
	c.Stop()
	m.Stop()
	c = s.Open(t, m.Option()) // the plugin is down, and is called when it is up
	m.Start()
	replayed := func() (out []string) {
		return slices.DeleteFunc(m.Methods(), func(method string) bool { return !strings.HasPrefix(method, "IpamDriver.Request") })
	}
	var got []string
	fixture.Eventually(t, "replayed", func() bool { got = append(got, replayed()...); return len(got) == 3 })
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	m.Stop()
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName("one")).Delete(false))
	fixture.OK(t, n.Delete())
	m.Methods()
	m.Start()
	fixture.Eventually(t, "released", func() bool { return len(fixture.Messages(c)) == 0 })
	want := []string{"IpamDriver.ReleaseAddress", "IpamDriver.ReleaseAddress", "IpamDriver.ReleasePool"}
	if diff := cmp.Diff(want, slices.Sorted(slices.Values(m.Called()))); diff != "" {
		t.Errorf("released (-want +got):\n%s", diff)
	}
	s.WantEmpty(t)
	if _, err := c.(libnetwork.ControllerContext).NewNetworkContext(context.Background(), "bridge", "x", "", libnetwork.NetworkOptionIpam("absent", "", nil, nil, nil)); !errors.Is(err, cnm.NotFound) {
		t.Errorf("an address manager that is not there: %v", err)
	}
}

// nodeLists is a watcher of the 2017 API.
type nodeLists chan config.Entries

func (n nodeLists) Watch(<-chan struct{}) (<-chan config.Entries, <-chan error) { return n, nil }

// Plugins are informed of the nodes of the cluster: those that exist, and changes.
func TestPluginIsInformedOfNodes(t *testing.T) {
	s := fixture.NewScratch(t)
	m := fixture.NewMaker(t, s)
	for _, method := range []string{"DiscoverNew", "DiscoverDelete"} {
		m.Does(method, func(string, string) string { return `{}` })
	}
	lists := make(nodeLists, 4)
	c := s.Open(t, m.Option(), config.OptionDiscoveryWatcher(lists), config.OptionDiscoveryAddress("192.0.2.1:7946"))
	var heard []string
	hears := func(want ...string) {
		t.Helper()
		fixture.Eventually(t, fmt.Sprint("the plugin hears ", want), func() bool {
			for _, call := range m.Calls() {
				var request struct {
					DiscoveryType int
					DiscoveryData struct {
						Address string
						Self    bool
					}
				}
				if strings.Contains(call.Method, "Discover") {
					if err := json.Unmarshal([]byte(call.Body), &request); err != nil || request.DiscoveryType != 1 {
						t.Errorf("%s: %v", call.Body, err)
					}
					heard = append(heard, fmt.Sprint(call.Method[len("NetworkDriver.Discover"):], " ", request.DiscoveryData.Address, " ", request.DiscoveryData.Self))
				}
			}
			return len(heard) >= len(want)
		})
		slices.Sort(heard)
		if diff := cmp.Diff(want, heard); diff != "" {
			t.Errorf("heard (-want +got):\n%s", diff)
		}
		heard = nil
	}
	lists <- config.Entries{{Host: "192.0.2.1", Port: "7946"}, {Host: "192.0.2.2", Port: "7946"}}
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("maker", "web", ""))
	hears("New 192.0.2.1 true", "New 192.0.2.2 false")
	lists <- config.Entries{{Host: "192.0.2.1", Port: "7946"}, {Host: "192.0.2.3", Port: "7946"}}
	hears("Delete 192.0.2.2 false", "New 192.0.2.3 false")
	fixture.OK(t, n.Delete())
	for url, want := range map[string]cnm.Kind{"nodes://192.0.2.[1-2]": "", "etcd://127.0.0.1:1/nodes": "", "gopher://x": cnm.Invalid, "nodes://": cnm.Invalid} {
		other, err := libnetwork.New(config.OptionHostNamespace(s.Host), config.OptionDataDir(t.TempDir()), config.OptionExecRoot(fixture.RunFolder(t)),
			func(cfg *config.Config) { cfg.Cluster.Discovery = url })
		if err == nil {
			other.Stop()
		}
		if (want == "" && err != nil) || (want != "" && !errors.Is(err, want)) {
			t.Errorf("discovery by %q: %v", url, err)
		}
	}
}
