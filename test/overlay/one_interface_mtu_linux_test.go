package overlay_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// fullDatagram returns the size of the data in a UDP packet of 1,500 bytes.
func fullDatagram(family int) int { return 1472 - 20*family }

// wantEveryEcho checks that every datagram is echoed, including the first, so the test cannot pass thanks to path MTU
// discovery. It sends several, because the later datagrams of a flow take the fast path.
func wantEveryEcho(t *testing.T, from, to string, sizes ...int) {
	t.Helper()
	address := fixture.Must[*net.UDPAddr](t)(net.ResolveUDPAddr("udp", to))
	var conn net.PacketConn
	fixture.OK(t, kerneltest.Do(from, func() (err error) { conn, err = net.ListenPacket("udp", ":0"); return err }))
	defer func() { fixture.OK(t, conn.Close()) }()
	for _, size := range sizes {
		for range 3 {
			fixture.Must[int](t)(conn.WriteTo(make([]byte, size), address))
			fixture.OK(t, conn.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
			if n, _, err := conn.ReadFrom(make([]byte, 2*size)); n != size {
				t.Fatalf("%d of %d bytes return from %s: %v", n, size, to, err)
			}
		}
	}
}

// wantLongDatagrams sends long datagrams on every path to the first container. Some fit the LAN's MTU but not the overlay's,
// and some fit neither.
func (s *twoHosts) wantLongDatagrams(pair [2]*engine.Container) {
	echo(s.T, pair[0].Namespace(), 81)
	echo(s.T, s.outside, 81)
	for family, own := range pair[0].Addresses() {
		ports := []string{at(lanAddress(0, family), 8000), at(lanAddress(0, family), 8080), at(lanAddress(1, family), 8080)}
		for from, destinations := range map[string][]string{
			s.outside: ports, s.Each[0].Host: ports, s.Each[1].Host: ports,
			pair[0].Namespace(): {at(lanAddress(outsideMachine, family), 81)},
			pair[1].Namespace(): append(ports, at(own, 81)),
		} {
			for _, to := range destinations {
				wantEveryEcho(s.T, from, to, fullDatagram(family), 4000)
			}
		}
	}
	if routes := s.shell(1, "ip route; ip -6 route"); strings.Contains(routes, "mtu 1280") {
		s.T.Errorf("the host has narrow routes:\n%s", routes)
	}
}

func TestOneInterfaceLongDatagrams(t *testing.T) {
	kerneltest.NeedLong(t)
	for _, encrypted := range []string{"false", "true"} {
		for bridged := range 2 {
			t.Run(fmt.Sprintf("encrypted=%s,br_netfilter=%d", encrypted, bridged), func(t *testing.T) {
				if encrypted == "true" {
					kerneltest.NeedWireGuard(t)
				}
				script := fmt.Sprintf("for f in /proc/sys/net/bridge/bridge-nf-call-ip*; do [ ! -e $f ] || echo %d >$f; done", bridged)
				s := newTwoHostsEncrypting(t, script, encrypted)
				pair := s.startPair()
				s.wantAllPaths(pair)
				s.wantLongDatagrams(pair)
			})
		}
	}
}

// On an unencrypted network with these options, the interface has the overlay's MTU, so clients need path MTU discovery.
func TestOneInterfaceWithNarrowGateway(t *testing.T) {
	kerneltest.NeedLong(t)
	for option, value := range map[string]string{"multicast": "true", "com.docker.network.driver.mtu": "1450"} {
		t.Run(option, func(t *testing.T) {
			s := newTwoHosts(t, "", engine.WithOption(option, value))
			pair := s.startPair()
			s.wantAllPaths(pair)
			if link := fixture.Run(t, pair[0].Namespace(), "ip", "link", "show", "eth0"); !strings.Contains(link, "mtu 1450 ") {
				t.Errorf("the interface is %s", link)
			}
			echo(t, pair[0].Namespace(), 81)
			for family := range 2 {
				for _, to := range []string{at(lanAddress(0, family), 8000), at(lanAddress(0, family), 8080), at(lanAddress(1, family), 8080)} {
					for _, size := range []int{1450, 4000} {
						s.shell(outsideMachine, "ip route flush cache; ip -6 route flush cache")
						wantEcho(t, s.outside, to, size)
					}
				}
				wantEcho(t, s.Each[0].Host, at(lanAddress(1, family), 8080), 4000) // it returns to the client's own host
				for _, size := range []int{1450, 4000} {
					wantEcho(t, s.Each[1].Host, at(lanAddress(1, family), 8080), size) // to the host's own address
				}
			}
			if option == "multicast" {
				echoOn(t, pair[0].Namespace(), "udp4", 82) // an IPv6 socket gets only the IPv4 groups that it has joined
				for _, all := range []string{"255.255.255.255:81", "10.64.15.255:81", "224.0.0.1:82", "[ff02::1]:81"} {
					wantEveryEcho(t, pair[1].Namespace(), all, 1450, 4000)
				}
			}
		})
	}
}

// Broadcasts and link-local multicasts ignore the MTU of the routes, so the tunnel must carry them whole.
func TestOneInterfaceMulticastKeepsMTU(t *testing.T) {
	kerneltest.NeedWireGuard(t)
	s := newTwoHostsEncrypting(t, "", "true", engine.WithOption("multicast", "true"))
	pair := s.startPair()
	s.wantAllPaths(pair)
	s.wantLongDatagrams(pair)

	// Only the other host's container listens on these ports.
	echo(t, pair[0].Namespace(), 83)
	echoOn(t, pair[0].Namespace(), "udp4", 82) // an IPv6 socket gets only the IPv4 groups that it has joined
	for _, all := range []string{"255.255.255.255:83", "10.64.15.255:83", "224.0.0.1:82", "[ff02::1]:83"} {
		wantEveryEcho(t, pair[1].Namespace(), all, 1450, 4000)
	}
}
