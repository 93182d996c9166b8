package egress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// Port 90 is used throughout, because the server name of a connection to it is not checked.
var (
	open90   = []try{{"tcp", 90, true}, {"udp", 90, false}}
	closed90 = []try{{"tcp", 90, false}, {"udp", 90, false}}
)

// wantOf is like want, and also checks that why would say the same.
func (s *site) wantOf(c *engine.Container, to []netip.Addr, tries ...try) {
	s.Helper()

	protocols := map[string]netstate.Protocol{"tcp": netstate.TCP, "udp": netstate.UDP, "icmp": netstate.ICMP}
	for _, address := range to {
		for _, one := range tries {
			if verdict := s.engine.Egress.Judge(c.Sandbox().ID, protocols[one.protocol], netip.AddrPortFrom(address, one.port)); verdict.Allowed != one.reached {
				s.Errorf("%s: %+v: the evaluator allows it: %t", address, one, verdict.Allowed)
			}
		}
	}
	s.want(c.Namespace(), to, tries...)
}

func (s *site) setList(c *engine.Container, allow ...string) {
	s.Helper()
	fixture.OK(s, c.SetEgress(s.Context(), allow...))
}

func hostAddresses() []netip.Addr { return addresses(kerneltest.HostIPv4, kerneltest.HostIPv6) }

func TestAllowList(t *testing.T) {
	s := newSite(t, "")
	db := s.add("db", "db")
	job := s.add("job", "job", engine.WithEgress())

	s.resolve(job, "www.example.org.", dns.RcodeNameError)
	s.resolve(job, "db.", dns.RcodeNameError)
	s.resolve(job, "job.", dns.RcodeSuccess)
	s.wantOf(job, slices.Concat(remote(), db.Addresses()), closed90...)
	s.want(db.Namespace(), job.Addresses(), try{"tcp", 90, true})

	s.setList(job, "www.example.org:90", "name=db:90", private4+":90")
	s.resolve(job, "www.example.org.", dns.RcodeSuccess)
	s.resolve(job, "db.", dns.RcodeSuccess)
	s.wantOf(job, slices.Concat(remote(), db.Addresses(), addresses(private4)), open90...)
	s.wantOf(job, addresses(other4, other6), closed90...)
	s.wantNoDrift()

	// The list is the container's, not an endpoint's, and survives the engine.
	fixture.OK(t, job.Disconnect(t.Context(), s.network))
	s.wantNoDrift()
	fixture.OK(t, job.Connect(t.Context(), s.network))
	s.engine.Close()
	s.open()
	job, db = fixture.Must[*engine.Container](t)(s.engine.Container("job")), fixture.Must[*engine.Container](t)(s.engine.Container("db"))
	s.wantOf(job, db.Addresses(), open90...)
	s.wantOf(job, addresses(other4, other6), closed90...)

	fixture.OK(t, job.Delete(t.Context()))
	s.wantNoDrift()
}

func TestAllowListNamesOnlySomeNeighbours(t *testing.T) {
	s := newSite(t, "")
	job := s.add("job", "job", engine.WithEgress("app=db:90"))
	db := s.add("db", "db")
	backend := fixture.Must[*engine.Container](t)(s.engine.AddContainer(t.Context(), "pg",
		engine.WithNetwork(s.network, engine.WithEndpointLabel("app", "db"), engine.WithService("sql"), engine.WithAlias("mixed"))))
	other := fixture.Must[*engine.Container](t)(s.engine.AddContainer(t.Context(), "other",
		engine.WithNetwork(s.network, engine.WithService("secret"), engine.WithAlias("mixed"))))
	kerneltest.Serve(t, other.Namespace(), "other", 90)
	kerneltest.WaitIdle(t, s.engine)

	for name, rcode := range map[string]int{"db.": dns.RcodeSuccess, "sql.": dns.RcodeSuccess, "other.": dns.RcodeNameError, "secret.": dns.RcodeNameError} {
		s.resolve(job, name, rcode)
	}
	if got := fixture.Must[engine.Resolution](t)(s.engine.Resolve(job.Sandbox().ID, "mixed")).Addresses; !slices.Equal(got, backend.Addresses()) {
		t.Errorf("a shared alias resolves to %v, want only %v", got, backend.Addresses())
	}
	reverse := fixture.Must[string](t)(dns.ReverseAddr(other.Addresses()[0].String()))
	if reply := fixture.Must[*dns.Msg](t)(fixture.Query(job.Namespace(), "udp", reverse, dns.TypePTR)); len(reply.Answer) > 0 {
		t.Errorf("a reverse lookup reveals %v", reply.Answer)
	}

	s.wantOf(job, db.Addresses(), open90...)
	s.wantOf(job, other.Addresses(), closed90...)

	// The right does not pass with the address.
	address := db.Addresses()[0]
	fixture.OK(t, db.Delete(t.Context()))
	heir := fixture.Must[*engine.Container](t)(s.engine.AddContainer(t.Context(), "heir", engine.WithNetwork(s.network, engine.WithAddress(address.String()))))
	kerneltest.Serve(t, heir.Namespace(), "heir", 90)
	s.wantOf(job, []netip.Addr{address}, closed90...)
	s.wantNoDrift()
}

func TestAllMeansTheInternet(t *testing.T) {
	s := newSite(t, "")
	kerneltest.Serve(t, s.Host, "host", 90)
	public := fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), "public", engine.WithSubnet("198.19.0.0/24"), engine.WithSubnet("2001:db8:77::/64")))
	neighbour := s.add("neighbour", "other", engine.WithNetwork(public))
	job := s.add("job", "job", engine.WithEgress("all"), engine.WithNetwork(public))

	s.resolve(job, "any.example.org.", dns.RcodeSuccess)
	s.wantOf(job, remote(), try{"tcp", 90, true}, try{"udp", 90, true}, try{"icmp", 0, true})
	s.wantOf(job, slices.Concat(neighbour.Addresses(), hostAddresses(), addresses(private4, "198.19.0.1")), closed90...)

	_, err := kerneltest.Ask(job.Namespace(), "tcp", kerneltest.HostIPv4+":90", kerneltest.Limit)
	if !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a connection to the host's public address: got %v, want it refused", err)
	}

	s.setList(job, "all:90", kerneltest.HostIPv4+":90")
	s.wantOf(job, append(remote(), hostAddresses()[0]), open90...)
	s.wantNoDrift()
}

func TestAllowListAndPolicyMustBothAllow(t *testing.T) {
	s := newSite(t, "")
	db, cache := s.add("db", "db"), s.add("cache", "cache")
	job := s.add("job", "job", engine.WithEgress("name=db", "name=cache", "www.example.org", other4))
	others := addresses(other4, other6)

	s.create("some", "app=job", "app=db:90", "all:90/udp", private4)
	s.resolve(job, "www.example.org.", dns.RcodeSuccess)
	s.resolve(job, "edge.example.org.", dns.RcodeNameError)
	s.wantOf(job, db.Addresses(), try{"tcp", 90, true})
	s.wantOf(job, append(cache.Addresses(), remote()...), try{"tcp", 90, false}, try{"udp", 90, true})
	s.wantOf(job, addresses(private4, other6), closed90...)

	s.setList(job, "all")
	s.remove("some")
	s.create("name", "app=job", "www.example.org:90", other4+":90", private4)
	s.resolve(job, "www.example.org.", dns.RcodeSuccess)
	s.resolve(job, "edge.example.org.", dns.RcodeNameError)
	s.wantOf(job, append(remote(), others[0]), open90...)
	s.wantOf(job, addresses(private4, other6), closed90...)
	s.wantNoDrift()

	s.remove("name")
	s.wantOf(job, others, try{"tcp", 90, true})
	s.wantNoDrift()
}

// dialEcho opens a connection from a namespace to a new echo server in another.
func dialEcho(t *testing.T, from, server string, to netip.AddrPort) net.Conn {
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(server, func() (err error) { listener, err = net.Listen("tcp", to.String()); return err }))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()

	var conn net.Conn
	fixture.OK(t, kerneltest.Do(from, func() (err error) { conn, err = net.DialTimeout("tcp", to.String(), kerneltest.Limit); return err }))
	t.Cleanup(func() { _ = conn.Close() })
	fixture.OK(t, echo(conn))
	return conn
}

func echo(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(kerneltest.Limit))
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}

func TestSetEgressResetsConnections(t *testing.T) {
	for name, options := range map[string][]engine.ContainerOption{
		"with a list":    {engine.WithEgress("www.example.org:91", "www.example.org:90/udp", "name=db", other4)},
		"without a list": nil, // its connections to the neighbour are on the fast path
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, "")
			db, job := s.add("db", "db"), s.add("job", "job", options...)
			s.resolve(job, "www.example.org.", dns.RcodeSuccess)
			at := netip.AddrPortFrom

			var ended []net.Conn
			for i := range 2 {
				ended = append(ended, dialEcho(t, job.Namespace(), s.Remote, at(remote()[i], 91)), dialEcho(t, job.Namespace(), db.Namespace(), at(db.Addresses()[i], 91)))
			}
			kept := []net.Conn{
				dialEcho(t, job.Namespace(), s.Remote, at(addresses(other4)[0], 92)),
				dialEcho(t, job.Namespace(), db.Namespace(), at(db.Addresses()[0], 92)),
				dialEcho(t, db.Namespace(), job.Namespace(), at(job.Addresses()[0], 93)),
				dialEcho(t, s.Host, job.Namespace(), at(job.Addresses()[0], 94)),
			}
			var datagrams net.Conn
			fixture.OK(t, kerneltest.Do(job.Namespace(), func() (err error) { datagrams, err = net.Dial("udp", kerneltest.RemoteIPv4+":90"); return err }))
			defer datagrams.Close() //nolint:errcheck // a test
			fixture.OK(t, echo(datagrams))

			s.setList(job, other4+":92", "name=db:92")
			for _, conn := range ended {
				if err := echo(conn); !errors.Is(err, syscall.ECONNABORTED) {
					t.Errorf("%s: got %v, want the connection aborted", conn.RemoteAddr(), err)
				}
			}
			for _, conn := range kept {
				if err := echo(conn); err != nil {
					t.Errorf("%s: %v", conn.RemoteAddr(), err)
				}
			}

			_, _ = datagrams.Write([]byte{1})
			_ = datagrams.SetDeadline(time.Now().Add(silence))
			if _, err := datagrams.Read(make([]byte, 100)); err == nil {
				t.Error("an open UDP flow continues")
			}
		})
	}
}

func TestSetEgressEndsFlowsToNeighbours(t *testing.T) {
	for _, brNetfilter := range []string{"0", "1"} {
		t.Run("br_netfilter="+brNetfilter, func(t *testing.T) {
			s := newSite(t, "")
			fixture.Run(t, s.Host, "sysctl", "-q", "net.bridge.bridge-nf-call-iptables="+brNetfilter, "net.bridge.bridge-nf-call-ip6tables="+brNetfilter)
			db, job := s.add("db", "db"), s.add("job", "job", engine.WithEgress("name=db"))

			dial := func(from, to *engine.Container, port uint16) (flows []net.Conn) {
				for _, address := range to.Addresses() {
					conn := fixture.Must[net.Conn](t)(from.DialContext(t.Context(), "udp", netip.AddrPortFrom(address, port).String()))
					t.Cleanup(func() { _ = conn.Close() })
					fixture.OK(t, echo(conn))
					flows = append(flows, conn)
				}
				return flows
			}
			ended, kept := dial(job, db, 90), append(dial(job, db, 80), dial(db, job, 90)...)

			s.setList(job, "name=db:80/udp")
			for _, conn := range ended {
				_ = conn.SetDeadline(time.Now().Add(silence))
				_, _ = io.Copy(io.Discard, conn) // the rest of the earlier answer

				_ = conn.SetDeadline(time.Now().Add(silence))
				_, _ = conn.Write([]byte{1})
				if _, err := conn.Read(make([]byte, 100)); err == nil {
					t.Errorf("the flow to %s continues", conn.RemoteAddr())
				}
			}
			for _, conn := range kept {
				if err := echo(conn); err != nil {
					t.Errorf("%s: %v", conn.RemoteAddr(), err)
				}
			}
		})
	}
}

func TestAllowListRefusesNamesBehindAnotherGateway(t *testing.T) {
	s := newSite(t, "")
	ctx, names := t.Context(), engine.WithEgress("pypi.org:443")
	job := s.add("job", "job", names)

	for _, n := range []*engine.Network{
		fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(ctx, "lan", engine.WithOption("com.docker.network.bridge.inhibit_ipv4", "true"))),
		fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(ctx, "routed", engine.WithSubnet("10.77.0.0/24"), engine.WithOption("DefaultGatewayIPv4", "10.77.0.254"))),
	} {
		_, addErr := s.engine.AddContainer(ctx, "new", names, engine.WithNetwork(n))
		byAddress := fixture.Must[*engine.Container](t)(s.engine.AddContainer(ctx, "on-"+n.Name, engine.WithEgress(other4), engine.WithNetwork(n)))
		for i, err := range []error{addErr, job.Connect(ctx, n), byAddress.SetEgress(ctx, "pypi.org:443")} {
			if !errors.Is(err, engine.Unsupported) || !strings.Contains(err.Error(), "is not this host") {
				t.Errorf("%s, call %d: got %v, want a refusal for the gateway", n.Name, i, err)
			}
		}
	}
}

func TestAllowListRefusesWhatItCannotFilter(t *testing.T) {
	s := newSite(t, "")
	ctx := t.Context()
	ensure := func(name string, options ...engine.NetworkOption) *engine.Network {
		return fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(ctx, name, options...))
	}
	job := s.add("job", "job", engine.WithEgress("all"))

	for _, n := range []*engine.Network{
		ensure("direct", engine.WithDriver("macvlan"), engine.WithOption("parent", kerneltest.LanLink), engine.WithSubnet("10.77.0.0/24")),
		ensure("unchecked", engine.WithOption("com.docker.network.bridge.source_check", "false")),
	} {
		_, addErr := s.engine.AddContainer(ctx, "new", engine.WithEgress(), engine.WithNetwork(s.network), engine.WithNetwork(n))
		free := fixture.Must[*engine.Container](t)(s.engine.AddContainer(ctx, "on-"+n.Name, engine.WithNetwork(n)))
		for i, err := range []error{addErr, job.Connect(ctx, n), free.SetEgress(ctx)} {
			if !errors.Is(err, engine.Unsupported) {
				t.Errorf("%s, call %d: got %v, want Unsupported", n.Name, i, err)
			}
		}
	}

	if _, err := s.engine.AddContainer(ctx, "new", engine.WithEgress(), engine.WithNamespace(s.Remote)); !errors.Is(err, engine.Unsupported) {
		t.Errorf("a namespace with a link of its own: got %v, want Unsupported", err)
	}
	waiting := fixture.Must[*engine.Container](t)(s.engine.AddContainer(ctx, "waiting", engine.WithEgress(), engine.AwaitNamespace(), engine.WithNetwork(s.network)))
	if err := waiting.SetNamespace(ctx, s.Remote); !errors.Is(err, engine.Unsupported) {
		t.Errorf("such a namespace from a runtime: got %v, want Unsupported", err)
	}
	empty := kerneltest.NewNamespace(t)
	fixture.OK(t, waiting.SetNamespace(ctx, empty))
	s.want(empty, remote(), closed90...)

	if _, err := s.engine.AddContainer(ctx, "new", engine.WithEgress("example"), engine.WithNetwork(s.network)); !errors.Is(err, engine.Invalid) {
		t.Errorf("a malformed destination: got %v, want Invalid", err)
	}
	if _, err := s.engine.Container("new"); !errors.Is(err, engine.NotFound) {
		t.Errorf("a refused container remains: %v", err)
	}
}

func TestAllowListsChangeConcurrently(t *testing.T) {
	s := newSite(t, "")
	var group sync.WaitGroup
	for i := range 12 {
		group.Go(func() {
			next := fmt.Sprintf("name=job%d:90", (i+1)%12)
			c, err := s.engine.AddContainer(t.Context(), fmt.Sprint("job", i), engine.WithEgress(next, "all:80"), engine.WithNetwork(s.network))
			if err == nil && i%3 == 0 {
				err = c.SetEgress(t.Context(), "name=job1")
			} else if err == nil && i%3 == 2 {
				err = c.Delete(t.Context())
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	s.wantNoDrift()
}

func TestFlowsOfAJob(t *testing.T) {
	s := newSite(t, "")
	s.engine.Flows.Enable()

	describe := func(c *engine.Container) (lines []string) {
		for _, f := range fixture.Must[[]engine.Flow](t)(c.Flows(context.Background())) {
			lines = append(lines, engine.DescribeFlow(f.To.Name(), uint8(f.Protocol), f.Port, f.IsDenied()))
		}
		slices.Sort(lines)
		return slices.Compact(lines)
	}

	job := s.add("job", "job", engine.WithEgress("www.example.org:90"))
	s.resolve(job, "www.example.org.", dns.RcodeSuccess)
	s.resolve(job, "edge.example.org.", dns.RcodeNameError)
	s.want(job.Namespace(), remote(), try{"tcp", 90, true}, try{"tcp", 91, false})
	if traffic, err := job.Statistics(t.Context()); err != nil || traffic.TxPackets < 4 || traffic.RxBytes == 0 {
		t.Errorf("the counters are %+v, %v", traffic, err)
	}
	fixture.OK(t, job.Delete(t.Context()))

	successor := s.add("job", "job", engine.WithEgress())
	s.resolve(successor, "edge.example.org.", dns.RcodeNameError)

	want := []string{"edge.example.org (DNS) denied", "www.example.org:90/tcp allowed", "www.example.org:91/tcp denied"}
	if got := describe(job); !slices.Equal(got, want) {
		t.Errorf("the ended job's flows are %q, want %q", got, want)
	}
	if got := describe(successor); !slices.Equal(got, want[:1]) {
		t.Errorf("its successor's flows are %q, want %q", got, want[:1])
	}
}

func TestTablesStayBetweenJobs(t *testing.T) {
	s := newSite(t, "")
	hasTables := func() bool {
		kerneltest.WaitIdle(t, s.engine)
		return strings.Contains(fixture.Run(t, s.Host, "nft", "list", "tables"), "-egress")
	}
	runJob := func() { fixture.OK(t, s.add("job", "job", engine.WithEgress()).Delete(t.Context())) }

	runJob()
	s.wantNoDrift()
	if !hasTables() {
		t.Error("the next job must create the egress tables again")
	}

	s.engine.Close()
	if left := fixture.Run(t, s.Host, "nft", "list", "tables"); strings.Contains(left, "-egress") {
		t.Errorf("a closed engine leaves %s", left)
	}

	s.open()
	runJob()
	if fixture.OK(t, s.engine.DeleteNetwork(t.Context(), s.network)); hasTables() {
		t.Error("the egress tables outlast the last network")
	}
}
