package overlay_test

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// twoHosts are a host with nftables, one with iptables, and a machine outside, all on one dual-stack LAN. The hosts share the
// network "shop", which has one interface and IPv6.
type twoHosts struct {
	*fixture.Hosts
	controllers [2]libnetwork.NetworkController
	engines     [2]*engine.Engine
	outside     string
	shop        *engine.Network
	encrypted   string
}

const outsideMachine = 2

// lanAddress returns the address of a host or of outsideMachine, in family 0 (IPv4) or 1 (IPv6).
func lanAddress(machine, family int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprint([]string{"192.0.2.", "2001:db8::"}[family], machine+1))
}

func at(address netip.Addr, port uint16) string { return netip.AddrPortFrom(address, port).String() }

func oneInterface() engine.NetworkOption { return engine.WithOption("one_interface", "true") }

// newTwoHosts runs a shell script on each host before its engine starts.
func newTwoHosts(t *testing.T, script string, options ...engine.NetworkOption) *twoHosts {
	return newTwoHostsEncrypting(t, script, "false", options...)
}

// newTwoHostsEncrypting is newTwoHosts with a value for the overlays' option "encrypted".
func newTwoHostsEncrypting(t *testing.T, script, encrypted string, options ...engine.NetworkOption) *twoHosts {
	s := &twoHosts{Hosts: fixture.NewHosts(t, 3), encrypted: encrypted}
	s.Etcd, s.outside = storeserver.Etcd(t, nil), s.Each[outsideMachine].Host
	addresses := s.Underlay()
	for i := range s.Each {
		s.shell(i, fmt.Sprintf("ip address add %s/64 dev phys0 nodad", lanAddress(i, 1)))
	}
	for i, backend := range []string{"nftables", "iptables"} {
		s.shell(i, script)
		s.controllers[i] = s.Open(i, config.OptionDiscoveryAddress(addresses[i]), config.OptionFirewallBackend(backend))
		s.engines[i] = s.controllers[i].(interface{ Engine() *engine.Engine }).Engine()
		doctor.AnswerHosts(diag.Options{Engine: s.engines[i]})
	}
	s.shop = s.overlay("shop", append(options, oneInterface(), engine.WithIPv6())...)
	kerneltest.Serve(t, s.outside, "outside", 80)
	return s
}

func (s *twoHosts) shell(machine int, script string) string {
	s.T.Helper()
	return fixture.Run(s.T, s.Each[machine].Host, "sh", "-ec", script)
}

func (s *twoHosts) network(name string, options ...engine.NetworkOption) *engine.Network {
	s.T.Helper()
	return fixture.Must[*engine.Network](s.T)(s.engines[0].EnsureNetwork(s.T.Context(), name, options...))
}

func (s *twoHosts) overlay(name string, options ...engine.NetworkOption) *engine.Network {
	s.T.Helper()
	n := s.network(name, append([]engine.NetworkOption{engine.WithDriver("overlay"), engine.WithOption("encrypted", s.encrypted)}, options...)...)
	s.Network(s.controllers[1], name)
	return n
}

// start creates a container that answers on port 80, until the test ends.
func (s *twoHosts) start(host int, name string, options ...engine.ContainerOption) *engine.Container {
	s.T.Helper()
	c := fixture.Must[*engine.Container](s.T)(s.engines[host].AddContainer(s.T.Context(), name, options...))
	namespace := c.Namespace()
	s.T.Cleanup(func() { fixture.OK(s.T, syscall.Unmount(namespace, syscall.MNT_DETACH)) }) // its engine may have stopped
	kerneltest.Serve(s.T, namespace, name, 80)
	return c
}

func (s *twoHosts) gateway(family int) netip.Addr { return s.shop.HostAddresses()[family] }

func (s *twoHosts) why(host int, from string, to netip.Addr, port int) httpapi.Explanation {
	s.T.Helper()
	return fixture.Must[httpapi.Explanation](s.T)(why.Explain(s.T.Context(), diag.Options{Engine: s.engines[host]}, from, to.String(), port, "tcp"))
}

// wantAnswer tries new connections, since the other host may not have the port yet.
func wantAnswer(t *testing.T, from, address, server string, client netip.Addr) {
	t.Helper()
	var got string
	var err error
	for range kerneltest.Poll(kerneltest.Limit) {
		if got, err = kerneltest.Ask(from, "tcp", address, 3*time.Second); got == fmt.Sprint(server, " ", client) {
			return
		}
	}
	t.Fatalf("%s answers %q, %v; want %s to see %s", address, got, err, server, client)
}

// wantClosed tries all addresses at once.
func wantClosed(t *testing.T, from string, addresses ...string) {
	t.Helper()
	var group sync.WaitGroup
	for _, address := range addresses {
		group.Go(func() { fixture.WantSilence(t, from, "tcp", address) })
	}
	group.Wait()
}

// startPair starts a container on each host, with a port of its own (8000) and a service (8080 plus the host's number).
func (s *twoHosts) startPair() (pair [2]*engine.Container) {
	for i := range pair {
		service := []engine.EndpointOption{engine.WithService(fmt.Sprint("service", i)), engine.PublishService(fmt.Sprint(8080+i, ":80"), fmt.Sprint(8080+i, ":81/udp"))}
		pair[i] = s.start(i, fmt.Sprint("c", i), engine.WithNetwork(s.shop, service...), engine.Publish("8000:80", "8000:81/udp"))
	}
	return pair
}

// wantAllPaths checks outbound traffic, the published ports and the overlay, on both hosts and in both families.
func (s *twoHosts) wantAllPaths(pair [2]*engine.Container) {
	s.T.Helper()
	for i, c := range pair {
		for family, own := range c.Addresses() {
			other, outside := pair[1-i], lanAddress(outsideMachine, family)
			wantAnswer(s.T, c.Namespace(), at(outside, 80), "outside", lanAddress(i, family))
			wantAnswer(s.T, c.Namespace(), at(other.Addresses()[family], 80), other.ID(), own)
			wantAnswer(s.T, s.outside, at(lanAddress(i, family), 8000), c.ID(), outside)
			wantAnswer(s.T, s.outside, at(lanAddress(i, family), uint16(8080+i)), c.ID(), outside)
			wantAnswer(s.T, s.outside, at(lanAddress(1-i, family), uint16(8080+i)), c.ID(), outside)
			wantAnswer(s.T, other.Namespace(), at(lanAddress(i, family), 8000), c.ID(), lanAddress(1-i, family))
			wantAnswer(s.T, c.Namespace(), at(lanAddress(i, family), 8000), c.ID(), s.gateway(family))
		}
	}
}

func TestOneInterface(t *testing.T) {
	s := newTwoHosts(t, "")
	pair := s.startPair()
	s.wantAllPaths(pair)
	for i, c := range pair {
		if links := fixture.Run(t, c.Namespace(), "ip", "-brief", "link"); strings.Count(strings.TrimSpace(links), "\n") != 1 {
			t.Errorf("%s has the links\n%s", c.ID(), links)
		}
		if len(s.engines[i].View().Networks()) != 1 {
			t.Errorf("host %d has a gateway network", i)
		}
		fixture.WantNoDifference(t, s.controllers[i])
	}
	if first := pair[0].Addresses()[0].String(); first != "10.64.0.2" || s.gateway(0).String() != "10.64.0.1" {
		t.Errorf("the first container has %s, and the gateway %s", first, s.gateway(0))
	}

	// A host reaches its own containers and no others. Neither the LAN nor another network reaches any.
	stranger := s.start(0, "stranger", engine.WithNetwork(s.network("plain", engine.WithIPv6())))
	var near, far []string
	for family, subnet := range []cnm.Subnet{s.shop.Subnets4[0], s.shop.Subnets6[0]} {
		near, far = append(near, at(pair[0].Addresses()[family], 80)), append(far, at(pair[1].Addresses()[family], 80))
		wantAnswer(t, s.Each[0].Host, near[family], "c0", s.gateway(family))
		s.shell(outsideMachine, fmt.Sprintf("ip route add %s via %s; ip route add %s via %s", subnet.Pool.Prefix, lanAddress(0, family), pair[1].Addresses()[family], lanAddress(1, family)))
	}
	wantClosed(t, s.Each[0].Host, far...)
	wantClosed(t, s.outside, append(near, far...)...)
	wantClosed(t, stranger.Namespace(), append(near, far...)...)
	wantClosed(t, pair[0].Namespace(), at(stranger.Addresses()[0], 80), at(stranger.Addresses()[1], 80))
	if e := s.why(0, "host", pair[0].Addresses()[0], 80); e.Outcome != httpapi.OutcomeArrives {
		t.Errorf("why, from the host to its own container: %+v", e)
	}
	if e := s.why(0, "host", pair[1].Addresses()[0], 80); e.Outcome != httpapi.OutcomeDropped || !strings.Contains(e.Next, "host-access") {
		t.Errorf("why, from the host to another host's container: %+v", e)
	}
	s.wantLongDatagrams(pair)
}

func echo(t *testing.T, namespace string, port int) { echoOn(t, namespace, "udp", port) }

func echoOn(t *testing.T, namespace, network string, port int) {
	var conn net.PacketConn
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) { conn, err = net.ListenPacket(network, fmt.Sprint(":", port)); return err }))
	t.Cleanup(func() { fixture.OK(t, conn.Close()) })
	go func() {
		for buffer := make([]byte, 8192); ; {
			n, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(buffer[:n], from) // the client notices a loss
		}
	}()
}

// wantEcho sends again, as a client must: the first datagram that is too long only teaches it the path's MTU.
func wantEcho(t *testing.T, from, to string, size int) {
	t.Helper()
	var conn net.Conn
	fixture.OK(t, kerneltest.Do(from, func() (err error) { conn, err = net.Dial("udp", to); return err }))
	defer func() { fixture.OK(t, conn.Close()) }()
	for range 30 {
		_, _ = conn.Write(make([]byte, size)) // it may report the ICMP error of the datagram before
		fixture.OK(t, conn.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
		if n, _ := conn.Read(make([]byte, 2*size)); n == size {
			return
		}
	}
	t.Errorf("%d bytes do not return from %s", size, to)
}

func TestOneInterfaceBesideOtherFirewalls(t *testing.T) {
	both := func(commands string) string {
		return "for iptables in iptables ip6tables; do " + commands + "; done"
	}
	t.Run("Docker", func(t *testing.T) {
		s := newTwoHosts(t, both("$iptables -P FORWARD DROP; $iptables -N DOCKER; $iptables -N DOCKER-USER; $iptables -A FORWARD -j DOCKER-USER"))
		s.wantAllPaths(s.startPair())
	})
	// These are ufw's forward chains in short, and then the rules that the manual gives for it.
	t.Run("ufw", func(t *testing.T) {
		s := newTwoHosts(t, both(`$iptables -P FORWARD DROP; $iptables -N ufw-before-forward; $iptables -N ufw-user-forward
			$iptables -A FORWARD -j ufw-before-forward; $iptables -A ufw-before-forward -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
			$iptables -A ufw-before-forward -j ufw-user-forward`))
		pair := s.startPair()
		wantClosed(t, pair[0].Namespace(), at(lanAddress(outsideMachine, 0), 80), at(lanAddress(outsideMachine, 1), 80))
		if e := s.why(0, "c0", lanAddress(outsideMachine, 0), 80); e.Outcome != httpapi.OutcomeDropped || !strings.Contains(e.Next, "ufw route allow") {
			t.Errorf("why: %+v", e)
		}
		for _, rules := range fixture.Snippets(t, "../../docs/guides/firewall.md", "sh") {
			if strings.Contains(rules, "br-+ vx-+") {
				s.shell(0, rules)
				s.shell(1, rules)
			}
		}
		s.wantAllPaths(pair)
	})
}
