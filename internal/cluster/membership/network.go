package membership

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"slices"
)

// Network abstracts a host's TCP stack. Programs use HostNetwork; tests use an in-memory implementation.
type Network interface {
	// Dial opens a TCP connection to host:port.
	Dial(ctx context.Context, address string) (net.Conn, error)
	// Listen is as net.Listen.
	Listen(network, address string) (net.Listener, error)
	// Addresses returns the addresses of the host's links, with their prefix lengths.
	Addresses() []netip.Prefix
}

// HostNetwork is the TCP stack of this process.
type HostNetwork struct{}

// Dial implements Network.
func (HostNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Listen implements Network.
func (HostNetwork) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// Addresses implements Network. It returns none if they cannot be read.
func (HostNetwork) Addresses() (out []netip.Prefix) {
	all, _ := net.InterfaceAddrs()
	for _, address := range all {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil {
			out = append(out, prefix)
		}
	}
	return out
}

// IsLocal reports whether an address is on a link of the host.
func IsLocal(n Network, address netip.Addr) bool {
	return slices.ContainsFunc(n.Addresses(), func(own netip.Prefix) bool { return own.Addr() == address.Unmap() })
}

// IsOnLink reports whether an address is in the subnet of a link of the host.
func IsOnLink(n Network, address netip.Addr) bool {
	return slices.ContainsFunc(n.Addresses(), func(own netip.Prefix) bool { return own.Contains(address.Unmap()) })
}

// Client makes requests to other hosts with the credentials in a directory.
type Client struct {
	Directory
	Network Network
}

// Client returns a client on the TCP stack of this process.
func (f Directory) Client() Client { return Client{f, HostNetwork{}} }

// handshake dials address on n and completes a TLS handshake, like tls.Dialer.
func handshake(ctx context.Context, n Network, address string, configuration *tls.Config) (*tls.Conn, error) {
	plain, err := n.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if configuration.ServerName == "" {
		configuration = configuration.Clone()
		configuration.ServerName, _, _ = net.SplitHostPort(address) // Dial has accepted it
	}
	conn := tls.Client(plain, configuration)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // the handshake's error says more
		return nil, err
	}
	return conn, nil
}
