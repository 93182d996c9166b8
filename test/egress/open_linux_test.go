package egress

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// stream is an open TCP connection. The end first sends before the end second.
type stream struct {
	name          string
	first, second net.Conn
}

// Which end of a stream sends first.
const (
	clientFirst = "client first"
	serverFirst = "server first"
)

// listener returns a namespace's listener on port 7. It is dual-stack, so its IPv4 peers have mapped addresses.
// It stays open, because a process that a parallel test is starting can hold a closed socket's port for a moment.
func (s *site) listener(namespace string) *net.TCPListener {
	s.Helper()
	if s.listeners[namespace] == nil {
		var listener *net.TCPListener
		fixture.OK(s, kerneltest.Do(namespace, func() (err error) { listener, err = net.ListenTCP("tcp", &net.TCPAddr{Port: 7}); return err }))
		s.Cleanup(func() { _ = listener.Close() })
		s.listeners[namespace] = listener
	}
	return s.listeners[namespace]
}

// connect opens a connection to port 7 of each address for each order, and uses it once.
func (s *site) connect(name, client, server string, to []netip.Addr, orders ...string) (out []stream) {
	s.Helper()
	listener := s.listener(server)
	fixture.OK(s, listener.SetDeadline(time.Now().Add(kerneltest.Limit)))
	for _, address := range to {
		for _, order := range orders {
			one := stream{name: fmt.Sprintf("%s, to %s, %s", name, address, order)}
			fixture.OK(s, kerneltest.Do(client, func() (err error) {
				one.first, err = net.DialTimeout("tcp", netip.AddrPortFrom(address, 7).String(), kerneltest.Limit)
				return err
			}))
			one.second = fixture.Must[net.Conn](s)(listener.Accept())
			s.Cleanup(func() { _, _ = one.first.Close(), one.second.Close() })
			if order == serverFirst {
				one.first, one.second = one.second, one.first
			}
			out = append(out, one)
		}
	}
	s.wantOpen("at first", out)
	// A delayed ACK would be the first segment after the test's next step.
	for range kerneltest.Poll(kerneltest.Limit) {
		if !strings.Contains(fixture.Run(s, client, "ss", "-Hnti")+fixture.Run(s, server, "ss", "-Hnti"), "unacked") {
			return out
		}
	}
	s.Fatalf("%s: the connections do not become idle", name)
	return nil
}

// transfer sends more than an unscaled TCP window.
func transfer(from, to net.Conn) error {
	const size = 256 << 10
	deadline := time.Now().Add(kerneltest.Limit / 3)
	if err := errors.Join(from.SetDeadline(deadline), to.SetDeadline(deadline)); err != nil {
		return err
	}
	written := make(chan error)
	go func() { _, err := from.Write(make([]byte, size)); written <- err }()
	_, err := io.CopyN(io.Discard, to, size)
	return errors.Join(err, <-written)
}

func (s *site) wantOpen(when string, streams []stream) {
	s.Helper()
	results := make(chan error)
	for _, one := range streams {
		go func() {
			err := transfer(one.first, one.second)
			if err == nil {
				err = transfer(one.second, one.first)
			}
			if err != nil {
				err = fmt.Errorf("%s: %s: %w", when, one.name, err)
			}
			results <- err
		}()
	}
	for range streams {
		if err := <-results; err != nil {
			s.Error(err)
		}
	}
}

// vips creates the service of an alias, and returns its VIPs once a client reaches them.
func (s *site) vips(name string, client *engine.Container) []netip.Addr {
	s.Helper()
	ep := fixture.Must[*engine.Endpoint](s)(s.engine.CreateEndpoint(s.Context(), engine.Endpoint{Name: name, NetworkID: s.network.ID, Balanced: true}))
	vips := cnm.Addresses(ep)
	for range kerneltest.Poll(kerneltest.Limit) {
		if !slices.ContainsFunc(vips, func(vip netip.Addr) bool {
			_, err := kerneltest.Ask(client.Namespace(), "udp", netip.AddrPortFrom(vip, 80).String(), silence)
			return err != nil
		}) {
			return vips
		}
	}
	s.Fatalf("the service %s does not answer at %s", name, vips)
	return nil
}

// wantNothingCounted fails if an egress policy has dropped a packet, or an audit has reported one.
func (s *site) wantNothingCounted() {
	s.Helper()
	if found := regexp.MustCompile(`set counted-egress-[^}]*counter packets[^}]*`).FindString(fixture.Run(s, s.Host, "nft", "list", "ruleset")); found != "" {
		s.Errorf("packets of open connections were counted:\n%s\n%s", found, fixture.Run(s, s.Host, "conntrack", "-L", "-p", "tcp"))
	}
}

// TestOpenConnectionsOutliveANewPolicy covers connections that the policy allows, that it does not, and that the container has accepted.
func TestOpenConnectionsOutliveANewPolicy(t *testing.T) {
	for _, mode := range []string{"enforce", "audit", "fast path disabled before"} {
		t.Run(mode, func(t *testing.T) {
			eachHost(t, func(s *site) {
				build, twin, db, web := s.add("build", "build"), s.add("twin", "build"), s.add("db", "db"), s.add("web", "web")
				fixture.OK(s, s.engine.CreatePolicy(s.Context(), s.network, fixture.Must[engine.Policy](s)(engine.NewPolicy("db", "app=db", []string{"app=build"}))))
				// The VIPs come first, because of the limit that TestVIPConnectionWithThePortsOfADirectOne shows.
				dbs, webs := s.vips("dbs", build), s.vips("webs", build)
				var open []stream
				connect := func(name, client, server string, to []netip.Addr) {
					open = append(open, s.connect(name, client, server, to, clientFirst, serverFirst)...)
				}
				connect("allowed", build.Namespace(), db.Namespace(), db.Addresses())
				connect("allowed VIP", build.Namespace(), db.Namespace(), dbs)
				connect("not allowed", build.Namespace(), web.Namespace(), web.Addresses())
				connect("VIP not allowed", build.Namespace(), web.Namespace(), webs)
				connect("accepted", web.Namespace(), build.Namespace(), build.Addresses())
				connect("both selected", twin.Namespace(), build.Namespace(), build.Addresses())
				connect("outside", build.Namespace(), s.Remote, remote())
				connect("accepted from the host", s.Host, build.Namespace(), build.Addresses())
				if mode == "fast path disabled before" {
					s.engine.Close()
					s.config.DisableFastPath = true
					s.open()
				}
				policy := s.policy("some", "app=build", "app=db:7")
				policy.Egress.Audit = mode == "audit"
				fixture.OK(s, s.engine.CreatePolicy(s.Context(), s.network, policy))
				s.wantOpen("under the policy", open)
				s.wantNothingCounted()
				s.want(build.Namespace(), web.Addresses(), try{"tcp", 80, mode == "audit"})
			})
		})
	}
}

// TestAllowedConnectionsOutliveConntrack flushes conntrack under each kind of destination.
func TestAllowedConnectionsOutliveConntrack(t *testing.T) {
	eachHost(t, func(s *site) {
		db, web := s.add("db", "db"), s.add("web", "web")
		s.create("some", "app=build", "app=db:7", "service:webs", "www.example.org:7", many4+":7", "["+many6+"]:7")
		build := s.add("build", "build")
		s.resolve(build, "www.example.org", dns.RcodeSuccess)
		open := s.connect("by label", build.Namespace(), db.Namespace(), db.Addresses(), clientFirst, serverFirst)
		open = append(open, s.connect("by service", build.Namespace(), web.Namespace(), s.vips("webs", build), clientFirst, serverFirst)...)
		// Only a segment from inside restores a masqueraded connection, with or without a policy.
		open = append(open, s.connect("by name", build.Namespace(), s.Remote, remote(), clientFirst)...)
		open = append(open, s.connect("by subnet", build.Namespace(), s.Remote, addresses(other4, other6), clientFirst)...)
		open = append(open, s.connect("accepted", db.Namespace(), build.Namespace(), build.Addresses(), clientFirst)...)
		s.resolve(build, "www.example.org", dns.RcodeSuccess) // the grant must outlast the test on a busy machine
		fixture.Run(s, s.Host, "conntrack", "-F")
		s.wantOpen("after conntrack -F", open)
		s.wantNothingCounted()
	})
}

// TestForgedSegmentsBesideOpenConnections sends mid-stream segments that differ from an open or allowed connection by one port.
func TestForgedSegmentsBesideOpenConnections(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	fixture.Run(t, s.Host, "sysctl", "-q", "net.bridge.bridge-nf-call-iptables=1", "net.bridge.bridge-nf-call-ip6tables=1")
	build, web := s.add("build", "build"), s.add("web", "web")
	open := s.connect("not allowed", build.Namespace(), web.Namespace(), web.Addresses(), clientFirst)
	s.create("some", "app=build", "app=web:80", kerneltest.RemoteIPv4+":80", "["+kerneltest.RemoteIPv6+"]:80")
	s.want(build.Namespace(), remote(), try{"tcp", 80, true}) // so that no packet waits for a neighbour
	bridge := s.engine.Parts(s.network.Owner())[0].Links[0].MAC
	inside, neighbour, wire := kerneltest.NewTap(t, build.Namespace(), "eth0"), kerneltest.NewTap(t, web.Namespace(), "eth0"), kerneltest.NewTap(t, s.Neighbor, "eth0")
	const ack, synAck = 16, 18
	for i, one := range open {
		own, allowed := netip.MustParseAddrPort(one.first.LocalAddr().String()), fmt.Sprint("allowed ", i)
		other := netip.AddrPortFrom(own.Addr(), 4000)
		for tap, to := range map[*kerneltest.Tap]netip.Addr{neighbour: web.Addresses()[i], wire: remote()[i]} {
			send := func(from netip.AddrPort, port uint16, flags byte, text string) {
				mac := bridge
				if tap == neighbour {
					mac = neighbour.MAC
				}
				inside.Send(kerneltest.Frame(mac, inside.MAC, kerneltest.Segment(from, netip.AddrPortFrom(to, port), 1, 1, flags, text)))
			}
			for _, flags := range []byte{ack, ack, synAck} { // the first must not open the way for the second
				send(own, 90, flags, "forged")
				send(other, 7, flags, "forged")
			}
			send(other, 80, ack, allowed)
			fixture.Eventually(t, "an allowed segment reaches "+to.String(), func() bool { return tap.Saw(allowed) })
			if tap.Saw("forged") {
				t.Errorf("a forged segment reaches %s", to)
			}
		}
	}
	s.wantOpen("after the forged segments", open)
}
