//nolint:staticcheck,errcheck // examples of deprecated packages, with deferred Close
package compat

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/api"
	"github.com/docker/libnetwork/datastore/bolt"
	"github.com/docker/libnetwork/datastore/memory"
	"github.com/docker/libnetwork/discovery"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/etchosts"
	"github.com/docker/libnetwork/plugin"
	"github.com/docker/libnetwork/plugin/manage"
	"github.com/docker/libnetwork/plugin/plugintest"
	"github.com/docker/libnetwork/plugin/protocol"
	"github.com/docker/libnetwork/resolvconf"
	"github.com/docker/libnetwork/resolver"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func Example_api() {
	fmt.Println(api.Status(engine.NotFound), api.ExitCode(engine.NotFound), api.KindOfStatus(404))
	// Output: 404 3 not found
}

func Example_earlierOptionNames() {
	var n engine.Network
	var ep engine.Endpoint
	err := errors.Join(engine.WithoutOutside()(&n), engine.Labeled("app", "web")(&ep))
	fmt.Println(n.Internal, ep.Labels, err)
	// Output: true map[app:web] <nil>
}

func Example_discovery() {
	ctx, dir := context.Background(), must(os.MkdirTemp("", "example"))
	defer os.RemoveAll(dir)
	for _, store := range []engine.Store{memory.New(), must(bolt.Open(filepath.Join(dir, "nodes.db"), bolt.Options{}))} {
		defer store.Close()
		registry := must(discovery.New(store, discovery.Options{}))
		defer registry.Close(ctx)
		if err := registry.Register(ctx, must(discovery.ParseNode("192.0.2.1:2377"))); err != nil {
			panic(err)
		}
		for change, err := range registry.Watch(ctx) {
			fmt.Println(change.Nodes, err)
			break
		}
	}
	// Output:
	// [192.0.2.1:2377] <nil>
	// [192.0.2.1:2377] <nil>
}

// One server knows the name, and another forwards to it.
func Example_resolver() {
	back, front := must(net.ListenPacket("udp", "127.0.0.1:0")), must(net.ListenPacket("udp", "127.0.0.1:0"))
	view := resolver.NewView(resolver.NewNames([]resolver.Record{{Name: "web", Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.2")}}}, nil, nil))
	upstreams, address := []resolver.Upstream{{Address: netip.MustParseAddrPort(back.LocalAddr().String())}}, front.LocalAddr().String()
	defer resolver.Serve(back, nil, resolver.Options{View: func() *resolver.View { return view }}).Close()

	forwarder := resolver.NewForwarder(resolver.ForwarderOptions{})
	defer forwarder.Close()
	defer resolver.Serve(front, nil, resolver.Options{
		View: func() *resolver.View { return nil }, Forwarder: forwarder, Upstreams: func() []resolver.Upstream { return upstreams },
	}).Close()
	fmt.Println(must(dns.Exchange(new(dns.Msg).SetQuestion("web.", dns.TypeA), address)).Answer[0].(*dns.A).A)
	// Output: 10.0.0.2
}

func Example_resolvconf() {
	file := resolvconf.Parse([]byte("nameserver 127.0.0.53\nnameserver 2001:db8::1\nnameserver 192.0.2.1\n"))
	file.DropIPv6()
	file.Search = []string{"example.org"}
	fmt.Println(file.Internal(netip.MustParseAddr("127.0.0.11"), 0))
	content := file.Render("/etc/resolv.conf")
	again := resolvconf.Parse(content)
	fmt.Println(again.Servers, again.Search, again.Options, resolvconf.Modified(content))
	// Output:
	// [127.0.0.53 (from the host) 192.0.2.1]
	// [127.0.0.11] [example.org] [ndots:0] false
}

func Example_etchosts() {
	fmt.Println(etchosts.CheckName("web"), errors.Is(etchosts.CheckName("two words"), engine.Invalid))
	// Output: <nil> true
}

func TestPluginPackages(t *testing.T) {
	fake := plugintest.Start(t, "mesh", protocol.NetworkDriver)
	fake.Answer(protocol.NetworkCapabilities, `{"Scope":"global"}`)
	fake.Answer(manage.List, `{"networks":[{}]}`)
	registry := plugin.New(plugin.Options{SocketFolders: []string{filepath.Dir(fake.Socket())}, SpecFolders: []string{t.TempDir()}})
	defer registry.Close()

	var reply struct{ Scope string }
	if err := must(registry.Get(t.Context(), "mesh", protocol.NetworkDriver)).Call(t.Context(), protocol.NetworkCapabilities, nil, &reply); err != nil || reply.Scope != "global" {
		t.Errorf("got %+v, %v", reply, err)
	}
	var listing manage.Listing
	if err := manage.Ask(t.Context(), fake.Socket(), manage.List, nil, &listing); err != nil || len(listing.Networks) != 1 {
		t.Errorf("got %+v, %v", listing, err)
	}
	if err := plugin.Unsettled(errors.New("lost")); !plugin.MayHaveHappened(err) || plugin.MayHaveHappened(plugin.Settled(err)) {
		t.Error("Unsettled and Settled do not decide MayHaveHappened")
	}
}
