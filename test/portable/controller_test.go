package portable

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
)

func TestNullDriver(t *testing.T) {
	c := newMachine(t).controller()
	if got := c.BuiltinDrivers(); !slices.Equal(got, []string{"null"}) {
		t.Errorf("drivers: %q", got)
	}
	n := must[libnetwork.Network](t)(c.NewNetwork("null", "none", ""))
	for id, option := range map[string]libnetwork.SandboxOption{
		"plain": nil, "external": libnetwork.OptionUseExternalKey(), "default": libnetwork.OptionUseDefaultSandbox(),
	} {
		sb := must[libnetwork.Sandbox](t)(c.NewSandbox(id, option))
		ep := must[libnetwork.Endpoint](t)(n.CreateEndpoint(id))
		ok(t, ep.Join(sb))
		ok(t, sb.EnableService())
		ok(t, sb.Refresh(libnetwork.OptionHostname("renamed")))
		if sb.Key() != id || len(sb.Endpoints()) != 1 {
			t.Errorf("sandbox %q has the key %q and %d endpoints", id, sb.Key(), len(sb.Endpoints()))
		}
		ok(t, ep.Leave(sb))
		ok(t, ep.Delete(false))
		ok(t, sb.Delete())
	}
	if len(c.Sandboxes())+len(n.Endpoints()) > 0 {
		t.Errorf("left: %v, %v", c.Sandboxes(), n.Endpoints())
	}
}

func TestJoinIsRecorded(t *testing.T) {
	for answer, want := range map[string]string{
		`{"DisableGatewayService":true}`: `"" <nil> 0`,
		`{"Gateway":"10.9.0.1"}`:         `"" 10.9.0.1 0`,
		`{"InterfaceName":{"SrcName":"vEthernet (containers)"},"Gateway":"10.9.0.1",` +
			`"StaticRoutes":[{"Destination":"192.0.2.0/24","NextHop":"10.9.0.9"}]}`: `"vEthernet (containers)" 10.9.0.1 1`,
	} {
		m := newMachine(t)
		m.plugin.Answer("NetworkDriver.Join", answer)
		c := m.controller()
		n := must[libnetwork.Network](t)(c.NewNetwork("wire", "web", "",
			libnetwork.NetworkOptionIpam("default", "", []*libnetwork.IpamConf{{PreferredPool: "10.9.0.0/24"}}, nil, nil)))
		ep := must[libnetwork.Endpoint](t)(n.CreateEndpoint("www"))
		ok(t, ep.Join(must[libnetwork.Sandbox](t)(c.NewSandbox("www-1"))))
		if !slices.ContainsFunc(m.plugin.Calls(), func(c plugintest.Call) bool { return strings.Contains(c.Body, `"SandboxKey":"www-1"`) }) {
			t.Error("the plugin did not receive the container's ID")
		}
		c.Stop()
		n = must[libnetwork.Network](t)(m.controller().NetworkByName("web"))
		info := must[libnetwork.Endpoint](t)(n.EndpointByName("www")).Info()
		if got := fmt.Sprintf("%q %s %d", info.Iface().SrcName(), info.Gateway(), len(info.StaticRoutes())); got != want {
			t.Errorf("after %s: interface, gateway and routes are %s, want %s", answer, got, want)
		}
		m.wantCalls()
	}
}

func TestBadJoinIsRolledBack(t *testing.T) {
	m := newMachine(t)
	e := m.engine()
	n := must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "web", engine.WithDriver("wire"), engine.WithSubnet("10.9.0.0/24")))
	m.wantCalls("CreateNetwork")
	for answer, want := range map[string]string{
		`{}`:                                   `driver "bridge": supported only on Linux; the plugin must answer Join with a gateway`,
		`{"Gateway":"192.0.2.1"}`:              "is not on the link",
		`{"InterfaceName":{"SrcName":"a\nb"}}`: "without control characters",
	} {
		m.plugin.Answer("NetworkDriver.Join", answer)
		if _, err := e.AddContainer(t.Context(), "www", engine.WithNetwork(n)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("after %s: got the error %v, want %q", answer, err, want)
		}
		m.wantCalls("CreateEndpoint", "Join", "Leave", "DeleteEndpoint")
		if v := e.View(); len(v.Networks()) != 1 || len(v.Endpoints())+len(v.Sandboxes()) > 0 {
			t.Errorf("after %s: records are left", answer)
		}
	}
}

func TestRestart(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	e := m.engine()
	n := must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithDriver("wire"), engine.WithIPv6(),
		func(draft *engine.Network) error { draft.DNS = []string{"192.0.2.53"}; return nil }))
	www := must[*engine.Container](t)(e.AddContainer(ctx, "www", engine.WithNetwork(n), engine.WithHostname("front")))
	addresses, sb := www.Addresses(), www.Sandbox()
	if len(addresses) != 2 || sb.Namespace.Kind != engine.NoNamespace {
		t.Fatalf("addresses %v, namespace %+v", addresses, sb.Namespace)
	}
	for path, want := range map[string]string{sb.HostsPath: addresses[0].String() + "\tfront", sb.ResolvConfPath: "nameserver 192.0.2.53"} {
		if got := must[[]byte](t)(os.ReadFile(path)); !strings.Contains(string(got), want) {
			t.Errorf("%s lacks %q:\n%s", path, want, got)
		}
	}
	if _, err := engine.Open(ctx, m.config()); !errors.Is(err, engine.Unavailable) {
		t.Errorf("a second engine on the same data: %v", err)
	}
	e.Close()
	if size := must[os.FileInfo](t)(os.Stat(filepath.Join(m.dir, "data/network/files/local-kv.db"))).Size(); size > 32<<20 {
		t.Errorf("the store has %d bytes", size)
	}

	e = m.engine()
	if differences := must[[]engine.Difference](t)(e.Repair(ctx, engine.RepairOptions{})); len(differences) > 0 {
		t.Errorf("differences: %v", differences)
	}
	www = must[*engine.Container](t)(e.Container("www"))
	if got := www.Addresses(); !slices.Equal(got, addresses) {
		t.Errorf("addresses after the restart: %v, want %v", got, addresses)
	}
	if _, err := e.AddContainer(ctx, "db", engine.WithNetwork(n, engine.WithAddress(addresses[0].String()))); !errors.Is(err, engine.Exists) {
		t.Errorf("taking an address that is in use: %v", err)
	}
	ok(t, www.Delete(ctx))
	ok(t, e.DeleteNetwork(ctx, n))
	m.wantCalls("CreateNetwork", "CreateEndpoint", "Join", "Leave", "DeleteEndpoint", "DeleteNetwork")
	if _, err := os.Stat(filepath.Dir(sb.HostsPath)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the container's files are left: %v", err)
	}
}

func TestInactiveSandboxesAreDeleted(t *testing.T) {
	m := newMachine(t)
	c := m.controller()
	n := must[libnetwork.Network](t)(c.NewNetwork("wire", "web", ""))
	running, ended := must[libnetwork.Sandbox](t)(c.NewSandbox("running")), must[libnetwork.Sandbox](t)(c.NewSandbox("ended"))
	ok(t, must[libnetwork.Endpoint](t)(n.CreateEndpoint("ended")).Join(ended))
	c.Stop()
	c = m.controller(config.OptionActiveSandboxes(map[string]any{running.ID(): nil}))
	if got := c.Sandboxes(); len(got) != 1 || got[0].ID() != running.ID() {
		t.Errorf("sandboxes: %v", got)
	}
	m.wantCalls("CreateNetwork", "CreateEndpoint", "Join", "Leave", "DeleteEndpoint")
}

func TestIPAMPlugin(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.plugin.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"l","GlobalDefaultAddressSpace":"g"}`)
	m.plugin.Answer("IpamDriver.RequestPool", `{"PoolID":"p","Pool":"10.7.0.0/24"}`)
	m.plugin.Handle("IpamDriver.RequestAddress", func(w http.ResponseWriter, call plugintest.Call) {
		address := "10.7.0.77/24"
		if strings.Contains(call.Body, "gateway") {
			address = "10.7.0.1/24"
		}
		_, _ = fmt.Fprintf(w, `{"Address":%q}`, address)
	})
	m.plugin.Answer("IpamDriver.ReleaseAddress", `{}`)
	e := m.engine()
	n := must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithDriver("wire"), engine.WithIPAM("wire")))
	www := must[*engine.Container](t)(e.AddContainer(ctx, "www", engine.WithNetwork(n)))
	if got := fmt.Sprint(www.Addresses()); got != "[10.7.0.77]" {
		t.Errorf("addresses: %s", got)
	}
	ok(t, www.Delete(ctx))
	if got := m.plugin.Methods(); !slices.Contains(got, "IpamDriver.ReleaseAddress") {
		t.Errorf("the address was not released: %q", got)
	}
}

func TestRecordsFromLinux(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	onLinux := m.config()
	onLinux.Machine = kerneltest.NewFake()
	e := must[*engine.Engine](t)(engine.Open(ctx, onLinux))
	n := must[*engine.Network](t)(e.EnsureNetwork(ctx, "web"))
	e.Close()

	here := m.config()
	here.Log = nil // it reports that the bridge cannot be created
	e = must[*engine.Engine](t)(engine.Open(ctx, here))
	defer e.Close()
	wantUnsupported(t, errorOf(e.AddContainer(ctx, "www", engine.WithNetwork(n))), `driver "bridge"`)
	ok(t, e.DeleteNetwork(ctx, n))
}
