package portable

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/types"
)

func TestUnsupportedSettings(t *testing.T) {
	m := newMachine(t)
	for subject, set := range map[string]func(*engine.Config){
		"a network namespace for the host": func(c *engine.Config) { c.HostNamespace = "/run/netns/host" },
		"a cluster store":                  func(c *engine.Config) { c.Shared = memory.New() },
		"the embedded DNS server":          func(c *engine.Config) { c.DNS = netip.MustParseAddr("127.0.0.53") },
		`firewall backend "nftables"`:      func(c *engine.Config) { c.Firewall = "nftables" },
		"firewall marks":                   func(c *engine.Config) { c.AcceptMark, c.AcceptMask = 1, 1 },
		`options of driver "bridge"`:       func(c *engine.Config) { c.Bridge = map[string]string{"EnableIPTables": "true"} },
	} {
		c := m.config()
		set(&c)
		wantUnsupported(t, errorOf(engine.Open(t.Context(), c)), subject)
	}
	provider := func(c *config.Config) { c.Daemon.ClusterProvider = struct{ cluster.Provider }{} }
	wantUnsupported(t, errorOf(libnetwork.New(m.options(provider)...)), "clusters")
	if entries := must[[]os.DirEntry](t)(os.ReadDir(m.dir)); len(entries) > 0 {
		t.Errorf("created: %v", entries)
	}
}

func TestUnsupportedInEngine(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	e := m.engine()
	n := must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithDriver("wire")))
	www := must[*engine.Container](t)(e.AddContainer(ctx, "www"))
	m.wantCalls("CreateNetwork")

	for _, driver := range []string{"bridge", "host", "ipvlan", "macvlan", "overlay"} {
		wantUnsupported(t, errorOf(e.EnsureNetwork(ctx, "other", engine.WithDriver(driver))), fmt.Sprintf("driver %q", driver))
	}
	wantUnsupported(t, errorOf(e.EnsureNetwork(ctx, "other")), `driver "bridge"`)
	wantUnsupported(t, errorOf(e.EnsureNetwork(ctx, "other", engine.WithDriver("wire"), engine.WithIPAM("dhcp"))), `IPAM driver "dhcp"`)
	for _, key := range []string{"com.docker.network.advertise_addr_nmsgs", "com.docker.network.container_iface_prefix", "ContainerIfacePrefix"} {
		wantUnsupported(t, errorOf(e.EnsureNetwork(ctx, "other", engine.WithDriver("wire"), engine.WithOption(key, "1"))), fmt.Sprintf("option %q", key))
	}
	wantUnsupported(t, e.CreatePolicy(ctx, n, must[engine.Policy](t)(engine.NewPolicy("in", "", nil))), "policies")
	wantUnsupported(t, e.CreatePolicy(ctx, n, must[engine.Policy](t)(engine.NewEgressPolicy("out", "", "example.org"))), "policies")
	wantUnsupported(t, errorOf(e.AddContainer(ctx, "db", engine.WithNetwork(n), engine.Publish("8080:80"))), "published ports")
	wantUnsupported(t, errorOf(e.AddContainer(ctx, "db", engine.WithNamespace("/run/netns/db"))), "network namespaces")
	wantUnsupported(t, www.SetNamespace(ctx, "/run/netns/db"), "network namespaces")
	wantUnsupported(t, www.SetEgress(ctx), "allow-lists")
	wantUnsupported(t, www.Command(ctx, "true").Run(), "network namespaces")
	wantUnsupported(t, www.Connect(ctx, n, engine.WithService("front")), "services")
	wantUnsupported(t, www.Connect(ctx, n, engine.WithAlias("front")), "aliases in the embedded DNS server")
	wantUnsupported(t, e.Cluster().SetManaged(ctx, engine.Managed{}), "clusters")
	wantUnsupported(t, e.Cluster().SetKeys(nil), "clusters")

	m.wantCalls()
	if v := e.View(); len(v.Networks()) != 1 || len(v.Networks()[0].Policies) > 0 || len(v.Endpoints()) > 0 || len(v.Sandboxes()) != 1 {
		t.Errorf("the records have changed: %v, %v, %v", v.Networks(), v.Endpoints(), v.Sandboxes())
	}
}

func TestUnsupportedInController(t *testing.T) {
	m := newMachine(t)
	c := m.controller()
	n := must[libnetwork.Network](t)(c.NewNetwork("wire", "web", ""))
	sb := must[libnetwork.Sandbox](t)(c.NewSandbox("www"))
	m.wantCalls("CreateNetwork")

	_, err := c.NewNetwork("bridge", "other", "")
	if !errors.As(err, new(types.NotImplementedError)) {
		t.Errorf("a bridge network: %v", err)
	}
	ports := []types.PortBinding{{Proto: types.UDP, Port: 53, HostPort: 5353}}
	wantUnsupported(t, errorOf(n.CreateEndpoint("www", libnetwork.CreateOptionPortMapping(ports))), "published ports")
	wantUnsupported(t, sb.Refresh(libnetwork.OptionPortMapping(ports)), "published ports")
	wantUnsupported(t, errorOf(n.CreateEndpoint("www", libnetwork.CreateOptionAlias("db", "store"))), "aliases in the embedded DNS server")
	for name, value := range map[string]string{"ifname": "lan0", "sysctls": "net.ipv4.conf.IFNAME.log_martians=1", "bandwidth.egress": "1M"} {
		key := "com.docker.network.endpoint." + name
		wantUnsupported(t, errorOf(n.CreateEndpoint("www", libnetwork.EndpointOptionGeneric(map[string]any{key: value}))), fmt.Sprintf("option %q", key))
	}
	wantUnsupported(t, errorOf(c.NewSandbox("db", libnetwork.OptionHandover())), "network namespaces")
	wantUnsupported(t, errorOf(c.NewNetwork("wire", "other", "", libnetwork.NetworkOptionDynamic())), "swarm networks")
	wantUnsupported(t, sb.SetKey("/proc/1/ns/net"), "network namespaces")
	wantUnsupported(t, c.SetKeys([]*types.EncryptionKey{{Subsystem: "networking:gossip", Key: make([]byte, 16)}}), "clusters")
	m.wantCalls()

	m = newMachine(t)
	m.plugin.Answer("NetworkDriver.GetCapabilities", `{"Scope":"global"}`)
	wantUnsupported(t, errorOf(m.controller().NewNetwork("wire", "wide", "")), "networks of global scope")
	m.wantCalls()
}
