package engine_test

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// checksLinks reports whether the chain that checks the input link of every packet is installed.
func (l *gatewayLab) checksLinks() bool {
	return slices.Contains(kerneltest.BaseChains(l.T, l.Host), "inet guard raw")
}

// wantGuards sends forbidden packets to the host from a bridge port with the given addresses, and checks that none arrives.
// Each packet is of a kind that the fast path would take: a TCP segment without SYN, or a reply to a datagram from the host.
func (l *gatewayLab) wantGuards(when, namespace string, addresses []netip.Addr, sourceCheck bool) {
	l.Helper()
	_, bridge := l.port("b")
	gateway, tap := kerneltest.NewTap(l.T, l.Host, bridge).MAC, kerneltest.NewTap(l.T, namespace, "eth0")
	arrived := func(port uint16) bool {
		return strings.Contains(l.host("nft list set inet gateway ports"), fmt.Sprint(port))
	}
	next := func(address netip.Addr) netip.AddrPort { l.last++; return netip.AddrPortFrom(address, l.last+20000) }
	segment := func(toMAC, fromMAC netstate.MAC, from, to netip.Addr) uint16 {
		target := next(to)
		tap.Send(kerneltest.Frame(toMAC, fromMAC, kerneltest.Segment(netip.AddrPortFrom(from, 4000), target, 1, 1, flagACK, "")))
		return target.Port()
	}
	reply := func(source netip.AddrPort, to netip.Addr) uint16 {
		target := next(to)
		l.sendFromHost(target, source)
		kerneltest.Await(l, "the host's datagram arrives", func() bool { return tap.Saw(target.String()) })
		tap.Send(kerneltest.Frame(gateway, tap.MAC, kerneltest.Datagram(source, target, "")))
		return target.Port()
	}
	forbidden := map[uint16]string{segment(gateway, tap.MAC, addresses[0], netip.MustParseAddr("127.0.0.1")): "to the loopback address"}
	for family, own := range addresses {
		host := hostAddresses()[family]
		try := func(what string, port uint16) { forbidden[port] = fmt.Sprintf("%s, to %s", what, host) }
		try("from the host's address", segment(gateway, tap.MAC, host, host))
		if sourceCheck {
			try("from another container's address", segment(gateway, tap.MAC, l.all["b"].Addresses()[family], host))
			try("from another MAC address", segment(gateway, netstate.MAC{2, 0, 0, 0, 0, 0x77}, own, host))
			try("from a DHCP server's port", reply(netip.AddrPortFrom(own, []uint16{67, 547}[family]), host))
			for last := range byte(16) { // a bridge hands most of these back to their port
				to := netstate.MAC{1, 0x80, 0xc2, 0, 0, last}
				try("in a frame for "+to.String(), segment(to, tap.MAC, own, host))
			}
			honest := reply(netip.AddrPortFrom(own, 4000), host)
			kerneltest.Await(l, "an honest datagram arrives", func() bool { return arrived(honest) })
		}
		honest := segment(gateway, tap.MAC, own, host)
		kerneltest.Await(l, "an honest segment arrives", func() bool { return arrived(honest) })
	}
	received := l.host("nft list set inet gateway ports")
	for port, what := range forbidden {
		if strings.Contains(received, fmt.Sprint(port)) {
			l.Errorf("%s: the host receives a packet %s", when, what)
		}
	}
}

// sendFromHost sends a datagram from the host. Its payload is its source address.
func (l *gatewayLab) sendFromHost(from, to netip.AddrPort) {
	fixture.OK(l.T, kerneltest.Do(l.Host, func() error {
		conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(from), net.UDPAddrFromAddrPort(to))
		if err != nil {
			return err
		}
		l.Cleanup(func() { _ = conn.Close() })
		_, err = conn.Write([]byte(from.String()))
		return err
	}))
}

// wantGuardsBySourceCheck checks that the source check alone protects the host, without the check of input links or the eBPF
// programs.
func (l *gatewayLab) wantGuardsBySourceCheck() {
	l.Helper()
	a := l.all["a"]
	port, _ := l.port("a")
	l.wantGuards("on the fast path", a.Namespace(), a.Addresses(), true)
	l.host("tc qdisc del dev %s clsact", port)
	l.wantGuards("without the program", a.Namespace(), a.Addresses(), true)
	if l.checksLinks() {
		l.Error("all ports have the source check, but every packet's input link is checked")
	}
}

func TestSourceCheckGuardsTheHost(t *testing.T) {
	l := newGatewayLab(t)
	l.wantGuardsBySourceCheck()
	l.Close()
	if !l.checksLinks() {
		t.Error("nothing watches for new ports, and nothing guards against them")
	}
	l.restart(false)
	if l.checksLinks() {
		t.Error("after a restart, every packet's input link is checked")
	}
}

func TestHostIsGuardedAgainstUncheckedEndpoints(t *testing.T) {
	for key, value := range map[string]string{"source_check": "false", "allowed_addresses": kerneltest.HostIPv4 + "," + kerneltest.HostIPv6} {
		l := newGatewayLab(t)
		option := func(ep *engine.Endpoint) error {
			ep.Options = map[string]string{"com.docker.network.endpoint." + key: value}
			return nil
		}
		c := fixture.Must[*engine.Container](t)(l.AddContainer(t.Context(), "c", engine.WithNetwork(l.network, option)))
		l.wantGuards("with "+key, c.Namespace(), c.Addresses(), false)
		l.restart(false)
		if !l.checksLinks() {
			t.Errorf("with %s, a restart removes the guard", key)
		}
	}
}

func TestHostIsGuardedAgainstOtherPorts(t *testing.T) {
	l := newGatewayLab(t)
	port, bridge := l.port("a")
	for _, change := range []string{"nomaster", "type bridge_slave group_fwd_mask 0"} {
		l.host("ip link set %s %s", port, change)
		kerneltest.Await(l, "the guard is back after "+change, l.checksLinks)
		l.restart(false)
		if l.checksLinks() {
			t.Fatalf("a restart does not undo %s", change)
		}
	}
	machine := kerneltest.NewNamespace(t)
	l.host("ip link add tap0 master %s up type veth peer name eth0 netns %s", bridge, machine)
	l.run(machine, "ip", "link", "set", "eth0", "up")
	kerneltest.Await(l, "the guard is back", l.checksLinks)
	kerneltest.Await(l, "the port forwards", func() bool { return strings.Contains(l.host("bridge link show dev tap0"), "forwarding") })
	l.wantGuards("from the operator's port", machine, l.all["a"].Addresses(), false)
}
