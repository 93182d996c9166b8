//nolint:staticcheck // tests of deprecated packages
package compat

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/api"
	"github.com/docker/libnetwork/api/server"
	"github.com/docker/libnetwork/cnm"
	"github.com/docker/libnetwork/diagnostic"
	"github.com/docker/libnetwork/discovery"
	"github.com/docker/libnetwork/etchosts"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/ipam"
	"github.com/docker/libnetwork/ipams/builtin"
	"github.com/docker/libnetwork/ipams/null"
	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/plugin"
	"github.com/docker/libnetwork/plugin/manage"
	"github.com/docker/libnetwork/plugin/plugintest"
	"github.com/docker/libnetwork/resolvconf"
	"github.com/docker/libnetwork/testutils"
)

func Example_errorKinds() {
	err := cnm.Wrap("start web", cnm.E("find network", cnm.NotFound, errors.New("no such name")))
	fmt.Println(err)
	fmt.Println(cnm.KindOf(err), api.CNICode(cnm.KindOf(err)), slices.Contains(cnm.Kinds(), cnm.NotFound))
	fmt.Println(cnm.KindOf(errors.New("plain")) == cnm.Internal, cnm.Wrap("start web", nil))
	// Output:
	// start web: find network: no such name
	// not found 101 true
	// true <nil>
}

func Example_portMapping() {
	m := must(api.ParsePortMapping("127.0.0.1:5353:53/udp"))
	fmt.Println(m.HostIP, m.HostPort, m.ContainerPort, m.Protocol)
	_, err := api.ParsePortMapping("65536:53")
	fmt.Println(errors.Is(err, cnm.Invalid))
	// Output:
	// 127.0.0.1 5353 53 udp
	// true
}

func Example_owners() {
	fmt.Println(cnm.ParentOwner("eth0.7"))
	fmt.Println(server.OwnerOf(map[string]any{server.LabelLifetime: httpapi.LifetimeProcess, server.LabelOwnerPID: "42", server.LabelOwnerStart: "900"}))
	fmt.Println(server.OwnerOf(nil))
	// Output:
	// parent/eth0.7
	// {42 900} true
	// {0 0} false
}

func Example_openAPI() {
	document := server.Document("1.2.3")
	fmt.Println(document["info"].(map[string]any)["version"], document["paths"].(map[string]map[string]any)["/networks"]["post"] != nil)
	// Output: 1.2.3 true
}

func Example_discoverySources() {
	fmt.Println(discovery.ParseStatic("192.0.2.[1-2]:2377,backup:2377"))
	source := must(discovery.ParseSource("etcd://192.0.2.1:2379", "etcd"))
	fmt.Println(source.Provider, source.Address)
	_, err := discovery.ParseSource("consul://192.0.2.1:8500", "etcd")
	fmt.Println(errors.Is(err, cnm.Invalid))
	// Output:
	// [192.0.2.1:2377 192.0.2.2:2377 backup:2377] <nil>
	// etcd 192.0.2.1:2379/docker/nodes
	// true
}

func Example_pluginNames() {
	for _, name := range []string{"mesh", "../mesh"} {
		fmt.Println(plugin.ValidName(name), manage.CheckName(name) == nil)
	}
	fmt.Println(filepath.ToSlash(manage.SocketPath("mesh")))
	// Output:
	// true true
	// false false
	// /run/docker/plugins/mesh.sock
}

func Example_defaultPools() {
	local, global := builtin.DefaultLocalPools()[0], builtin.DefaultGlobalPools()[0]
	fmt.Println(local.Base, local.Size, global.Base, global.Size)
	ula := builtin.ULAFor("one")
	fmt.Println(netip.MustParsePrefix("fd00::/8").Contains(ula.Addr()), ula.Bits(), ula == builtin.ULAFor("one"), ula == builtin.ULAFor("two"))
	// Output:
	// 172.17.0.0/16 16 10.0.0.0/8 24
	// true 48 true false
}

func Example_nullIPAM() {
	ctx, manager := context.Background(), null.New()
	pool := must(manager.RequestPool(ctx, cnm.PoolRequest{AddressSpace: null.Space}))
	fmt.Println(pool.Prefix, must(manager.RequestAddress(ctx, cnm.AddressRequest{PoolID: pool.ID})).Prefix.IsValid())
	// Output: 0.0.0.0/0 false
}

func TestSetDefaultIPAddressPool(t *testing.T) {
	t.Cleanup(func() {
		builtin.SetDefaultIPAddressPool(nil)
		if err := ipamutils.ConfigLocalScopeDefaultNetworks(nil); err != nil {
			t.Error(err)
		}
	})
	builtin.SetDefaultIPAddressPool([]*ipamutils.NetworkToSplit{{Base: "10.66.0.0/16", Size: 26}})
	allocator := must(ipam.NewAllocator(nil, nil))
	if _, pool, _, err := allocator.RequestPool(builtin.LocalSpace, "", "", nil, false); err != nil || pool.String() != "10.66.0.0/26" {
		t.Errorf("got %v, %v; want 10.66.0.0/26", pool, err)
	}
	ipamutils.InitNetworks()
	if got := ipamutils.GetLocalScopeDefaultNetworks()[0].String(); got != "10.66.0.0/26" {
		t.Errorf("InitNetworks reset the pools to %s", got)
	}
}

// A container's bind mount follows the inode, as an open file does.
func TestWriteFileKeepsTheInode(t *testing.T) {
	for name, write := range map[string]func(string, []byte) error{"hosts": etchosts.WriteFile, "resolv.conf": resolvconf.WriteFile} {
		path := filepath.Join(t.TempDir(), name)
		if err := write(path, []byte("# the first content\n")); err != nil {
			t.Fatal(err)
		}
		file := must(os.Open(path))
		err := write(path, []byte("# second\n"))
		got := string(must(io.ReadAll(file)))
		if err := errors.Join(err, file.Close()); err != nil || got != "# second\n" {
			t.Errorf("%s: the open file has %q, error %v", name, got, err)
		}
	}
}

func TestPluginListensOnceStarted(t *testing.T) {
	fake := plugintest.New(t, "late")
	fake.Answer(manage.List, `{"networks":[{}]}`)
	var listing manage.Listing
	if err := manage.Ask(t.Context(), fake.Socket(), manage.List, nil, &listing); err == nil {
		t.Error("the plugin answers before Start")
	}
	fake.Start()
	if err := manage.Ask(t.Context(), fake.Socket(), manage.List, nil, &listing); err != nil || len(listing.Networks) != 1 {
		t.Errorf("got %+v, %v", listing, err)
	}
}

func TestDebugHTTPForm(t *testing.T) {
	// SetDefault also redirects package log.
	defer log.SetFlags(log.Flags())
	defer log.SetOutput(log.Writer())
	defer slog.SetDefault(slog.Default())
	var out bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug})))
	request := httptest.NewRequest("GET", "/gettable?tname=peers", nil)
	if err := request.ParseForm(); err != nil {
		t.Fatal(err)
	}
	diagnostic.DebugHTTPForm(request)
	if got := out.String(); !strings.Contains(got, "level=DEBUG") || !strings.Contains(got, "path=/gettable form=map[tname:[peers]]") {
		t.Errorf("logged %q", got)
	}
}

func TestTestEnvironment(t *testing.T) {
	for value, want := range map[string]bool{"true": true, "": false} {
		t.Setenv("CIRCLECI", value)
		if got := testutils.RunningOnCircleCI(); got != want {
			t.Errorf("CIRCLECI=%q: RunningOnCircleCI is %t", value, got)
		}
	}
	for _, want := range []bool{true, false} {
		if err := flag.Set("incontainer", fmt.Sprint(want)); err != nil || testutils.IsRunningInContainer() != want {
			t.Errorf("-incontainer=%t: IsRunningInContainer is %t, error %v", want, !want, err)
		}
	}
}
