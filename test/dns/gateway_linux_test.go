package dns_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/dns/etchosts"
	"github.com/docker/libnetwork/internal/dns/resolvconf"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// overlayHost returns the namespace of a host with a shared store, and a function that starts a controller on it.
func overlayHost(t *testing.T) (namespace string, open func() libnetwork.NetworkController) {
	t.Helper()
	h := fixture.NewHosts(t, 1)
	h.Etcd = storeserver.Etcd(t, nil)
	address := h.Underlay()[0]
	return h.Each[0].Host, func() libnetwork.NetworkController { return h.Open(0, config.OptionDiscoveryAddress(address)) }
}

func engineOf(c libnetwork.NetworkController) *engine.Engine {
	return c.(interface{ Engine() *engine.Engine }).Engine()
}

// deleteContainers leaves the sandbox for host access to the controller, and waits until that is gone too.
func deleteContainers(t *testing.T, c libnetwork.NetworkController) {
	t.Helper()
	e := engineOf(c)
	for _, sb := range e.View().Sandboxes() {
		if sb.Access.Kind == "" {
			fixture.OK(t, e.DeleteSandbox(t.Context(), sb))
		}
	}
	fixture.Eventually(t, "no sandbox is left", func() bool { return len(e.View().Sandboxes()) == 0 })
}

// wantHosts checks the addresses that a hosts file has for a name, and their order.
func wantHosts(t *testing.T, path, name string, want []netip.Addr) {
	t.Helper()
	var got []netip.Addr
	for line := range strings.Lines(string(fixture.Must[[]byte](t)(os.ReadFile(path)))) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[1] == name {
			got = append(got, netip.MustParseAddr(fields[0]))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has %v for %s, want %v", filepath.Base(path), got, name, want)
	}
}

// A container's names stand for its overlay addresses, whether the network's name sorts before or after the gateway network's.
func TestGatewayNetworkHasNoNames(t *testing.T) {
	_, open := overlayHost(t)
	c, dir := open(), t.TempDir()
	var strangers []string
	for _, tc := range []struct {
		network  string
		ipv6     bool
		priority int
	}{{"app", false, 0}, {"shop", false, 0}, {"base", true, 0}, {"zoo", true, 0}, {"cheap", false, -1}} {
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", tc.network, "", libnetwork.NetworkOptionEnableIPv6(tc.ipv6)))
		start := func(name string, options ...libnetwork.SandboxOption) (libnetwork.Sandbox, libnetwork.Endpoint) {
			sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, append(options, libnetwork.OptionHostname(name), libnetwork.OptionHostsPath(filepath.Join(dir, name)))...))
			ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name))
			fixture.OK(t, ep.Join(sb, libnetwork.JoinOptionPriority(tc.priority)))
			return sb, ep
		}
		name := "web-" + tc.network
		client, _ := start("client-" + tc.network)
		web, ep := start(name, libnetwork.OptionParentUpdate(client.ContainerID(), "child", ""))
		own, all := fixture.BothAddresses(ep), web.Endpoints()
		if len(all) != 2 || all[0].Network() != tc.network {
			t.Fatalf("%s has %d endpoints, the first on %s; want its own network, then the gateway network", name, len(all), all[0].Network())
		}
		wantHosts(t, filepath.Join(dir, name), name, own)
		wantHosts(t, filepath.Join(dir, client.ContainerID()), "child", own)
		wantNames(t, client, dns.TypeA, map[string]string{name: own[0].String(), name + "." + all[1].Network(): "SERVFAIL"})
		if tc.ipv6 {
			wantNames(t, client, dns.TypeAAAA, map[string]string{name: own[1].String()})
		}
		for _, address := range fixture.BothAddresses(all[1]) {
			wantNames(t, client, dns.TypePTR, map[string]string{fixture.Must[string](t)(dns.ReverseAddr(address.String())): "NXDOMAIN"})
		}
		for _, stranger := range strangers {
			wantNames(t, client, dns.TypeA, map[string]string{stranger: "SERVFAIL"}) // there is no upstream server
		}
		strangers = append(strangers, name)
		said := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), diag.Options{Engine: engineOf(c)}, "host", name, 80, "tcp"))
		if !slices.ContainsFunc(said.Steps, func(s httpapi.Step) bool { return strings.Contains(s.What, "has the address "+own[0].String()+" ") }) {
			t.Errorf("why does not take %s for %s: %+v", name, own[0], said.Steps)
		}
	}
	deleteContainers(t, c)
}

// The gateway network has both families. In a family that a container's own networks lack, its name has no address. A restart
// also takes the gateway addresses out of a hosts file that an earlier release wrote.
func TestHostsFileHasNoGatewayAddress(t *testing.T) {
	_, open := overlayHost(t)
	c, path := open(), filepath.Join(t.TempDir(), "hosts")
	four := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "shop", ""))
	dual := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "dual", "", libnetwork.NetworkOptionEnableIPv6(true)))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionHostname("web"), libnetwork.OptionHostsPath(path)))
	stays, leaves := fixture.Must[libnetwork.Endpoint](t)(four.CreateEndpoint("web")), fixture.Must[libnetwork.Endpoint](t)(dual.CreateEndpoint("web"))
	fixture.OK(t, stays.Join(sb))
	fixture.OK(t, leaves.Join(sb))
	fixture.OK(t, leaves.Leave(sb))
	own, gateway := fixture.BothAddresses(stays), fixture.BothAddresses(sb.Endpoints()[1])
	if len(gateway) != 2 {
		t.Fatalf("the second endpoint has %v, want the addresses of the dual-stack gateway network", gateway)
	}
	wantHosts(t, path, "web", own)
	wantNames(t, sb, dns.TypeAAAA, map[string]string{"web": "NOERROR"})

	c.Stop()
	var entries []etchosts.Entry
	for _, address := range append(gateway, own...) {
		entries = append(entries, etchosts.Entry{IP: address, Names: []string{"web"}})
	}
	fixture.OK(t, etchosts.WriteFile(path, fixture.Must[[]byte](t)(etchosts.Build(nil, entries, true))))
	c = open()
	wantHosts(t, path, "web", own)
	deleteContainers(t, c)
}

// systemd-resolved sends the domain of a network with host access to the daemon, so containers must not ask it for that domain.
func TestHostAccessNamesBypassResolved(t *testing.T) {
	const byResolved, byUpstream = "203.0.113.1", "203.0.113.2"
	host, open := overlayHost(t)
	serveAddress(t, host, "127.0.0.53", byResolved)
	serveAddress(t, host, "127.0.0.2", byUpstream)
	hostResolvConf(t, "nameserver 127.0.0.53")
	fixture.OK(t, os.MkdirAll(filepath.Dir(resolvconf.ResolvedPath), 0o755))
	fixture.OK(t, os.WriteFile(resolvconf.ResolvedPath, []byte("nameserver 169.254.53.53\nnameserver 127.0.0.2\n"), 0o644))
	t.Cleanup(func() { fixture.OK(t, os.Remove(resolvconf.ResolvedPath)) })
	c := open()
	shop := fixture.Must[libnetwork.Network](t)(c.NewNetwork("overlay", "Shop", ""))
	web, ep := fixture.Place(t, c, shop, "web")
	stranger, _ := fixture.Place(t, c, fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "other", "")), "stranger")
	setAccess := func(on bool) {
		e := engineOf(c)
		fixture.OK(t, e.SetHostAccess(t.Context(), e.View().Network(shop.ID()), on))
	}
	check := func() {
		t.Helper()
		wantNames(t, stranger, dns.TypeA, map[string]string{"web.shop": byUpstream, "WEB.Shop": byUpstream, "web.workshop": byResolved, "shop.example": byResolved})
		wantNames(t, web, dns.TypeA, map[string]string{"web.shop": fixture.Address(ep).String()})
	}
	setAccess(true)
	check()
	c.Stop()
	c = open()
	check()
	setAccess(false)
	wantNames(t, stranger, dns.TypeA, map[string]string{"web.shop": byResolved})
	deleteContainers(t, c)
}

// The daemon's --dns server has the names of all networks. Containers do not inherit it from the host's resolv.conf.
func TestContainersSkipTheHostsNameServer(t *testing.T) {
	const served, byUpstream = "127.0.0.5", "203.0.113.2"
	l := fixture.NewLAN(t)
	serveAddress(t, l.Host, "127.0.0.2", byUpstream)
	hostResolvConf(t, "nameserver "+served, "nameserver 127.0.0.2")
	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{
		DataDir: t.TempDir(), ExecRoot: l.Run, HostNamespace: l.Host, DNS: netip.MustParseAddr(served),
	}))
	defer e.Close()
	start := func(name, network string) *engine.Container {
		n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), network))
		return fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), name, engine.WithNetwork(n)))
	}
	web, stranger := start("web", "shop"), start("stranger", "other")
	defer func() { fixture.OK(t, web.Delete(t.Context())); fixture.OK(t, stranger.Delete(t.Context())) }()
	fixture.Eventually(t, "the host resolves web", func() bool {
		var reply *dns.Msg
		err := kerneltest.Do(l.Host, func() (err error) {
			reply, err = dns.Exchange(new(dns.Msg).SetQuestion("web.", dns.TypeA), served+":53")
			return err
		})
		return err == nil && len(reply.Answer) == 1 && dns.Field(reply.Answer[0], 1) == web.Addresses()[0].String()
	})
	for _, name := range []string{"web", "web.shop"} {
		if got := fixture.LookUp(t, stranger.Namespace(), name, dns.TypeA); got != byUpstream {
			t.Errorf("a container of another network gets %q for %s, want the upstream server's %s", got, name, byUpstream)
		}
	}
}
