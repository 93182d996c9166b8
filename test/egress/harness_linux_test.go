package egress

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// Addresses of the remote machine, beside those of kerneltest: it has all of both subnets, and one that is private.
const (
	many4, many6   = "198.18.0.0/16", "2001:db8:9::/64"
	other4, other6 = "198.18.0.1", "2001:db8:9::1"
	private4       = "10.99.0.1"
	// silence is how long an answer is awaited that must not come.
	silence = 200 * time.Millisecond
)

// site is a host with the network "ci". Its neighbour is the DNS server, and the remote machine answers at ports 80 and 90.
type site struct {
	testing.TB
	*kerneltest.Lan
	config  engine.Config
	engine  *engine.Engine
	network *engine.Network
	// asked has the names that the DNS server was asked for, and serial counts the addresses that it has made up.
	asked  sync.Map
	serial atomic.Uint32
	// listeners are by namespace.
	listeners map[string]*net.TCPListener
}

// newLan returns a LAN whose remote machine has the addresses above.
func newLan(t testing.TB) *kerneltest.Lan {
	t.Helper()
	kerneltest.RequireRoot(t)
	lan := kerneltest.NewLan(t)
	for _, prefix := range []string{many4, many6, private4 + "/32"} {
		near, far := kerneltest.NeighborIPv4, kerneltest.RemoteIPv4
		if strings.Contains(prefix, ":") {
			near, far = kerneltest.NeighborIPv6, kerneltest.RemoteIPv6
		}
		lan.Route(t, "", prefix, near, kerneltest.LanLink)
		lan.Route(t, lan.Neighbor, prefix, far, "eth1")
		fixture.Run(t, lan.Remote, "sh", "-c", "ip link set lo up && ip route add local "+prefix+" dev lo")
	}
	return lan
}

func newSite(t testing.TB, backend string) *site {
	t.Helper()
	s := &site{TB: t, Lan: newLan(t), listeners: make(map[string]*net.TCPListener)}
	kerneltest.Serve(t, s.Remote, "remote", 80)
	kerneltest.Serve(t, s.Remote, "remote", 90)
	serveDNS(t, s.Neighbor, s.zone)
	s.config = engine.Config{DataDir: t.TempDir(), ExecRoot: fixture.RunFolder(t), HostNamespace: s.Host, Firewall: backend, Log: slog.New(slog.DiscardHandler)}
	s.open()
	t.Cleanup(func() {
		for _, c := range s.engine.Containers() {
			fixture.OK(t, c.Delete(context.Background()))
		}
		s.engine.Close()
	})
	s.network = fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), "ci", engine.WithIPv6()))
	return s
}

func (s *site) open() { s.engine = fixture.Must[*engine.Engine](s)(engine.Open(s.Context(), s.config)) }

func serveDNS(t testing.TB, neighbor string, zone func(dns.Question) []dns.RR) {
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(neighbor, func() (err error) {
		packets, err = net.ListenPacket("udp", kerneltest.NeighborIPv4+":53")
		return err
	}))
	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		reply := new(dns.Msg).SetReply(query)
		reply.Answer = zone(query.Question[0])
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = server.ActivateAndServe() }()
	t.Cleanup(func() { _ = packets.Close() })
}

// zone answers by the first label, with a TTL of 1.
func (s *site) zone(q dns.Question) []dns.RR {
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: 1}
	}
	address := func(name, four, six string) dns.RR {
		if q.Qtype == dns.TypeAAAA {
			return &dns.AAAA{Hdr: header(name, q.Qtype), AAAA: net.ParseIP(six)}
		}
		return &dns.A{Hdr: header(name, dns.TypeA), A: net.ParseIP(four)}
	}
	alias := func(name, target string) dns.RR { return &dns.CNAME{Hdr: header(name, dns.TypeCNAME), Target: target} }
	s.asked.Store(q.Name, true)
	switch first, _, _ := strings.Cut(strings.ToLower(q.Name), "."); first {
	case "www":
		return []dns.RR{
			alias(q.Name, "a.cdn.test."), alias("a.cdn.test.", "edge.cdn.test."), address("edge.cdn.test.", kerneltest.RemoteIPv4, kerneltest.RemoteIPv6),
			address("unrelated.test.", other4, other6),
		}
	case "alias":
		return []dns.RR{alias(q.Name, "edge.cdn.test.")}
	case "edge":
		return []dns.RR{address(q.Name, kerneltest.RemoteIPv4, kerneltest.RemoteIPv6)}
	case "four", "six": // these have only one IP family
		if (first == "six") != (q.Qtype == dns.TypeAAAA) {
			return nil
		}
		return []dns.RR{address(q.Name, kerneltest.RemoteIPv4, kerneltest.RemoteIPv6)}
	case "private":
		return []dns.RR{address(q.Name, private4, "fd99::1")}
	}
	n := s.serial.Add(1)%65000 + 256
	six := netip.MustParsePrefix(many6).Addr().As16()
	six[14], six[15] = byte(n>>8), byte(n)
	return []dns.RR{address(q.Name, net.IPv4(198, 18, six[14], six[15]).String(), netip.AddrFrom16(six).String())}
}

// add starts a container with the label app that answers at ports 80 and 90.
func (s *site) add(name, app string, more ...engine.ContainerOption) *engine.Container {
	s.Helper()
	more = append(more, engine.WithNetwork(s.network, engine.WithEndpointLabel("app", app), engine.WithAlias(app+"s")), engine.WithDNS(kerneltest.NeighborIPv4))
	c := fixture.Must[*engine.Container](s)(s.engine.AddContainer(s.Context(), name, more...))
	kerneltest.Serve(s, c.Namespace(), name, 80)
	kerneltest.Serve(s, c.Namespace(), name, 90)
	return c
}

func (s *site) policy(name, selector string, allow ...string) engine.Policy {
	s.Helper()
	return fixture.Must[engine.Policy](s)(engine.NewEgressPolicy(name, selector, allow...))
}

func (s *site) create(name, selector string, allow ...string) {
	s.Helper()
	fixture.OK(s, s.engine.CreatePolicy(s.Context(), s.network, s.policy(name, selector, allow...)))
}

func (s *site) remove(name string) {
	s.Helper()
	fixture.OK(s, s.engine.DeletePolicy(s.Context(), s.network, name))
}

// try is a protocol and a port, and whether they are to be answered.
type try struct {
	protocol string
	port     uint16
	reached  bool
}

// want sends from a namespace to all addresses at once.
func (s *site) want(from string, to []netip.Addr, tries ...try) {
	s.Helper()
	var group sync.WaitGroup
	for _, address := range to {
		for _, one := range tries {
			group.Go(func() {
				limit, err := silence, error(nil)
				if one.reached {
					limit = kerneltest.Limit / 3
				}
				if one.protocol == "icmp" {
					err = kerneltest.PingWithin(from, address, limit)
				} else {
					_, err = kerneltest.Ask(from, one.protocol, netip.AddrPortFrom(address, one.port).String(), limit)
				}
				if (err == nil) != one.reached {
					s.Errorf("%s: %+v: error %v", address, one, err)
				}
			})
		}
	}
	group.Wait()
	if s.Failed() {
		s.Fatal("stopped here")
	}
}

func addresses(texts ...string) (out []netip.Addr) {
	for _, text := range texts {
		out = append(out, netip.MustParseAddr(text))
	}
	return out
}

func remote() []netip.Addr { return addresses(kerneltest.RemoteIPv4, kerneltest.RemoteIPv6) }

// resolve asks for both families, and wants a response code.
func (s *site) resolve(c *engine.Container, name string, rcode int) {
	s.Helper()
	for network, kind := range map[string]uint16{"udp": dns.TypeA, "tcp": dns.TypeAAAA} {
		if reply, err := fixture.Query(c.Namespace(), network, name, kind); err != nil || reply.Rcode != rcode {
			s.Fatalf("%s by %s: %v, %v; want %s", name, network, reply, err, dns.RcodeToString[rcode])
		}
	}
}

func (s *site) wantNoDrift() {
	s.Helper()
	kerneltest.WaitIdle(s, s.engine)
	if found, err := s.engine.Repair(s.Context(), engine.RepairOptions{DryRun: true}); err != nil || len(found) > 0 {
		s.Errorf("the kernel differs from the records: %v, %+v", err, found)
	}
}

// first resolves a name by an open socket, and connects to its address. One lost SYN takes a second.
func first(resolver *dns.Conn, name string, kind uint16) error {
	reply, _, err := (&dns.Client{Timeout: kerneltest.Limit}).ExchangeWithConn(new(dns.Msg).SetQuestion(name, kind), resolver)
	if err != nil {
		return err
	}
	if len(reply.Answer) == 0 {
		return &net.DNSError{Name: name, Err: dns.RcodeToString[reply.Rcode]}
	}
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(dns.Field(reply.Answer[0], 1), "80"), kerneltest.Limit)
	if err != nil {
		return err
	}
	return conn.Close()
}
