// Package resolver is a DNS server that answers from a View and forwards other queries.
//
// Deprecated: Every sandbox has such a server. For a standalone one, use libnetwork.NewResolver.
package resolver

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
)

// Types of the DNS server. A Server answers queries from a View, which is an ordered list of Names, and passes all
// other queries to a Forwarder.
//
//nolint:revive // each type is documented where it is defined
type (
	ForwarderStatistics = resolver.ForwarderStatistics
	Forwarder           = resolver.Forwarder
	Record              = resolver.Record
	Service             = resolver.Service
	Names               = resolver.Names
	View                = resolver.View
	Target              = resolver.Target
	Statistics          = resolver.Statistics
	Server              = resolver.Server
)

// Upstream is a name server to forward to.
type Upstream struct {
	Address netip.AddrPort
	// Dial connects to Address. Nil means a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Key identifies the network namespace from which Dial connects. Upstreams with the same Key and Address share
	// cached answers.
	Key string
}

// ForwarderOptions configure a Forwarder. Zero values select the defaults.
type ForwarderOptions struct {
	// CacheSize is the maximum number of cached answers; a negative value disables the cache. CacheBytes is the maximum
	// memory use of the cache, in bytes.
	CacheSize, CacheBytes int
	// MaxTTL limits how long an answer is cached.
	MaxTTL time.Duration
	// Timeout is how long to wait for an answer before the next attempt.
	Timeout time.Duration
	// Attempts is the number of attempts for each upstream server.
	Attempts int
	// Deadline limits the total time of a query.
	Deadline time.Duration
	// MaxInFlight is the maximum number of concurrent queries. MaxSockets is the maximum total number of sockets to
	// upstream servers.
	MaxInFlight, MaxSockets int
	Log                     *slog.Logger
}

// Options configure a Server. Only View is required.
type Options struct {
	// View is called for each query and must not block.
	View func() *View
	// TTL is the TTL of answers from the view. Zero means one second, and a negative value means a TTL of zero.
	TTL time.Duration
	// Upstreams returns the servers to forward a query to, and must not block. Without upstreams or a Forwarder,
	// unknown names get SERVFAIL.
	Upstreams func() []Upstream
	Forwarder *Forwarder
	// MaxConcurrent is the maximum number of queries that may wait for upstream servers at once. MaxConnections is the
	// maximum number of concurrent TCP connections.
	MaxConcurrent, MaxConnections int
	Log                           *slog.Logger
}

// NewNames returns the DNS names of one network, built from its records and services. Reverse queries for addresses
// within the prefixes are answered locally, and never forwarded.
func NewNames(records []Record, services []Service, prefixes []netip.Prefix) *Names {
	return resolver.NewNames(records, services, prefixes)
}

// NewView combines several sets of DNS names into one view. A query is answered from the first set that has a record of
// that name and type; the private set is searched first, and then the networks in order.
func NewView(private *Names, networks ...*Names) *View { return resolver.NewView(private, networks...) }

// NewForwarder returns a forwarder that servers can share. The caller must close it.
func NewForwarder(o ForwarderOptions) *Forwarder {
	return resolver.NewForwarder(resolver.ForwarderOptions{
		CacheSize: o.CacheSize, CacheBytes: o.CacheBytes, MaxTTL: o.MaxTTL, Timeout: o.Timeout, Attempts: o.Attempts,
		Wait: o.Deadline, Deadline: o.Deadline, MaxInFlight: o.MaxInFlight, MaxSockets: o.MaxSockets, Log: o.Log,
	})
}

// Serve starts a DNS server on the given UDP and TCP sockets, either of which may be nil. The server runs until its
// Close method is called, which also closes the sockets.
func Serve(udp net.PacketConn, tcp net.Listener, o Options) *Server {
	options := resolver.Options{
		View: o.View, TTL: o.TTL, Forwarder: o.Forwarder, MaxConcurrent: o.MaxConcurrent, MaxConnections: o.MaxConnections, Log: o.Log,
	}
	if o.Upstreams != nil {
		options.Upstreams = func() (out []resolver.Upstream) {
			for _, u := range o.Upstreams() {
				out = append(out, resolver.Upstream{Address: u.Address, Dial: u.Dial, Key: u.Key})
			}
			return out
		}
	}
	if udp == nil {
		return resolver.Serve(nil, tcp, options)
	}
	return resolver.Serve(datagram.New(udp), tcp, options)
}
