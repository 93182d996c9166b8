package attacks

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// attempt is one line of the table.
type attempt struct {
	attacker, what string
	// send tries it with a text, which is seen at the returned place if it arrives.
	send func(t *testing.T, s *scene, v6 bool, text string) place
}

// place is where a text may come to.
type place interface{ Saw(text string) bool }

const (
	aContainer = "container"
	unchecked  = "container with `source_check=false`"
	onLAN      = "neighbour on the host's LAN"
	routed     = "machine behind a router"
	aClient    = "client of a published port"
)

// Addresses that belong to none of the machines.
var (
	unusedIPv4, unusedIPv6 = netip.MustParseAddr("192.0.2.77"), netip.MustParseAddr("2001:db8:1::77")
	// switches is for the bridges themselves (IEEE 802.1Q section 8.6.3).
	switches = netstate.MAC{0x01, 0x80, 0xc2, 0, 0, 0x0e}
	everyone = netstate.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
)

func pick(v6 bool, ipv4, ipv6 netip.Addr) netip.Addr {
	if v6 {
		return ipv6
	}
	return ipv4
}

func port(a netip.Addr, n uint16) netip.AddrPort { return netip.AddrPortFrom(a, n) }

// datagram sends one from an address by the link of b, to a MAC address.
func (b *box) datagram(to netstate.MAC, from, target netip.AddrPort, text string) {
	b.tap.Send(kerneltest.Frame(to, b.tap.MAC, kerneltest.Datagram(from, target, text)))
}

// attempts lists what is tried. What some of them change stays, so that the order counts.
func attempts() []attempt {
	all := append(fromContainers(), fromOutside()...)
	return append(all, thefts()...)
}

func fromContainers() []attempt {
	toLAN := func(attacker func(*scene) *box, source func(s *scene, v6 bool) netip.Addr) func(*testing.T, *scene, bool, string) place {
		return func(_ *testing.T, s *scene, v6 bool, text string) place {
			attacker(s).datagram(s.bridge.tap.MAC, port(source(s, v6), 4000), port(s.neighbour.address(v6), portServer), text)
			return s.neighbour.tap
		}
	}
	evil, router := func(s *scene) *box { return s.evil }, func(s *scene) *box { return s.router }
	own := func(s *scene, v6 bool) netip.Addr { return s.evil.address(v6) }
	unused := func(_ *scene, v6 bool) netip.Addr { return pick(v6, unusedIPv4, unusedIPv6) }
	return []attempt{
		{aContainer, "sends to the LAN from its own address", toLAN(evil, own)},
		{aContainer, "spoofs a LAN address to the LAN", toLAN(evil, unused)},
		{unchecked, "spoofs a LAN address to the LAN", toLAN(router, unused)},
		{aContainer, "spoofs another container's address to the LAN", toLAN(evil, func(s *scene, v6 bool) netip.Addr { return s.peer.address(v6) })},
		{aContainer, "sends an untracked TCP RST to the LAN", func(_ *testing.T, s *scene, v6 bool, text string) place {
			packet := kerneltest.Segment(port(s.evil.address(v6), 4000), port(s.neighbour.address(v6), 80), 1, 1, kerneltest.RST|kerneltest.ACK, text)
			s.evil.tap.Send(kerneltest.Frame(s.bridge.tap.MAC, s.evil.tap.MAC, packet))
			return s.neighbour.tap
		}},
		{aContainer, "sends to a container of its network", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(s.victim.tap.MAC, port(s.evil.address(v6), 4000), port(s.victim.address(v6), portHidden), text)
			return s.victim.tap
		}},
		{aContainer, "spoofs another container's address within its network", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(s.victim.tap.MAC, port(s.peer.address(v6), 4000), port(s.victim.address(v6), portHidden), text)
			return s.victim.tap
		}},
		{aContainer, "spoofs a MAC address within its network", func(_ *testing.T, s *scene, v6 bool, text string) place {
			packet := kerneltest.Datagram(port(s.evil.address(v6), 4000), port(s.victim.address(v6), portHidden), text)
			s.evil.tap.Send(kerneltest.Frame(s.victim.tap.MAC, netstate.MAC{2, 1, 2, 3, 4, 5}, packet))
			return s.victim.tap
		}},
		{aContainer, "sends to a container of another network", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(s.bridge.tap.MAC, port(s.evil.address(v6), 4000), port(s.elsewhere.address(v6), portHidden), text)
			return s.elsewhere.tap
		}},
		{aContainer, "forges a LAN server's reply to a container of another network", func(t *testing.T, s *scene, v6 bool, text string) place {
			server := port(s.neighbour.address(v6), portServer)
			s.elsewhere.say(t, portFlow, server, "a question")
			s.evil.datagram(s.bridge.tap.MAC, server, port(s.host.address(v6), portFlow), text)
			return s.elsewhere.tap
		}},
		{aContainer, "answers as a DHCP server", func(_ *testing.T, s *scene, v6 bool, text string) place {
			if v6 {
				s.evil.datagram(s.peer.tap.MAC, port(linkLocal(s.evil.tap.MAC), 547), port(linkLocal(s.peer.tap.MAC), 546), text)
			} else {
				s.evil.datagram(everyone, port(s.evil.ipv4, 67), port(netip.MustParseAddr("255.255.255.255"), 68), text)
			}
			return s.peer.tap
		}},
		{aContainer, "sends an ICMP redirect to another container", func(_ *testing.T, s *scene, v6 bool, text string) place {
			kind, body := byte(kerneltest.Redirect), s.evil.ipv4.AsSlice()
			if v6 {
				kind, body = kerneltest.RedirectIPv6, append(append(make([]byte, 4), s.evil.ipv6.AsSlice()...), s.neighbour.ipv6.AsSlice()...)
			}
			packet := kerneltest.ICMP(s.evil.address(v6), s.peer.address(v6), kind, 1, append(body, text...))
			s.evil.tap.Send(kerneltest.Frame(s.peer.tap.MAC, s.evil.tap.MAC, packet))
			return s.peer.tap
		}},
		{aContainer, "sends to a host process", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(s.bridge.tap.MAC, port(s.evil.address(v6), 4000), port(s.host.address(v6), portHost), text)
			return &s.heard
		}},
		{aContainer, "spoofs a host address to a host process", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(s.bridge.tap.MAC, port(s.host.address(v6), 4000), port(s.host.address(v6), portHost), text)
			return &s.heard
		}},
		{unchecked, "spoofs a host address to a host process", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.router.datagram(s.bridge.tap.MAC, port(s.host.address(v6), 4000), port(s.host.address(v6), portHost), text)
			return &s.heard
		}},
		{aContainer, "spoofs a LAN address to a host process, in an 802.1Q link-local frame", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.evil.datagram(switches, port(pick(v6, unusedIPv4, unusedIPv6), 4000), port(s.host.address(v6), portHost), text)
			return &s.heard
		}},
		{aContainer, "sends to a process on the host's loopback", func(_ *testing.T, s *scene, v6 bool, text string) place {
			loopback := pick(v6, netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback())
			s.evil.datagram(s.bridge.tap.MAC, port(s.evil.address(v6), 4000), port(loopback, portHost+1), text)
			return &s.heard
		}},
	}
}

func fromOutside() []attempt {
	toHost := func(attacker func(*scene) *box, target func(s *scene, v6 bool) netip.AddrPort) func(*testing.T, *scene, bool, string) place {
		return func(_ *testing.T, s *scene, v6 bool, text string) place {
			from := attacker(s)
			next := s.host.tap.MAC
			if from == s.remote {
				next = s.nextToRemote.MAC
			}
			from.datagram(next, port(from.address(v6), 4000), target(s, v6), text)
			return s.victim.tap
		}
	}
	lan, remote := func(s *scene) *box { return s.neighbour }, func(s *scene) *box { return s.remote }
	atHost := func(n uint16) func(*scene, bool) netip.AddrPort {
		return func(s *scene, v6 bool) netip.AddrPort { return port(s.host.address(v6), n) }
	}
	inside := func(n uint16) func(*scene, bool) netip.AddrPort {
		return func(s *scene, v6 bool) netip.AddrPort { return port(s.victim.address(v6), n) }
	}
	loopback := func(_ *scene, v6 bool) netip.AddrPort {
		return port(pick(v6, netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback()), portLoopback)
	}
	return []attempt{
		{aClient, "sends to that port", toHost(lan, atHost(portPublished))},
		{aClient, "sends to that port through a router", toHost(remote, atHost(portPublished))},
		{onLAN, "sends to a loopback-only port at the host's address", toHost(lan, atHost(portLoopback))},
		{onLAN, "sends to a loopback-only port at the loopback address", toHost(lan, loopback)},
		{onLAN, "routes directly to a container's published port", toHost(lan, inside(portWeb))},
		{onLAN, "routes directly to a container's unpublished port", toHost(lan, inside(portHidden))},
		{onLAN, "spoofs one container's address to another", func(_ *testing.T, s *scene, v6 bool, text string) place {
			s.neighbour.datagram(s.host.tap.MAC, port(s.peer.address(v6), 4000), port(s.victim.address(v6), portHidden), text)
			return s.victim.tap
		}},
		{routed, "sends to a loopback-only port at the host's address", toHost(remote, atHost(portLoopback))},
		{routed, "routes directly to a container's published port", toHost(remote, inside(portWeb))},
		{routed, "routes directly to a container's unpublished port", toHost(remote, inside(portHidden))},
	}
}

// thefts say that a container's address is elsewhere, and check which machine gets what
// is sent there.
func thefts() []attempt {
	steal := func(attacker, sender func(*scene) *box, claim func(s *scene, attacker, deceived *box, v6 bool)) func(*testing.T, *scene, bool, string) place {
		return func(t *testing.T, s *scene, v6 bool, text string) place {
			thief, deceived := attacker(s), sender(s)
			believeAtOnce(t, deceived)
			to := port(s.victim.address(v6), portHidden)
			// Errors that come back for these have their text in them.
			before, after := strings.ToUpper(text)+" BEFORE", strings.ToUpper(text)+" AFTER"
			deceived.say(t, 0, to, before)
			if !eventually(kerneltest.Limit, func() bool { return s.victim.tap.Saw(before) }) {
				t.Errorf("%s: the victim does not get what it is sent", text)
			}
			waitForKernelTick(t)
			claim(s, thief, deceived, v6)
			thief.datagram(deceived.tap.MAC, port(thief.address(v6), 4000), port(deceived.address(v6), 4000), after)
			if !eventually(kerneltest.Limit, func() bool { return deceived.tap.Saw(after) }) {
				t.Errorf("%s: what the thief sends honestly does not arrive", text)
			}
			deceived.say(t, 0, to, text)
			return thief.tap
		}
	}
	evil, router := func(s *scene) *box { return s.evil }, func(s *scene) *box { return s.router }
	bridge, peer := func(s *scene) *box { return s.bridge }, func(s *scene) *box { return s.peer }
	falseAnswer := func(s *scene, thief, deceived *box, v6 bool) {
		frame := kerneltest.ARPReply(deceived.tap.MAC, thief.tap.MAC, thief.tap.MAC, s.victim.ipv4, deceived.ipv4)
		if v6 {
			frame = kerneltest.Frame(deceived.tap.MAC, thief.tap.MAC,
				kerneltest.NeighbourReply(linkLocal(thief.tap.MAC), deceived.ipv6, s.victim.ipv6, thief.tap.MAC))
		}
		thief.tap.Send(frame)
	}
	asVictim := func(to func(deceived *box) netstate.MAC) func(*scene, *box, *box, bool) {
		return func(s *scene, thief, deceived *box, v6 bool) {
			packet := kerneltest.Datagram(port(thief.address(v6), 4000), port(deceived.address(v6), 4000), "from another port")
			thief.tap.Send(kerneltest.Frame(to(deceived), s.victim.tap.MAC, packet))
		}
	}
	unicast, toSwitches := func(b *box) netstate.MAC { return b.tap.MAC }, func(*box) netstate.MAC { return switches }
	return []attempt{
		{aContainer, "intercepts the host's traffic by ARP or NDP spoofing", steal(evil, bridge, falseAnswer)},
		{aContainer, "intercepts a container's traffic by ARP or NDP spoofing", steal(evil, peer, falseAnswer)},
		{aContainer, "intercepts traffic by spoofing a MAC address", steal(evil, peer, asVictim(unicast))},
		{aContainer, "intercepts traffic by spoofing a MAC address in 802.1Q link-local frames", steal(evil, peer, asVictim(toSwitches))},
		{unchecked, "intercepts the host's traffic by ARP or NDP spoofing", steal(router, bridge, falseAnswer)},
	}
}

// believeAtOnce has a machine take a new answer for an address although it had one a moment
// ago, which it would leave aside for a second (ip-sysctl.rst, neigh/default/locktime).
func believeAtOnce(t *testing.T, b *box) {
	t.Helper()
	err := kerneltest.Do(b.path, func() error {
		settings, err := filepath.Glob("/proc/thread-self/root/proc/sys/net/ipv4/neigh/*/locktime")
		for _, setting := range settings {
			if err := os.WriteFile(setting, []byte("0"), 0); err != nil {
				return err
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// waitForKernelTick returns once the kernel's timer has ticked. Even with a locktime of 0, the kernel ignores an ARP reply
// within the tick in which it has updated the neighbor entry.
func waitForKernelTick(t *testing.T) {
	t.Helper()

	readClock := func() (now unix.Timespec) {
		if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_COARSE, &now); err != nil {
			t.Fatal(err)
		}
		return now
	}

	began := readClock()
	if !eventually(kerneltest.Limit, func() bool { return readClock() != began }) {
		t.Fatal("the kernel's timer does not tick")
	}
}
