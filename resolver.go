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
	"strings"
	"sync"
	"sync/atomic"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/kernel/datagram"
	"github.com/docker/libnetwork/types"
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

// DNSBackend answers a Resolver's lookups of local names. Its methods are called concurrently and must not block. Names
// are passed to them in lower case, with the trailing dot.
type DNSBackend interface {
	// ResolveName returns a name's addresses in one family, types.IPv4 or types.IPv6. If the name exists but has no
	// address in that family, it returns an empty list and true. The query is then not forwarded.
	ResolveName(name string, family int) ([]net.IP, bool)
	// ResolveIP returns the name for a reversed address, such as "2.0.0.10" for 10.0.0.2, or "".
	ResolveIP(reversed string) string
	// ResolveService returns a service's targets, and the address of each.
	ResolveService(name string) ([]*net.SRV, []net.IP)
	// ExecFunc runs f in the network namespace of the resolver's clients.
	ExecFunc(f func()) error
	// NdotsSet reports whether the user has set ndots. If so, unknown names without a dot are not forwarded.
	NdotsSet() bool
	// HandleQueryResp is called for each address in an upstream server's answer.
	HandleQueryResp(name string, ip net.IP)
}

// dnsAdapter adapts a legacy DNSBackend to the resolver.Backend interface.
type dnsAdapter struct{ DNSBackend }

func (b dnsAdapter) Answer(header dns.RR_Header) (answer, extra []dns.RR, known bool) {
	name := dns.CanonicalName(header.Name)
	switch header.Rrtype {
	case dns.TypeA, dns.TypeAAAA:
		family := types.IPv4
		if header.Rrtype == dns.TypeAAAA {
			family = types.IPv6
		}
		ips, exists := b.ResolveName(name, family)
		for _, ip := range ips {
			if record := addressRecord(header, header.Name, ip); record.Header().Rrtype == header.Rrtype {
				answer = append(answer, record)
			}
		}
		return answer, nil, exists || len(ips) > 0 || (dns.CountLabel(name) == 1 && b.NdotsSet())
	case dns.TypePTR:
		if reversed := strings.TrimSuffix(strings.TrimSuffix(name, ".in-addr.arpa."), ".ip6.arpa."); reversed != name {
			if host := b.ResolveIP(reversed); host != "" {
				answer = append(answer, &dns.PTR{Hdr: header, Ptr: dns.Fqdn(host)})
			}
		}
	case dns.TypeSRV:
		targets, ips := b.ResolveService(name)
		for i, t := range targets {
			answer = append(answer, &dns.SRV{Hdr: header, Priority: t.Priority, Weight: t.Weight, Port: t.Port, Target: dns.Fqdn(t.Target)})
			if i < len(ips) {
				extra = append(extra, addressRecord(header, dns.Fqdn(t.Target), ips[i]))
			}
		}
	}
	return answer, extra, len(answer) > 0 || b.knows(name)
}

// knows reports whether the backend knows the name, in either address family. A query for such a name is never
// forwarded upstream, even if it asks for a record type other than A or AAAA.
func (b dnsAdapter) knows(name string) bool {
	v4, exists4 := b.ResolveName(name, types.IPv4)
	v6, exists6 := b.ResolveName(name, types.IPv6)
	return exists4 || exists6 || len(v4)+len(v6) > 0
}

func addressRecord(header dns.RR_Header, name string, ip net.IP) dns.RR {
	header.Name, header.Rrtype = name, dns.TypeA
	if ip.To4() != nil {
		return &dns.A{Hdr: header, A: ip}
	}
	header.Rrtype = dns.TypeAAAA
	return &dns.AAAA{Hdr: header, AAAA: ip}
}

func (b dnsAdapter) Forwarded(record dns.RR) {
	switch record := record.(type) {
	case *dns.A:
		b.HandleQueryResp(dns.CanonicalName(record.Hdr.Name), record.A)
	case *dns.AAAA:
		b.HandleQueryResp(dns.CanonicalName(record.Hdr.Name), record.AAAA)
	}
}
