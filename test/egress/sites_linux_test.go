package egress

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// Two names of the remote machine. The first is allowed in these tests.
const ownSite, otherSite = "www.example.org", "edge.example.net"

// cdn serves every site at the remote machine: by TLS at ports 443 and 8443, and by plain HTTP at port 8080.
type cdn struct {
	*site
	// requested has the hosts of the requests that have arrived.
	requested sync.Map
}

func (s *site) serveCDN() *cdn {
	s.Helper()
	c := &cdn{site: s}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.requested.Store(r.Host, true)
		_, _ = io.WriteString(w, r.Host)
	})

	for _, port := range []int{443, 8443, 8080} {
		s.serveHTTP(port, handler)
	}

	return c
}

// serveHTTP starts a server on the remote machine. It uses TLS unless the port is 8080.
func (s *site) serveHTTP(port int, handler http.Handler) *httptest.Server {
	s.Helper()
	server := &httptest.Server{Config: &http.Server{Handler: handler, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}}
	fixture.OK(s, kerneltest.Do(s.Remote, func() (err error) { server.Listener, err = net.Listen("tcp", fmt.Sprint(":", port)); return err }))
	if port == 8080 {
		server.Start()
	} else {
		server.StartTLS()
	}
	s.Cleanup(func() { _ = server.Config.Close() })

	return server
}

// inPieces is a connection that sends each 100 bytes in a segment of their own.
type inPieces struct{ net.Conn }

func (c inPieces) Write(b []byte) (int, error) {
	for piece := range slices.Chunk(b, 100) {
		if _, err := c.Conn.Write(piece); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// visit is a request from a container.
type visit struct {
	// name is the site to ask for. If it is empty, TLS sends no server name.
	name      string
	port      uint16
	hasPieces bool
}

func (s *site) dial(from *engine.Container, to netip.AddrPort, limit time.Duration) (conn net.Conn, err error) {
	if err := kerneltest.Do(from.Namespace(), func() error { conn, err = net.DialTimeout("tcp", to.String(), limit); return err }); err != nil {
		return nil, err
	}
	s.Cleanup(func() { _ = conn.Close() })

	return conn, nil
}

// wrap returns the connection on which the visit's requests are sent.
func (v visit) wrap(conn net.Conn) net.Conn {
	if v.hasPieces {
		conn = inPieces{conn}
	}
	if v.port == 8080 {
		return conn
	}

	return tls.Client(conn, &tls.Config{ServerName: v.name, InsecureSkipVerify: true}) //nolint:gosec // the test's own server
}

// get sends a request for a site, and reads the answer.
func get(conn net.Conn, name string) error {
	if err := conn.SetDeadline(time.Now().Add(kerneltest.Limit)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(conn, "GET / HTTP/1.1\r\nCookie: %0500d\r\nHost: %s\r\n\r\n", 0, name); err != nil {
		return err
	}

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil && string(body) != name {
		err = fmt.Errorf("got the site %q", body)
	}

	return errors.Join(err, response.Body.Close())
}

// wantVisits makes each visit by both IP families. It wants them served, or else reset, and returns the connections.
func (c *cdn) wantVisits(from *engine.Container, isServed bool, visits ...visit) (open []net.Conn) {
	c.Helper()
	for _, address := range remote() {
		for _, v := range visits {
			conn := v.wrap(fixture.Must[net.Conn](c)(c.dial(from, netip.AddrPortFrom(address, v.port), kerneltest.Limit)))
			err := get(conn, v.name)
			if isReset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE); (err == nil) != isServed || isReset == isServed {
				c.Errorf("%+v at %s: error %v; want it served: %t", v, address, err, isServed)
			}
			open = append(open, conn)
		}
	}

	return open
}

func (c *cdn) wantNeverRequested(name string) {
	c.Helper()
	if _, has := c.requested.Load(name); has {
		c.Errorf("the server got a request for %s", name)
	}
}

func (c *cdn) wantStillServed(when string, open []net.Conn) {
	c.Helper()
	for _, conn := range open {
		if err := get(conn, ownSite); err != nil {
			c.Errorf("%s: the connection to %s: %v", when, conn.RemoteAddr(), err)
		}
	}
}

// everyWay returns visits to a site by TLS and by HTTP, whole and in pieces.
func everyWay(name string) []visit {
	return []visit{{name, 443, false}, {name, 443, true}, {name, 8443, false}, {name, 8080, false}, {name, 8080, true}}
}

func TestNameAllowsOnlyItsSite(t *testing.T) { eachHost(t, testSites) }

// Debian's kernels have the queue statement.
func TestNameAllowsOnlyItsSiteOnEveryKernel(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	testSites(newSite(t, ""))
}

func testSites(s *site) {
	c := s.serveCDN()
	kerneltest.Serve(s, s.Remote, "remote", 7)
	s.create("names", "app=build", ownSite, "elsewhere.example.org")
	build := s.add("build", "build")
	s.resolve(build, ownSite, dns.RcodeSuccess)
	s.resolve(build, "elsewhere.example.org", dns.RcodeSuccess)

	c.wantVisits(build, true, everyWay(ownSite)...)
	c.wantVisits(build, true, visit{name: "edge.cdn.test", port: 443}, visit{port: 8443}) // a CNAME target; no name on another port
	c.wantVisits(build, false, everyWay(otherSite)...)
	c.wantVisits(build, false, visit{port: 443}, visit{name: "elsewhere.example.org", port: 443}) // that name has another address
	c.wantNeverRequested(otherSite)
	s.want(build.Namespace(), remote(), try{"tcp", 7, true}, try{"udp", 7, true}, try{"icmp", 0, true})

	s.create("address", "app=build", kerneltest.RemoteIPv4+":443", "["+kerneltest.RemoteIPv6+"]:443")
	c.wantVisits(build, true, visit{name: otherSite, port: 443}, visit{port: 443})
	c.wantVisits(build, false, visit{name: otherSite, port: 8443})
}

func TestWhereNamesAreChecked(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()
	fixture.OK(t, kerneltest.Do(s.Remote, func() error { return serveUDP(t, 443) }))

	for i, one := range []struct {
		allow             []string
		isChecked, isQUIC bool
		port              uint16
	}{
		{allow: []string{ownSite + ":443"}, port: 443, isChecked: true},
		{allow: []string{"*.example.org:440-450"}, port: 443, isChecked: true},
		{allow: []string{ownSite}, port: 443, isChecked: true},
		{allow: []string{ownSite, ownSite + ":443/udp", ownSite + ":8443"}, port: 8443, isQUIC: true},
		{allow: []string{ownSite + ":443", "*:443"}, port: 443},
		{allow: []string{"*"}, port: 443, isQUIC: true},
	} {
		app := fmt.Sprint("app", i)
		s.create(app, "app="+app, one.allow...)
		job := s.add(app, app)
		s.resolve(job, ownSite, dns.RcodeSuccess)
		c.wantVisits(job, true, visit{name: ownSite, port: one.port})
		c.wantVisits(job, !one.isChecked, visit{name: otherSite, port: one.port})
		s.want(job.Namespace(), remote()[:1], try{"udp", 443, one.isQUIC})

		explain := func(protocol string, port uint16) httpapi.Explanation {
			return fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), diag.Options{Engine: s.engine}, app, kerneltest.RemoteIPv4, int(port), protocol))
		}
		if e := explain("tcp", one.port); strings.Contains(fmt.Sprint(e.Steps), "HTTP host is checked") != one.isChecked {
			t.Errorf("%q: the explanation is %+v", one.allow, e)
		}
		if e := explain("udp", 443); e.Allowed != one.isQUIC {
			t.Errorf("%q: the explanation for QUIC is %+v", one.allow, e)
		}

		// The records for Encrypted Client Hello are withheld from containers with a check.
		s.asked.Clear()
		reply := fixture.Must[*dns.Msg](t)(fixture.Query(job.Namespace(), "udp", "ech"+app+".example.org", dns.TypeHTTPS))
		_, asked := s.asked.Load("ech" + app + ".example.org.")
		isWithheld := !asked && reply.Rcode == dns.RcodeSuccess && len(reply.Answer) == 0
		if (i == 1 && !isWithheld) || (i == 5 && !asked) {
			t.Errorf("%q: a query for HTTPS records is forwarded: %t, and gets %v", one.allow, asked, reply)
		}
	}
}

func serveUDP(t testing.TB, port int) error {
	packets, err := net.ListenPacket("udp", fmt.Sprint(":", port))
	if err != nil {
		return err
	}
	t.Cleanup(func() { _ = packets.Close() })

	go func() {
		buffer := make([]byte, 64)
		for _, from, err := packets.ReadFrom(buffer); err == nil; _, from, err = packets.ReadFrom(buffer) {
			_, _ = packets.WriteTo([]byte("remote"), from)
		}
	}()

	return nil
}

func TestCheckedConnectionsOutliveTheEngine(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()

	// A policy that gains the check stands in for the upgrade, which also adds the check under open connections.
	s.create("any", "", "*")
	build := s.add("build", "build")
	s.resolve(build, ownSite, dns.RcodeSuccess)
	open := c.wantVisits(build, true, everyWay(ownSite)...)
	s.create("names", "", ownSite)
	s.remove("any")
	c.wantStillServed("when the check begins", open)
	open = append(open, c.wantVisits(build, true, everyWay(ownSite)...)...)
	unnamed := fixture.Must[net.Conn](t)(s.dial(build, netip.AddrPortFrom(remote()[0], 8080), kerneltest.Limit))

	s.engine.Close()
	c.wantStillServed("without the engine", open)
	if _, err := s.dial(build, netip.AddrPortFrom(remote()[0], 443), silence); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("without the engine, a new connection does not wait: %v", err)
	}

	s.open()
	c.wantVisits(build, true, everyWay(ownSite)...)
	c.wantVisits(build, false, everyWay(otherSite)...)
	c.wantStillServed("after the restart", open)
	if err := get(unnamed, otherSite); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a connection that had named no site before the restart: %v", err)
	}
	c.wantNeverRequested(otherSite)
	s.wantNoDrift()
}

// A connection that has not named its site yet stays under the check, whatever becomes of its conntrack entry and its grant.
func TestCheckCannotBeOutwaited(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()
	s.create("other", "", "elsewhere.example.org")
	s.create("names", "", ownSite)
	build := s.add("build", "build")
	s.resolve(build, ownSite, dns.RcodeSuccess)

	for _, wait := range []func(){func() { fixture.Run(t, s.Host, "conntrack", "-F") }, func() { s.remove("names") }} {
		var unnamed []net.Conn
		for _, address := range remote() {
			unnamed = append(unnamed, fixture.Must[net.Conn](t)(s.dial(build, netip.AddrPortFrom(address, 8080), kerneltest.Limit)))
		}
		wait()
		for _, conn := range unnamed {
			if err := get(conn, otherSite); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s: %v", conn.RemoteAddr(), err)
			}
		}
	}
	c.wantNeverRequested(otherSite)
}

func TestFlowsShowWrongSites(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()
	s.engine.Flows.Enable()
	audit := s.policy("audit", "app=audited", ownSite+":443")
	audit.Egress.Audit = true
	fixture.OK(t, s.engine.CreatePolicy(t.Context(), s.network, audit))
	s.create("names", "app=build", ownSite+":443")
	build, audited := s.add("build", "build"), s.add("audited", "audited")
	kerneltest.WaitIdle(t, s.engine)

	for job, isServed := range map[*engine.Container]bool{build: false, audited: true} {
		s.resolve(job, ownSite, dns.RcodeSuccess)
		c.wantVisits(job, true, visit{name: ownSite, port: 443})
		c.wantVisits(job, isServed, visit{name: otherSite, port: 443, hasPieces: true}, visit{port: 443})
	}
	_, _ = s.dial(build, netip.AddrPortFrom(remote()[0], 90), kerneltest.Limit)

	var want []string
	for _, row := range []string{"build dropped [names.ci] %s", "audited audited [audit.ci] %s"} {
		for _, to := range []string{otherSite + " 443 2", kerneltest.RemoteIPv4 + " 443 1", kerneltest.RemoteIPv6 + " 443 1"} {
			want = append(want, fmt.Sprintf(row, to))
		}
	}
	want = append(want, "build dropped [names.ci] "+ownSite+" 90 1")
	slices.Sort(want)

	var got []string
	for range kerneltest.Poll(kerneltest.Limit) {
		if got = s.deniedFlows(build, audited); slices.Equal(got, want) {
			break
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the flows are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}

	s.engine.Close()
	c.wantVisits(audited, true, visit{name: otherSite, port: 443}) // an audit does not wait for the engine
	s.open()
}

// deniedFlows returns the containers' TCP flows that no policy allows, as sorted lines.
func (s *site) deniedFlows(containers ...*engine.Container) (lines []string) {
	var all []engine.Flow
	for _, c := range containers {
		all = append(all, fixture.Must[[]engine.Flow](s)(c.Flows(s.Context()))...)
	}

	for _, f := range all {
		if to := append(slices.Clip(f.To.Names), f.To.Address.String())[0]; string(f.Verdict) != httpapi.FlowAllowed && f.Protocol == netstate.TCP {
			lines = append(lines, fmt.Sprint(f.From.Container.Name, " ", f.Verdict, " ", f.Policies, " ", to, " ", f.Port, " ", f.Count))
		}
	}
	slices.Sort(lines)

	return lines
}

// Frames to another gateway than the host stay on the bridge.
func TestNamesBehindAnotherGateway(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	c := s.serveCDN()
	s.network = fixture.Must[*engine.Network](t)(s.engine.EnsureNetwork(t.Context(), "lan", engine.WithSubnet("10.77.0.0/24"),
		engine.WithOption("com.docker.network.bridge.name", "br-lan"), engine.WithOption("com.docker.network.bridge.inhibit_ipv4", "true")))
	fixture.Run(t, s.Host, "sh", "-ec", "ip link add uplink type veth peer name lan netns "+s.Remote+"; ip link set uplink master br-lan up")
	fixture.Run(t, s.Host, "ip", "route", "add", "default", "via", kerneltest.NeighborIPv4) // the kernel sends no reset without some route to the client
	fixture.Run(t, s.Remote, "sh", "-ec", "ip addr add 10.77.0.1/24 dev lan; ip link set lan up")
	s.create("names", "", ownSite+":443")
	build := s.add("build", "build")
	s.resolve(build, ownSite, dns.RcodeSuccess)

	for value, isChecked := range []bool{false, true} {
		fixture.Run(t, s.Host, "sysctl", "-q", fmt.Sprint("net.bridge.bridge-nf-call-iptables=", value))
		for name, isServed := range map[string]bool{ownSite: true, otherSite: !isChecked} {
			conn := fixture.Must[net.Conn](t)(c.dial(build, netip.AddrPortFrom(remote()[0], 443), kerneltest.Limit))
			if err := get(visit{name: name, port: 443}.wrap(conn), name); (err == nil) != isServed || errors.Is(err, syscall.ECONNRESET) == isServed {
				t.Errorf("br_netfilter %d, %s: %v", value, name, err)
			}
		}

		findings := fixture.Must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), diag.Options{Engine: s.engine}))
		e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), diag.Options{Engine: s.engine}, "build", kerneltest.RemoteIPv4, 443, "tcp"))
		if strings.Contains(fmt.Sprint(findings), "every other site") == isChecked || strings.Contains(fmt.Sprint(e.Steps), "no server name is checked") == isChecked {
			t.Errorf("br_netfilter %d: doctor finds %+v\nthe explanation is %+v", value, findings, e)
		}
	}
}
