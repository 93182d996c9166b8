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
	// Listen opens a listener, like net.Listen.
	Listen(network, address string) (net.Listener, error)
	// Addresses returns the addresses of the host's links, with their prefix lengths.
	Addresses() []netip.Prefix
}

// HostNetwork is the TCP stack of this process.
type HostNetwork struct{}

// Dial opens a TCP connection to host:port with a net.Dialer.
func (HostNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// Listen calls net.Listen.
func (HostNetwork) Listen(network, address string) (net.Listener, error) {
	return net.Listen(network, address)
}

// Addresses returns the addresses of the host's interfaces, or nil if they cannot be read.
func (HostNetwork) Addresses() (out []netip.Prefix) {
	all, _ := net.InterfaceAddrs()
	for _, address := range all {
		if prefix, err := netip.ParsePrefix(address.String()); err == nil {
			out = append(out, prefix)
		}
	}
	return out
}

// IsLocal reports whether an address is assigned to one of the host's interfaces.
func IsLocal(n Network, address netip.Addr) bool {
	return slices.ContainsFunc(n.Addresses(), func(own netip.Prefix) bool { return own.Addr() == address.Unmap() })
}

// IsOnLink reports whether an address is in the subnet of one of the host's interfaces.
func IsOnLink(n Network, address netip.Addr) bool {
	return slices.ContainsFunc(n.Addresses(), func(own netip.Prefix) bool { return own.Contains(address.Unmap()) })
}

// Client makes requests to other hosts with the credentials in a directory.
type Client struct {
	Directory
	Network Network
}

// Client returns a Client that uses the directory's credentials and the real network.
func (f Directory) Client() Client { return Client{f, HostNetwork{}} }

// handshake opens a TLS connection to the address, like tls.Dialer, but dials through the given Network.
func handshake(ctx context.Context, n Network, address string, configuration *tls.Config) (*tls.Conn, error) {
	plain, err := n.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if configuration.ServerName == "" {
		configuration = configuration.Clone()
		configuration.ServerName, _, _ = net.SplitHostPort(address) // cannot fail: Dial accepted the address
	}
	conn := tls.Client(plain, configuration)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // the handshake error is more useful
		return nil, err
	}
	return conn, nil
}
