package encryption_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os/exec"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/datastore/memory"
	impl "github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/storeserver"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dropPlaintext makes a host drop the VXLAN packets that arrive from the LAN outside WireGuard.
const dropPlaintext = `add table inet test
add chain inet test in { type filter hook prerouting priority -500; }
add rule inet test in ip saddr 192.0.2.0/24 udp dport 4788 drop`

// TestExample runs the example's steps on two hosts.
func TestExample(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	ctx := t.Context()
	lan := kerneltest.NewLan(t)
	etcd := storeserver.Etcd(t, nil)
	var log kerneltest.Log

	start := func(name, namespace, address string) *engine.Container {
		check(t, kerneltest.Do(namespace, exec.Command("nft", dropPlaintext).Run))
		e, err := joinCluster(ctx, engine.Config{
			DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: namespace, Address: netip.MustParseAddr(address),
			Log: slog.New(slog.NewTextHandler(&log, nil)),
		}, etcd.Address)
		check(t, err)
		t.Cleanup(e.Close)

		backend, err := addBackend(ctx, e, name)
		check(t, err)
		t.Cleanup(func() { check(t, backend.Delete(context.Background())) })
		kerneltest.Serve(t, backend.Namespace(), name, 80)
		return backend
	}
	blue := start("blue", lan.Host, kerneltest.HostIPv4)
	start("green", lan.Neighbor, kerneltest.NeighborIPv4)

	// The first host learns of the second backend in the background, and then balances over both.
	limited, cancel := context.WithTimeout(ctx, kerneltest.Limit)
	defer cancel()
	const reachGreen = `until timeout 5 bash -c 'cat </dev/tcp/web/80' | grep -q green; do sleep 0.1; done`
	if err := blue.Command(limited, "bash", "-c", reachGreen).Run(); err != nil {
		t.Errorf("the service never answered from the other host: %v\n%s", err, log.String())
	}
}

func TestOverlaysAreEncryptedByDefault(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	ctx := t.Context()
	var log kerneltest.Log
	e, err := impl.Open(ctx, impl.Config{
		DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: kerneltest.NewLan(t).Host, Address: netip.MustParseAddr(kerneltest.HostIPv4),
		Shared: memory.New(), Log: slog.New(slog.NewTextHandler(&log, nil)),
	})
	check(t, err)
	defer e.Close()

	overlay := impl.WithDriver("overlay")
	_, err = e.EnsureNetwork(ctx, "chosen", overlay, impl.WithOption("encrypted", "false"))
	check(t, err)
	unchosen, err := e.EnsureNetwork(ctx, "unchosen", overlay)
	check(t, err)
	if !e.Plan(unchosen).Encrypted {
		t.Error("a network without a choice is plaintext")
	}

	// An earlier release, or the legacy API, has created this one.
	_, err = e.CreateNetwork(ctx, impl.Network{Name: "unaware", Driver: "overlay", EnableIPv4: true})
	check(t, err)
	_, err = e.EnsureNetwork(ctx, "unaware", overlay)
	check(t, err)
	if text := log.String(); strings.Count(text, "is not encrypted") != 1 || !strings.Contains(text, "network=unaware") {
		t.Errorf("want one warning, for the existing network without a choice:\n%s", text)
	}
	if _, err := e.EnsureNetwork(ctx, "unaware", overlay, impl.WithEncryption()); !errors.Is(err, impl.Exists) {
		t.Errorf("asking for encryption of a plaintext network: got %v", err)
	}
}
