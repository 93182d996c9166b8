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

// Where a daemon listens by default: DefaultAddress, and the host and port that an
// address such as "tcp://" leaves out.
const (
	DefaultAddress = apiconn.DefaultAddress
	DefaultHost    = apiconn.DefaultHost
	DefaultPort    = apiconn.DefaultPort
)

// Client asks one daemon. It is safe for concurrent use, and keeps connections between
// requests; Close closes them.
type Client struct {
	place     apiconn.Place
	base      url.URL
	token     string
	http      *http.Client
	transport *http.Transport
}

// Option changes a Client that is being made.
type Option func(*Client) error

// WithTLS encrypts connections by TCP. The configuration's ServerName, if it is empty, is
// the host of the address.
func WithTLS(configuration *tls.Config) Option {
	return func(c *Client) error {
		if c.place.Network == "unix" {
			return errors.New("TLS is not supported on a Unix socket; omit it, or use tcp://")
		}
		c.base.Scheme = "https"
		c.transport.TLSClientConfig = configuration.Clone()
		return nil
	}
}

// WithTLSFiles is WithTLS with files in PEM form: the authority that the daemon's
// certificate is signed by, and the client's own certificate and key. An empty authority
// means those of the system; certificate and key may be empty together, for a daemon that
// asks for none.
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

// WithToken sends a token with each request, for daemons that want one by TCP. Beyond this
// machine it needs TLS, since others could read it on the way.
func WithToken(token string) Option {
	return func(c *Client) error {
		c.token = token
		return nil
	}
}

// WithTransport wraps what sends the requests, to watch or change them.
func WithTransport(wrap func(http.RoundTripper) http.RoundTripper) Option {
	return func(c *Client) error {
		c.http.Transport = wrap(c.http.Transport)
		return nil
	}
}

// New returns a client of the daemon at an address: unix:///path, or tcp://host:port,
// where host and port may be left out. An empty address is DefaultAddress. It does not
// connect yet.
func New(address string, options ...Option) (*Client, error) {
	place, err := apiconn.Parse(address)
	if err != nil {
		return nil, err
	}
	c := &Client{place: place, base: url.URL{Scheme: "http", Host: place.Target}, transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	if place.Network == "unix" {
		c.base.Host = "localhost"
		c.transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, place.Network, place.Target)
		}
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

// Address returns where the daemon is, as it was given to New.
func (c *Client) Address() string { return c.place.Address }

// Local reports whether the daemon is on this machine: it is asked by a Unix socket or at
// a loopback address.
func (c *Client) Local() bool {
	if c.place.Network == "unix" || c.base.Hostname() == "localhost" {
		return true
	}
	address := net.ParseIP(c.base.Hostname())
	return address != nil && address.IsLoopback()
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.transport.CloseIdleConnections() }
