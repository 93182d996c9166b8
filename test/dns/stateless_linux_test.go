package dns_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// addDockerRules writes the NAT rules for a DNS server at a port, as Docker does.
func addDockerRules(t *testing.T, namespace string, port int) {
	t.Helper()
	fixture.Run(t, namespace, "sh", "-ec", fmt.Sprintf(`iptables-nft-restore --noflush <<END
*nat
-N DOCKER_OUTPUT
-N DOCKER_POSTROUTING
-I OUTPUT -d 127.0.0.11 -j DOCKER_OUTPUT
-I POSTROUTING -d 127.0.0.11 -j DOCKER_POSTROUTING
-I DOCKER_OUTPUT -d 127.0.0.11 -p udp --dport 53 -j DNAT --to-destination 127.0.0.11:%[1]d
-I DOCKER_OUTPUT -d 127.0.0.11 -p tcp --dport 53 -j DNAT --to-destination 127.0.0.11:%[1]d
-I DOCKER_POSTROUTING -s 127.0.0.11 -p udp --sport %[1]d -j SNAT --to-source :53
-I DOCKER_POSTROUTING -s 127.0.0.11 -p tcp --sport %[1]d -j SNAT --to-source :53
COMMIT
END`, port))
}

// newDockerContainer returns a container with Docker's own rules, in which our server answers first.
func newDockerContainer(t *testing.T) *sharedAddress {
	t.Helper()
	kerneltest.RequireRoot(t)
	s := newSharedAddress(t, kerneltest.NewNamespace(t))
	fixture.Run(t, s.namespace, "nft", "delete table ip nat")
	addDockerRules(t, s.namespace, 40000)
	s.steer(netstate.RedirectAhead)
	return s
}

func (s *sharedAddress) allowStateless() {
	s.t.Helper()
	s.redirect.Stateless = true
	s.steer(netstate.RedirectAhead)
}

func (s *sharedAddress) hasDockerRules() bool {
	return strings.Contains(fixture.Run(s.t, s.namespace, "nft", "list", "tables"), "ip nat")
}

// wantNoConntrack waits until a new flow leaves no conntrack entry.
func (s *sharedAddress) wantNoConntrack() {
	s.t.Helper()
	count := func() string {
		return fixture.Run(s.t, s.namespace, "cat", "/proc/sys/net/netfilter/nf_conntrack_count")
	}
	kerneltest.Await(s.t, "conntrack is off", func() bool {
		before := count()
		s.want(fixture.Embedded, "dnet")
		return count() == before
	})
}

func TestStatelessInterceptLosesNoQuery(t *testing.T) {
	s := newDockerContainer(t)

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for _, ask := range []func(){func() { s.want(fixture.Embedded, "dnet") }, s.wantEngineBehind} {
		clients.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				ask()
			}
		})
	}
	stateless := s.redirect
	stateless.Stateless = true
	err := s.host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Namespace: s.namespace, Tables: []netstate.Table{stateless}}}))
	stop()
	clients.Wait()
	fixture.OK(t, err)

	s.wantNoConntrack()
	s.wantEngineBehind()
	s.stop()
	s.want(fixture.Embedded, "engine")
}

// A firewall that appears later, as from a sidecar, recognises the replies in every mode.
func TestStatelessInterceptBehindOwnFirewall(t *testing.T) {
	s := newDockerContainer(t)
	s.allowStateless()
	fixture.Run(t, s.namespace, "nft", statefulFirewall)

	for _, mode := range []netstate.RedirectMode{netstate.RedirectExclusive, netstate.RedirectAhead} {
		s.steer(mode)
		s.want(fixture.Embedded, "dnet")
	}
	s.wantEngineBehind()

	s.steer(netstate.RedirectExclusive)
	s.want(engineServer, "")
	s.wantEngineAfterOff()
}

// With live-restore, Docker starts its server on other ports, and writes its rules again.
func TestStatelessInterceptAfterEngineRestart(t *testing.T) {
	restart := func(s *sharedAddress) {
		s.allowStateless()
		s.wantNoConntrack()
		t.Cleanup(fixture.Must[func()](t)(kerneltest.StartServer(s.namespace, "restarted", "127.0.0.11:40001")))
		addDockerRules(t, s.namespace, 40001)
		s.client = openClient(t, s.host, s.namespace)
		s.want(fixture.Embedded, "dnet")
	}

	unrepaired := newDockerContainer(t)
	restart(unrepaired)
	unrepaired.stop()
	unrepaired.want(fixture.Embedded, "restarted")

	s := newDockerContainer(t)
	restart(s)
	changes := fixture.Must[netstate.Changes](t)(s.host.Compare(t.Context(), []netstate.Part{{Namespace: s.namespace, Tables: []netstate.Table{s.redirect}}}, false))
	fixture.OK(t, s.host.Apply(t.Context(), changes))
	s.wantNoConntrack()
	s.stop()
	s.want(fixture.Embedded, "restarted")
}

// Every successor of a container starts with a hold.
func TestStatelessInterceptBesideAHold(t *testing.T) {
	s := newDockerContainer(t)
	hold := netstate.Holds{Ports: []netstate.HeldPort{{Address: netip.MustParseAddrPort("0.0.0.0:80"), Until: time.Now().Add(time.Minute)}}}
	fixture.OK(t, s.host.Apply(t.Context(), netstate.Diff(nil, []netstate.Part{{Namespace: s.namespace, Tables: []netstate.Table{hold}}})))

	s.allowStateless()
	s.wantNoConntrack()
}

func TestDockerRulesStayBesideOtherRules(t *testing.T) {
	for _, command := range [][]string{{"nft", statefulFirewall}, {"iptables-nft", "-t", "nat", "-A", "POSTROUTING", "-o", "tun0", "-j", "MASQUERADE"}} {
		s := newDockerContainer(t)
		fixture.Run(t, s.namespace, command[0], command[1:]...)
		s.allowStateless()
		if !s.hasDockerRules() {
			t.Errorf("after %q, Docker's rules are deleted", command)
		}
		s.want(fixture.Embedded, "dnet")
	}
}

// A drain must count and reset the connections of a container without conntrack.
func TestStatelessContainerHasConnections(t *testing.T) {
	s := newDockerContainer(t)
	s.allowStateless()
	s.wantNoConntrack()

	own := []netip.Addr{netip.MustParseAddr("127.0.0.80")}
	var listener net.Listener
	fixture.OK(t, kerneltest.Do(s.namespace, func() (err error) { listener, err = net.Listen("tcp", ":80"); return err }))
	t.Cleanup(func() { fixture.OK(t, listener.Close()) })
	client := fixture.Must[net.Conn](t)(s.host.Container().Dial(t.Context(), s.namespace, "tcp", "127.0.0.80:80"))
	t.Cleanup(func() { _ = client.Close() })

	wantCount := func(container kernel.Container, want int) {
		t.Helper()
		if got, err := container.Connections(t.Context(), s.namespace, own); got != want || err != nil {
			t.Errorf("%d connections are open, want %d: %v", got, want, err)
		}
	}
	accepted := fixture.Must[net.Conn](t)(listener.Accept())
	t.Cleanup(func() { _ = accepted.Close() })
	wantCount(s.host.Container(), 1)

	fixture.OK(t, s.host.Container().Reset(t.Context(), s.namespace, own))
	fixture.OK(t, client.SetDeadline(time.Now().Add(kerneltest.Limit)))
	if _, err := io.ReadAll(client); !strings.Contains(fmt.Sprint(err), "reset") {
		t.Errorf("after the reset, the client reads %v", err)
	}
	wantCount(s.host.Container(), 0)
}
