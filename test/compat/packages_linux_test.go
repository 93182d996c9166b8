//nolint:staticcheck // tests of deprecated packages
package compat

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/cnm"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/datastore/etcd"
	"github.com/docker/libnetwork/datastore/memory"
	"github.com/docker/libnetwork/datastore/storetest"
	"github.com/docker/libnetwork/diag"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/ipams/builtin"
	"github.com/docker/libnetwork/ipams/remote"
	"github.com/docker/libnetwork/ipams/shared"
	"github.com/docker/libnetwork/ns"
	"github.com/docker/libnetwork/plugin"
	"github.com/docker/libnetwork/plugin/lease"
	"github.com/docker/libnetwork/plugin/server"
	"github.com/docker/libnetwork/test/storeserver"
	"github.com/docker/libnetwork/testutils"
)

func TestSandboxRecordsHaveTheFirstFields(t *testing.T) {
	c := newController(t)
	own := must(c.NewSandbox("own"))
	must(c.NewSandbox("host", libnetwork.OptionUseDefaultSandbox()))
	must(c.NewSandbox("awaited", libnetwork.OptionUseExternalKey()))
	got := map[string]*cnm.Sandbox{}
	for _, sb := range c.(libnetwork.Inspector).Records().Sandboxes {
		got[sb.ContainerID] = sb
	}
	if sb := got["own"]; sb.Key != own.Key() || !sb.Ready || !sb.Own() || sb.External {
		t.Errorf("own: %+v", sb)
	}
	if sb := got["host"]; !sb.Host || sb.Own() {
		t.Errorf("host: %+v", sb)
	}
	if sb := got["awaited"]; !sb.External || sb.Ready {
		t.Errorf("awaited: %+v", sb)
	}
}

func TestDiag(t *testing.T) {
	c := newController(t)
	n, o := must(c.NewNetwork("bridge", "front", "")), diag.Options{Controller: c}
	for _, name := range []string{"a", "b"} {
		check(t, must(n.CreateEndpoint(name)).Join(must(c.NewSandbox(name))))
	}
	if got := must(diag.Explain(t.Context(), o, "a", "b", 80, "tcp")); len(got.Steps) == 0 {
		t.Errorf("no explanation: %+v", got)
	}
	page := httptest.NewRecorder()
	diag.Handler(o).ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	if !bytes.Contains(page.Body.Bytes(), []byte("\nlibnetwork_sandboxes 2\n")) {
		t.Errorf("metrics:\n%s", page.Body)
	}
	check(t, prometheus.NewRegistry().Register(diag.NewCollector(o)))
	if _, err := diag.Doctor(t.Context(), diag.Options{}); !errors.Is(err, cnm.Invalid) {
		t.Errorf("doctor without a controller: %v", err)
	}
	if prometheus.NewRegistry().Register(diag.NewCollector(diag.Options{})) == nil {
		t.Error("a collector without a controller was registered")
	}
}

func TestSharedIPAMOverEtcd(t *testing.T) {
	kerneltest.RequireRoot(t)
	store := must(etcd.Open(storeserver.Etcd(t, nil).Address, etcd.Options{Timeout: kerneltest.Limit}))
	defer store.Close() //nolint:errcheck // all is committed
	replica := func() (cnm.IPAM, error) { return builtin.New(builtin.Config{}) }
	request := cnm.PoolRequest{AddressSpace: builtin.GlobalSpace, Holder: "front", Pool: netip.MustParsePrefix("10.7.0.0/24")}
	one, two := must(shared.New(store, replica, shared.Options{Node: "one"})), must(shared.New(store, replica, shared.Options{Node: "two"}))
	wanted := cnm.AddressRequest{PoolID: must(one.RequestPool(t.Context(), request)).ID}
	wanted.Address = must(one.RequestAddress(t.Context(), wanted)).Prefix.Addr()
	must(two.RequestPool(t.Context(), request))
	if _, err := two.RequestAddress(t.Context(), wanted); !errors.Is(err, cnm.Exists) {
		t.Errorf("another node's address: %v", err)
	}
	check(t, two.ReleaseNode(t.Context(), "one"))
	must(two.RequestAddress(t.Context(), wanted))
	storetest.Follow(t, store, "ipam/", func(keys map[string]string) bool { return len(keys) > 0 })
}

func TestPluginServerLeasesToRemoteIPAM(t *testing.T) {
	book, dir := must(lease.Open(t.Context(), memory.New(), lease.Options{})), runDir(t)
	handler := must(server.New(server.Options{Name: "ours", Controller: newController(t), Leases: book}))
	listener, served := must(server.Listen(filepath.Join(dir, "ours.sock"))), make(chan error)
	ctx, stop := context.WithCancel(t.Context())
	go func() {
		served <- server.Serve(ctx, listener, handler, kerneltest.Limit, slog.New(slog.DiscardHandler))
	}()
	defer func() { stop(); check(t, <-served) }()

	registry := plugin.New(plugin.Options{SocketFolders: []string{dir}, SpecFolders: []string{t.TempDir()}})
	defer registry.Close() //nolint:errcheck // no call is in progress
	pool := must(remote.New(registry, "ours").RequestPool(ctx, cnm.PoolRequest{AddressSpace: builtin.LocalSpace}))
	if pools := must(book.List(ctx)); len(pools) != 1 || pools[0].Prefix != pool.Prefix {
		t.Errorf("got %v, but the book has %v", pool, pools)
	}
}

func TestSetupTestOSContext(t *testing.T) {
	kerneltest.RequireRoot(t)
	hasBridge := func() bool {
		for _, link := range must(net.Interfaces()) {
			if strings.HasPrefix(link.Name, "isolated") {
				return true
			}
		}
		return false
	}
	leave := testutils.SetupTestOSContext(t)
	c := must(libnetwork.New(config.OptionDataDir(t.TempDir()), config.OptionExecRoot(runDir(t))))
	defer c.Stop()
	must(c.NewNetwork("bridge", "front", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.bridge.name": "isolated0"})))
	if _, err := ns.NlHandle().LinkByName("isolated0"); err != nil || !hasBridge() {
		t.Errorf("the bridge is not in the test's namespace: %v", err)
	}
	leave()
	if _, err := ns.NlHandle().LinkByName("isolated0"); err == nil || hasBridge() {
		t.Error("the bridge is in the program's namespace")
	}
}
