package nokernel

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

type namespaces struct{}

func noNamespaces() error { return Unsupported("network namespaces") }

func (namespaces) Create(context.Context, string) error                   { return noNamespaces() }
func (namespaces) Bind(context.Context, string, string) error             { return noNamespaces() }
func (namespaces) Identity(context.Context, string) (string, error)       { return "", noNamespaces() }
func (namespaces) Delete(context.Context, string) error                   { return nil }
func (namespaces) List(context.Context, string, string) ([]string, error) { return nil, nil }
func (namespaces) Alive(context.Context, string) (bool, error)            { return false, nil }

// HostPath returns "default", the key that the original libnetwork uses for the host's sandbox on systems other than
// Linux.
func (namespaces) HostPath() string { return "default" }

type container struct{}

// Subnets returns the subnets of the host's interfaces. Other routes are not read.
func (container) Subnets(_ context.Context, namespace string) (out []netstate.Route, _ error) {
	if namespace != "" {
		return nil, noNamespaces()
	}
	links, err := interfaceAddresses()
	if err != nil {
		return nil, cnm.E("list the host's interfaces", cnm.Internal, err)
	}
	for _, link := range slices.Sorted(maps.Keys(links)) {
		for _, p := range links[link] {
			if route := (netstate.Route{Destination: p.Masked(), Link: link}); p.Addr().IsGlobalUnicast() && !route.IsDefault() {
				out = append(out, route)
			}
		}
	}
	return out, nil
}

func (c container) Prefixes(ctx context.Context, namespace string) (out []netip.Prefix, _ error) {
	routes, err := c.Subnets(ctx, namespace)
	for _, route := range routes {
		out = append(out, route.Destination)
	}
	return out, err
}

func (container) Announce(context.Context, string, string, []netip.Addr) error { return noNamespaces() }

func (container) AnnounceOnBridge(context.Context, string, map[netip.Addr]netstate.MAC) error {
	return noNamespaces()
}

func (container) Statistics(context.Context, string, []string) (map[string]sys.Statistics, error) {
	return nil, noNamespaces()
}

func (container) Listen(context.Context, string, netip.AddrPort) (net.PacketConn, net.Listener, error) {
	return nil, nil, noNamespaces()
}

func (container) Resume(context.Context, string, netip.AddrPort, net.PacketConn, net.Listener) error {
	return noNamespaces()
}

func (container) ListenAhead(context.Context, string, netip.Addr) (net.PacketConn, net.Listener, error) {
	return nil, nil, noNamespaces()
}

func (container) BindTCP(context.Context, string, netip.AddrPort) (net.Listener, error) {
	return nil, noNamespaces()
}

func (container) BindUDP(context.Context, string, netip.AddrPort) (net.PacketConn, error) {
	return nil, noNamespaces()
}

func (container) Dial(context.Context, string, string, string) (net.Conn, error) {
	return nil, noNamespaces()
}

func (container) DialBehind(context.Context, string, string, string) (net.Conn, error) {
	return nil, noNamespaces()
}

func (container) Balanced(context.Context, string) (map[netip.Addr]netip.Addr, error) {
	return nil, noNamespaces()
}

func (container) Forget(context.Context, string, sys.Departed) error {
	return noNamespaces()
}

func (container) Connections(context.Context, string, []netip.Addr) (int, error) {
	return 0, noNamespaces()
}

func (container) Reset(context.Context, string, []netip.Addr) error { return noNamespaces() }

func (container) Run(context.Context, string, []string) error { return noNamespaces() }

func (container) Detains(context.Context, string, netip.AddrPort) (bool, error) {
	return false, noNamespaces()
}

func (container) HasIPv6(context.Context, string) (bool, error) { return false, noNamespaces() }
