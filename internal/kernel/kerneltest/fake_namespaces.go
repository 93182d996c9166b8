package kerneltest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// Namespaces returns the operations on the fake's in-memory namespaces.
func (f *Fake) Namespaces() kernel.Namespaces { return fakeNamespaces{f} }

// Container returns a fake kernel.Container, which operates on the fake's in-memory namespaces. No real traffic passes
// through those namespaces.
func (f *Fake) Container() kernel.Container { return fakeContainer{f} }

type fakeNamespaces struct{ f *Fake }

func (n fakeNamespaces) Create(_ context.Context, path string) error {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	if n.f.pinned[path] {
		return cnm.E("create namespace", cnm.Exists, fmt.Errorf("%q exists", path))
	}
	n.f.pinned[path], n.f.spaces[path] = true, newFakeSpace()
	return nil
}

func (n fakeNamespaces) Bind(_ context.Context, path, source string) error {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	s, ok := n.f.spaces[source]
	switch {
	case source == n.HostPath():
		return cnm.E("bind namespace", cnm.Invalid, fmt.Errorf("%q is the host's own", source))
	case !ok || source == "":
		return cnm.E("bind namespace", cnm.NotFound, fmt.Errorf("%q does not exist", source))
	case n.f.pinned[path]:
		return cnm.E("bind namespace", cnm.Exists, fmt.Errorf("%q exists", path))
	}
	n.f.pinned[path], n.f.spaces[path] = true, s
	return nil
}

func (n fakeNamespaces) Delete(_ context.Context, path string) error {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	s := n.f.spaces[path]
	delete(n.f.pinned, path)
	delete(n.f.spaces, path)
	for _, other := range n.f.spaces {
		if other == s {
			return nil // keep the namespace, which is still mounted at another path
		}
	}
	if s != nil {
		for name := range maps.Clone(s.links) {
			s.delete(name)
		}
	}
	return nil
}

func (n fakeNamespaces) List(_ context.Context, folder, prefix string) ([]string, error) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	var out []string
	for path := range n.f.pinned {
		if filepath.Dir(path) == filepath.Clean(folder) && strings.HasPrefix(filepath.Base(path), prefix) {
			out = append(out, path)
		}
	}
	slices.Sort(out)
	return out, nil
}

func (n fakeNamespaces) Alive(_ context.Context, path string) (bool, error) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	return n.f.spaces[path] != nil, nil
}

func (n fakeNamespaces) Identity(_ context.Context, path string) (string, error) {
	n.f.mu.Lock()
	defer n.f.mu.Unlock()
	s := n.f.spaces[path]
	switch {
	case path == n.HostPath():
		return path, nil
	case s == nil:
		return "", cnm.E("identify namespace", cnm.NotFound, fmt.Errorf("%q does not exist", path))
	}
	return fmt.Sprintf("%p", s), nil
}

func (fakeNamespaces) HostPath() string { return "/fake/host" }

type fakeContainer struct{ f *Fake }

func (c fakeContainer) Announce(_ context.Context, namespace, link string, addresses []netip.Addr) error {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	if s := c.f.spaces[namespace]; s == nil || s.links[link] == nil {
		return cnm.E("announce", cnm.NotFound, fmt.Errorf("link %q: does not exist", link))
	}
	c.f.announced += len(addresses)
	return nil
}

func (c fakeContainer) AnnounceOnBridge(ctx context.Context, bridge string, macs map[netip.Addr]netstate.MAC) error {
	return c.Announce(ctx, "", bridge, slices.Collect(maps.Keys(macs)))
}

func (c fakeContainer) Statistics(_ context.Context, namespace string, links []string) (map[string]kernel.Statistics, error) {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	out := make(map[string]kernel.Statistics)
	for _, name := range links {
		if s := c.f.spaces[namespace]; s != nil && s.links[name] != nil {
			out[name] = kernel.Statistics{}
		}
	}
	return out, nil
}

func (c fakeContainer) Prefixes(ctx context.Context, namespace string) ([]netip.Prefix, error) {
	routes, err := c.Subnets(ctx, namespace)
	var out []netip.Prefix
	for _, r := range routes {
		out = append(out, r.Destination)
	}
	return out, err
}

func (c fakeContainer) Subnets(_ context.Context, namespace string) ([]netstate.Route, error) {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	s := c.f.spaces[namespace]
	if s == nil {
		return nil, cnm.E("look for routes", cnm.NotFound, fmt.Errorf("namespace %q: does not exist", namespace))
	}
	var out []netstate.Route
	for _, a := range s.addrs {
		out = append(out, netstate.Route{Destination: a.Prefix.Masked(), Link: a.Link})
	}
	for _, r := range s.routes {
		if !r.IsDefault() {
			out = append(out, r)
		}
	}
	return out, nil
}

// Listen listens on an ephemeral port of the real machine, since a fake namespace carries no traffic.
func (c fakeContainer) Listen(_ context.Context, namespace string, address netip.AddrPort) (net.PacketConn, net.Listener, error) {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	if c.f.spaces[namespace] == nil {
		return nil, nil, cnm.E("listen", cnm.NotFound, fmt.Errorf("namespace %q: does not exist", namespace))
	}
	c.f.spaces[namespace].links["lo"].Down = false
	packets, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	streams, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, nil, errors.Join(err, packets.Close())
	}
	c.f.spaces[namespace].applyTable(netstate.RedirectTo(address, packets.LocalAddr(), streams.Addr()))
	return packets, streams, nil
}

// Resume redirects the address to the given sockets in the fake namespace. It does not check which namespace the
// sockets belong to, because the fake's Listen opens its sockets on the real machine.
func (c fakeContainer) Resume(ctx context.Context, namespace string, address netip.AddrPort, packets net.PacketConn, streams net.Listener) error {
	return c.f.Apply(ctx, netstate.Changes{{Verb: netstate.Add, Namespace: namespace, Object: netstate.RedirectTo(address, packets.LocalAddr(), streams.Addr())}})
}

func (c fakeContainer) ListenAhead(ctx context.Context, namespace string, address netip.Addr) (net.PacketConn, net.Listener, error) {
	return c.Listen(ctx, namespace, netip.AddrPortFrom(address, 0))
}

func (c fakeContainer) DialBehind(ctx context.Context, namespace, network, address string) (net.Conn, error) {
	return c.Dial(ctx, namespace, network, address)
}

func (fakeContainer) Balanced(context.Context, string) (map[netip.Addr]netip.Addr, error) {
	return nil, nil
}

func (fakeContainer) Forget(context.Context, string, kernel.Departed) error { return nil }

func (fakeContainer) Connections(context.Context, string, []netip.Addr) (int, error) { return 0, nil }

func (fakeContainer) Reset(context.Context, string, []netip.Addr) error { return nil }

func (fakeContainer) Run(context.Context, string, []string) error {
	return cnm.E("run", cnm.Unsupported, errors.New("a fake host has no programs"))
}

func (fakeContainer) BindTCP(context.Context, string, netip.AddrPort) (net.Listener, error) {
	return nil, cnm.E("listen", cnm.Unsupported, fmt.Errorf("a fake host has no traffic"))
}

func (fakeContainer) BindUDP(context.Context, string, netip.AddrPort) (net.PacketConn, error) {
	return nil, cnm.E("listen", cnm.Unsupported, fmt.Errorf("a fake host has no traffic"))
}

func (fakeContainer) Dial(context.Context, string, string, string) (net.Conn, error) {
	return nil, cnm.E("dial", cnm.Unsupported, fmt.Errorf("a fake host has no traffic"))
}

func (fakeContainer) Detains(context.Context, string, netip.AddrPort) (bool, error) {
	return false, nil
}

func (c fakeContainer) HasIPv6(_ context.Context, namespace string) (bool, error) {
	c.f.mu.Lock()
	defer c.f.mu.Unlock()
	s := c.f.spaces[namespace]
	return s != nil && !s.links["lo"].Down, nil
}
