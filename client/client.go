package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// Defaults for the daemon's address.
const (
	// DefaultAddress is where a daemon listens by default.
	DefaultAddress = apiconn.DefaultAddress
	// DefaultHost is used for a TCP address that names no host, such as "tcp://".
	DefaultHost = apiconn.DefaultHost
	// DefaultPort is used for a TCP address that names no port.
	DefaultPort = apiconn.DefaultPort
)

// Client talks to one daemon. It is safe for concurrent use, and reuses connections between requests; Close closes
// them.
type Client struct {
	place     apiconn.Place
	base      url.URL
	token     string
	http      *http.Client
	transport *http.Transport
}

// Option configures a Client in New.
type Option func(*Client) error

// WithTLS enables TLS on TCP connections. An empty ServerName defaults to the host in the daemon's address.
func WithTLS(configuration *tls.Config) Option {
	return func(c *Client) error {
		if c.place.Network != "tcp" {
			return errors.New("TLS is not supported on a Unix socket; omit it, or use tcp://")
		}
		c.base.Scheme = "https"
		c.transport.TLSClientConfig = configuration.Clone()
		return nil
	}
}

// WithTLSFiles is like WithTLS, but takes the paths of PEM files. The authority file holds the CA that signed the
// daemon's certificate; an empty path means the system's root CAs. The certificate and key files identify the client.
// Both paths may be empty if the daemon does not require a client certificate.
func WithTLSFiles(authority, certificate, key string) Option {
	return func(c *Client) error {
		configuration := &tls.Config{MinVersion: tls.VersionTLS12}
		if authority != "" {
			text, err := os.ReadFile(authority)
			if err != nil {
				return err
			}
			configuration.RootCAs = x509.NewCertPool()
			if !configuration.RootCAs.AppendCertsFromPEM(text) {
				return fmt.Errorf("%q contains no PEM certificate", authority)
			}
		}
		if certificate != "" || key != "" {
			pair, err := tls.LoadX509KeyPair(certificate, key)
			if err != nil {
				return err
			}
			configuration.Certificates = []tls.Certificate{pair}
		}
		return WithTLS(configuration)(c)
	}
}

// WithToken sends a bearer token with each request, for daemons that require one over TCP. Unless the daemon is local,
// TLS is required so that the token cannot be intercepted.
func WithToken(token string) Option {
	return func(c *Client) error {
		c.token = token
		return nil
	}
}

// WithTransport wraps the client's http.RoundTripper, for example to log or modify requests.
func WithTransport(wrap func(http.RoundTripper) http.RoundTripper) Option {
	return func(c *Client) error {
		c.http.Transport = wrap(c.http.Transport)
		return nil
	}
}

// New returns a client for the daemon at address: unix:///path, or tcp://host:port, where host and port are optional.
// An empty address means DefaultAddress. It does not connect yet.
func New(address string, options ...Option) (*Client, error) {
	place, err := apiconn.Parse(address)
	if err != nil {
		return nil, err
	}
	if place.Network != "unix" {
		return newClient(place, nil, options)
	}

	return newClient(place, func(ctx context.Context) (net.Conn, error) {
		var dialer net.Dialer
		return dialer.DialContext(ctx, place.Network, place.Target)
	}, options)
}

// NewWithDialer returns a client for a daemon on another machine, whose Unix socket dial connects to, such as through
// SSH. The address only names the daemon in messages.
func NewWithDialer(address string, dial func(context.Context) (net.Conn, error), options ...Option) (*Client, error) {
	return newClient(apiconn.Place{Address: address, Network: apiconn.Tunneled}, dial, options)
}

// newClient returns a client that connects with dial, or by TCP if dial is nil.
func newClient(place apiconn.Place, dial func(context.Context) (net.Conn, error), options []Option) (*Client, error) {
	c := &Client{place: place, base: url.URL{Scheme: "http", Host: place.Target}, transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	if dial != nil {
		c.base.Host = "localhost"
		c.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	}
	c.http = &http.Client{Transport: c.transport}
	for _, option := range options {
		if err := option(c); err != nil {
			return nil, cnm.E(fmt.Sprintf("client of the daemon at %s", place.Address), cnm.Invalid, err)
		}
	}
	if c.token != "" && c.base.Scheme == "http" && !c.Local() {
		return nil, cnm.E(fmt.Sprintf("client of the daemon at %s", place.Address), cnm.Invalid, errors.New("the token would be sent unencrypted; enable TLS"))
	}
	return c, nil
}

// Address returns the daemon's address, as it was passed to New.
func (c *Client) Address() string { return c.place.Address }

// Local reports whether the daemon is on this machine, that is, reached through a Unix socket or a loopback address.
func (c *Client) Local() bool {
	if c.place.Network == apiconn.Tunneled {
		return false
	}
	if c.place.Network == "unix" || c.base.Hostname() == "localhost" {
		return true
	}
	address := net.ParseIP(c.base.Hostname())
	return address != nil && address.IsLoopback()
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.transport.CloseIdleConnections() }
