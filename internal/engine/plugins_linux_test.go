package engine_test

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
	"github.com/docker/libnetwork/test/fixture"
)

// startPlugin starts the network and IPAM plugin "acme", and returns the settings with which an engine finds it. Its
// gateway lies outside its pool. It hands out the address 10.77.0.2 and the link "made0".
func startPlugin(t *testing.T) (*plugintest.Plugin, engine.Config) {
	t.Helper()
	p := plugintest.Start(t, "acme", "NetworkDriver", "IpamDriver")
	for _, method := range []string{"CreateNetwork", "CreateEndpoint", "DeleteEndpoint", "Leave"} {
		p.Answer("NetworkDriver."+method, `{}`)
	}
	p.Answer("NetworkDriver.GetCapabilities", `{"Scope":"local"}`)
	p.Answer("NetworkDriver.Join", `{"InterfaceName":{"SrcName":"made0"},"Gateway":"10.77.0.2"}`)
	p.Answer("IpamDriver.GetCapabilities", `{"RequiresRequestReplay":true}`)
	p.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"l","GlobalDefaultAddressSpace":"g"}`)
	p.Answer("IpamDriver.RequestPool", `{"PoolID":"p","Pool":"10.77.0.0/24","Data":{"com.docker.network.gateway":"10.100.0.1/32"}}`)
	p.Answer("IpamDriver.RequestAddress", `{"Address":"10.77.0.2/16"}`)
	p.Answer("IpamDriver.ReleaseAddress", `{}`)
	p.Answer("IpamDriver.ReleasePool", `{}`)
	return p, engine.Config{Plugins: engine.PluginOptions{SocketFolders: []string{p.Folder}}}
}

func runIn(t *testing.T, namespace, script string) string {
	t.Helper()
	out, err := outputIn(namespace, "sh", "-ec", script)
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return string(out)
}

func TestPluginLinkWithAnAddress(t *testing.T) {
	ctx := t.Context()
	p, config := startPlugin(t)
	p.Answer("NetworkDriver.CreateEndpoint", `{"Interface":{"AddressIPv6":"fd77::2/64"}}`)
	e := fixture.Must[*engine.Engine](t)(openWith(t, config))
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithDriver("acme"), engine.WithIPAM("acme")))

	const pair = "ip link add made0 up type veth peer name peer0; ip address add 10.77.0.2/24 dev made0; "
	for name, script := range map[string]string{
		"a second address": pair + "ip address add 192.0.2.1/24 dev made0",
		"an uplink":        pair + "ip link set peer0 netns " + kerneltest.NewNamespace(t),
	} {
		runIn(t, e.HostNamespace(), script)
		if _, err := e.AddContainer(ctx, "app", engine.WithNetwork(n)); !errors.Is(err, engine.Forbidden) {
			t.Fatalf("%s: got %v, want a refusal", name, err)
		}
		runIn(t, e.HostNamespace(), "ip link delete made0")
	}

	runIn(t, e.HostNamespace(), pair+"ip address add 10.100.0.1/8 dev peer0; ip link set peer0 up")
	app := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "app", engine.WithNetwork(n)))
	fixture.OK(t, kerneltest.Ping(app.Namespace(), netip.MustParseAddr("10.100.0.1")))
	fixture.OK(t, kerneltest.Ping(app.Namespace(), netip.MustParseAddr("fd77::2")))
}

func TestBridgeRefusesAddressesOutsideThePool(t *testing.T) {
	p, config := startPlugin(t)
	e := openFake(t, config)
	wantRefusal := func(err error, release string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), `plugin "acme": address`) {
			t.Fatalf("got %v, want an error that names the plugin", err)
		}
		if calls := strings.Join(p.Methods(), " "); !strings.Contains(calls, release) {
			t.Errorf("no %s among %s", release, calls)
		}
	}

	_, err := e.EnsureNetwork(t.Context(), "web", engine.WithIPAM("acme"))
	wantRefusal(err, "ReleasePool")

	p.Answer("IpamDriver.RequestPool", `{"PoolID":"p","Pool":"10.77.0.0/24","Data":{"com.docker.network.gateway":"10.77.0.1/24"}}`)
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "web", engine.WithIPAM("acme")))
	_, err = e.AddContainer(t.Context(), "app", engine.WithNetwork(n))
	wantRefusal(err, "ReleaseAddress")
}

func TestRefusedReplayIsNotRetried(t *testing.T) {
	p, config := startPlugin(t)
	config.DataDir = t.TempDir()
	e := openFake(t, config)
	fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "web", engine.WithDriver("acme"), engine.WithIPAM("acme")))
	e.Close()

	var log kerneltest.Log
	config.Log = slog.New(slog.NewTextHandler(&log, nil))
	p.Answer("IpamDriver.RequestPool", `{"Error":"already used"}`)
	restarted := openFake(t, config)
	kerneltest.WaitIdle(t, restarted)
	if failures := restarted.Failures(); len(failures) > 0 || strings.Count(log.String(), "already used") != 1 {
		t.Errorf("want one warning, got the failures %v and the log:\n%s", failures, log.String())
	}
}
