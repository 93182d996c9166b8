package libnetwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
)

const dnsPort = 53

// Resolver is a DNS server for standalone use. Users of a controller do not need one, because the controller starts a
// DNS server for each sandbox.
type Resolver interface {
	// SetupFunc returns a function that opens the UDP and TCP sockets. Call that function inside the network namespace
	// to be served; if it fails, Start returns the error. Port 0 means 53.
	SetupFunc(port int) func()
	Start() error
	// Stop closes the sockets. To start again, run SetupFunc first.
	Stop()
	// NameServer returns the address for the nameserver line of the clients' resolv.conf.
	NameServer() string
	// ResolverOptions returns the values for the options line of the clients' resolv.conf.
	ResolverOptions() []string
	// SetExtServers sets the upstream servers for queries that the backend does not answer.
	SetExtServers([]ExtDNSEntry)
}

// ExtDNSEntry is an upstream name server.
type ExtDNSEntry struct {
	// IPStr is the server's IP address, optionally with a port. The default port is 53.
	IPStr string
	// HostLoopback is true if the server must be queried from this process's network namespace, instead of from the
	// clients' namespace through DNSBackend.ExecFunc.
	HostLoopback bool
}

// NewResolver returns a DNS server that is to listen on the given IP address. If proxyDNS is true, the server forwards
// the queries that the backend does not answer. The resolverKey parameter only labels the server's log messages,
// typically with the path of its network namespace.
func NewResolver(address string, proxyDNS bool, resolverKey string, backend DNSBackend) Resolver {
	return &dnsServer{address: address, proxy: proxyDNS, backend: backend, log: slog.With("resolver", resolverKey), setupErr: errNoSockets}
}

var errNoSockets = errors.New("run the function that SetupFunc returns first")

type dnsServer struct {
	address   string
	proxy     bool
	backend   DNSBackend
	log       *slog.Logger
	upstreams atomic.Value // []resolver.Upstream

	mu sync.Mutex
	// setupErr says why the sockets are not open. Start then fails with this error. It is nil while they are open.
	setupErr  error
	udp       net.PacketConn
	tcp       net.Listener
	server    *resolver.Server
	forwarder *resolver.Forwarder
}

func (r *dnsServer) NameServer() string { return r.address }

func (r *dnsServer) ResolverOptions() []string { return []string{"ndots:0"} }

func (r *dnsServer) SetupFunc(port int) func() {
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.stop()
		r.setupErr = r.listen(cmp.Or(port, dnsPort))
	}
}

func (r *dnsServer) listen(port int) (err error) {
	if _, err := netip.ParseAddr(r.address); err != nil {
		return err
	}
	address := net.JoinHostPort(r.address, strconv.Itoa(port))
	if r.udp, err = net.ListenPacket("udp", address); err != nil {
		return err
	}
	if r.tcp, err = net.Listen("tcp", address); err != nil {
		return errors.Join(err, r.udp.Close())
	}
	return nil
}

func (r *dnsServer) Start() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.backend == nil:
		return errors.New("start resolver: the backend is nil")
	case r.setupErr != nil:
		return fmt.Errorf("start resolver: %w", r.setupErr)
	case r.server != nil:
		return nil
	}
	r.forwarder = resolver.NewForwarder(resolver.ForwarderOptions{Log: r.log})
	r.server = resolver.Serve(datagram.New(r.udp), r.tcp, resolver.Options{
		Backend: dnsAdapter{r.backend}, Forwarder: r.forwarder, Log: r.log,
		Upstreams: func() []resolver.Upstream {
			upstreams, _ := r.upstreams.Load().([]resolver.Upstream)
			return upstreams
		},
	})
	return nil
}

func (r *dnsServer) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stop()
}

// stop shuts down the server and closes its sockets. It ignores errors from Close: nothing is buffered, and a running
// server closes its sockets itself.
func (r *dnsServer) stop() {
	if r.server != nil {
		_, _ = r.server.Close(), r.forwarder.Close()
	}
	if r.setupErr == nil {
		_, _ = r.udp.Close(), r.tcp.Close()
	}
	r.server, r.setupErr = nil, errNoSockets
}

func (r *dnsServer) SetExtServers(servers []ExtDNSEntry) {
	if !r.proxy {
		return
	}
	var upstreams []resolver.Upstream
	for _, server := range servers {
		address, err := netip.ParseAddrPort(server.IPStr)
		if err != nil {
			address, err = netip.ParseAddrPort(net.JoinHostPort(server.IPStr, strconv.Itoa(dnsPort)))
		}
		switch {
		case err != nil:
			r.log.Error("skip an upstream name server that is not an IP address", "server", server.IPStr)
		case server.HostLoopback:
			upstreams = append(upstreams, resolver.Upstream{Address: address, Key: "host"})
		default:
			upstreams = append(upstreams, resolver.Upstream{Address: address, Key: "backend", Dial: r.dial})
		}
	}
	r.upstreams.Store(upstreams)
}

func (r *dnsServer) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	if failed := r.backend.ExecFunc(func() { conn, err = new(net.Dialer).DialContext(ctx, network, address) }); failed != nil {
		return nil, failed
	}
	return conn, err
}
