package nft_test

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/netstate"
)

func (s *scratch) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *scratch) granted() (found []netstate.Grant) {
	s.t.Helper()
	s.ok(kerneltest.Do(s.namespace, func() (err error) { found, err = s.filter.Granted(); return err }))
	return found
}

// routed returns a namespace behind the host, with the addresses 192.0.2.2 and 2001:db8::2.
func (b *bridged) routed() string {
	server := kerneltest.NewNamespace(b.t)
	b.run("sysctl", "-q", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
	b.run("ip", "link", "add", "wan", "type", "veth", "peer", "name", "eth0", "netns", server)
	b.run("sh", "-ec", "ip link set wan up; ip addr add 192.0.2.1/24 dev wan; ip addr add 2001:db8::1/64 dev wan nodad")
	b.run("nsenter", "--net="+server, "sh", "-ec", `ip link set eth0 up; ip addr add 192.0.2.2/24 dev eth0; ip addr add 2001:db8::2/64 dev eth0 nodad
		ip route add default via 192.0.2.1; ip route add default via 2001:db8::1`)
	b.run("nsenter", "--net="+b.containers[0], "sh", "-ec", "ip route add default via 10.0.0.254; ip route add default via fd00::ff")
	return server
}

// echo returns what it gets at port 7 of a namespace, by TCP and UDP.
func (b *bridged) echo(namespace string) {
	var streams net.Listener
	var packets net.PacketConn
	b.ok(kerneltest.Do(namespace, func() (err error) {
		if streams, err = net.Listen("tcp", ":7"); err == nil {
			packets, err = net.ListenPacket("udp", ":7")
		}
		return err
	}))
	b.t.Cleanup(func() { _, _ = streams.Close(), packets.Close() })
	go func() {
		for conn, err := streams.Accept(); err == nil; conn, err = streams.Accept() {
			go func() { _, _ = io.Copy(conn, conn); _ = conn.Close() }()
		}
	}()
	go func() {
		buffer := make([]byte, 1)
		for _, from, err := packets.ReadFrom(buffer); err == nil; _, from, err = packets.ReadFrom(buffer) {
			_, _ = packets.WriteTo(buffer, from)
		}
	}()
}

func roundTrip(conn net.Conn, limit time.Duration) error {
	_, writeErr := conn.Write([]byte{1})
	deadlineErr := conn.SetReadDeadline(time.Now().Add(limit))
	_, err := conn.Read(make([]byte, 1))
	return errors.Join(writeErr, deadlineErr, err)
}

// echoGrants returns grants of the echo port for the first container, and their destinations.
func echoGrants(life time.Duration, addresses ...string) (grants []netstate.Grant, targets []net.Addr) {
	for _, text := range addresses {
		to := netip.AddrPortFrom(netip.MustParseAddr(text), 7)
		ports := []netstate.GrantPort{{Protocol: netstate.TCP, Port: 7}, {Protocol: netstate.UDP, Port: 7}}
		grants = append(grants, netstate.Grant{Link: "veth1", Address: to.Addr(), Open: ports, Names: []string{"example.org", "example.net"}, Life: life})
		targets = append(targets, net.TCPAddrFromAddrPort(to), net.UDPAddrFromAddrPort(to))
	}
	return grants, targets
}

// dialEcho connects from the first container, and waits for one echo.
func (b *bridged) dialEcho(to net.Addr, limit time.Duration) (conn net.Conn, err error) {
	err = kerneltest.Do(b.containers[0], func() error {
		conn, err = net.DialTimeout(to.Network(), to.String(), limit)
		return err
	})
	if err != nil {
		return nil, err
	}
	b.t.Cleanup(func() { _ = conn.Close() })
	return conn, roundTrip(conn, limit)
}

func TestGrantsDoNotOpenTheHost(t *testing.T) {
	b := newBridged(t, 1)
	b.echo(b.namespace)
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	grants, targets := echoGrants(time.Hour, "10.0.0.254", "fd00::ff")
	b.ok(b.filter.Grant(grants))
	for _, to := range targets {
		if _, err := b.dialEcho(to, silence); err == nil {
			t.Errorf("a name opens %s %s", to.Network(), to)
		}
	}
	b.apply(changes(netstate.Add, "network/1", parse(t, "reach 10.0.0.254 all by 00000001", "reach fd00::ff all by 00000001")...))
	for _, to := range targets {
		if _, err := b.dialEcho(to, kerneltest.Limit); err != nil {
			t.Errorf("%s %s is allowed by its address: %v", to.Network(), to, err)
		}
	}
}

func TestOpenConnectionsOutliveGrants(t *testing.T) {
	b := newBridged(t, 1)
	b.echo(b.routed())
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	grants, targets := echoGrants(time.Hour, "192.0.2.2", "2001:db8::2")
	b.ok(b.filter.Grant(grants))
	var open []net.Conn
	for _, to := range targets {
		conn, err := b.dialEcho(to, kerneltest.Limit)
		b.ok(err)
		open = append(open, conn)
	}
	for i, g := range grants {
		if !slices.ContainsFunc(b.granted(), func(read netstate.Grant) bool {
			return read.Link == g.Link && read.Address == g.Address && len(read.Open) == len(g.Open) && slices.Contains(read.Open, g.Open[0]) &&
				slices.Contains(read.Open, g.Open[1]) && slices.Equal(read.Names, g.Names) && read.Life > netstate.GrantIdleTime
		}) {
			t.Errorf("%+v is not among %+v", g, b.granted())
		}
		grants[i].Life = 20 * time.Millisecond
	}
	b.ok(b.filter.Grant(grants))
	for range kerneltest.Poll(kerneltest.Limit) {
		if !strings.Contains(b.run("nft", "list", "ruleset", "bridge"), "timeout 20ms") {
			break
		}
	}
	for _, to := range targets {
		if _, err := b.dialEcho(to, kerneltest.Limit); err != nil {
			t.Errorf("%s %s is in use: %v", to.Network(), to, err)
		}
	}
	// Flushing stands in for the idle time.
	b.run("sh", "-ec", `table=$(nft list tables bridge | grep -o '[^ ]*-egress')
		for set in $(nft list table bridge $table | sed -n 's/.*set \(used[^ ]*\) {/\1/p'); do nft flush set bridge $table $set; done`)
	for i, to := range targets {
		_, err := b.dialEcho(to, silence)
		if openErr := roundTrip(open[i], kerneltest.Limit); err == nil || openErr != nil {
			t.Errorf("%s %s has expired: a new connection gets %v, the open one %v", to.Network(), to, err, openErr)
		}
	}
	// TCP is denied by the bridge table, and UDP by the inet table.
	counted, err := b.filter.Counters()
	if drops := counted.Packets[netstate.PolicyVerdict{Number: 1, Reason: netstate.LogEgressDrop}]; err != nil || drops < uint64(len(targets)) || len(counted.Packets) != 1 {
		t.Errorf("counted are %+v, %v", counted, err)
	}
}

// TestEgressByAnUplink covers a bridge with a port that may lead to a router.
func TestEgressByAnUplink(t *testing.T) {
	b := newBridged(t, 2)
	b.run("sh", "-c", "sysctl -qe net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0; ip link set veth2 down; ip link set veth2 name uplink; ip link set uplink up")
	b.run("nsenter", "--net="+b.containers[1], "ip", "addr", "replace", "fd00::2/64", "dev", "eth0", "nodad")
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001", "reach 10.0.0.0/24 tcp:80 by 00000001", "reach fd00::2 tcp:80 by 00000001")...))
	b.want(b.containers[0], 2, "tcp", 80, true)
	b.want(b.containers[0], 2, "udp", 80, false)
	b.want(b.containers[1], 1, "tcp", 90, true)
	b.want(b.containers[1], 1, "udp", 90, true)
	const ack = 16
	inside, wire := kerneltest.NewTap(t, b.containers[0], "eth0"), kerneltest.NewTap(t, b.containers[1], "eth0")
	for _, one := range [][2]string{{"forbidden", "192.0.2.1:80"}, {"allowed", "10.0.0.7:80"}} {
		text, to := one[0], one[1]
		inside.Send(kerneltest.Frame(netstate.MAC{2, 1}, netstate.MAC{2, 2}, kerneltest.Segment(netip.MustParseAddrPort("10.0.0.1:4000"), netip.MustParseAddrPort(to), 1, 1, ack, text)))
	}
	for range kerneltest.Poll(kerneltest.Limit) {
		if wire.Saw("allowed") {
			break
		}
	}
	if !wire.Saw("allowed") || wire.Saw("forbidden") {
		t.Errorf("segments on the uplink: allowed %t, forbidden %t", wire.Saw("allowed"), wire.Saw("forbidden"))
	}
}

// TestRepliesToAnAuditedNeighbour: its packets pass although no policy allows them, and so must the replies.
func TestRepliesToAnAuditedNeighbour(t *testing.T) {
	b := newBridged(t, 2)
	b.run("sysctl", "-qe", "net.bridge.bridge-nf-call-iptables=0", "net.bridge.bridge-nf-call-ip6tables=0")
	b.apply(changes(netstate.Add, "network/1", parse(t, "audit by 00000001", "egress veth1 place 0 by 00000001", "enforce by 00000002", "egress veth2 place 0 by 00000002")...))
	b.want(b.containers[0], 2, "udp", 80, true)
	b.want(b.containers[1], 1, "udp", 80, false)
}

func TestHold(t *testing.T) {
	b := newBridged(t, 2)
	kerneltest.Serve(t, b.namespace, "host", 80)
	want := func(reached ...bool) {
		t.Helper()
		for i, from := range b.containers {
			limit := map[bool]time.Duration{true: kerneltest.Limit, false: silence}[reached[i]]
			if _, err := kerneltest.Ask(from, "udp", "10.0.0.254:80", limit); (err == nil) != reached[i] {
				t.Errorf("container %d: %v; want reached: %t", i+1, err, reached[i])
			}
		}
	}
	b.ok(b.filter.Hold(&netstate.Hold{Bridge: "br-1"}, func() ([]string, error) { return []string{"veth1"}, nil }))
	want(true, false)
	b.ok(b.filter.Hold(&netstate.Hold{Bridge: "br-1"}, func() ([]string, error) { return []string{"veth1", "veth2"}, nil }))
	want(true, false)
	b.ok(b.filter.Hold(&netstate.Hold{Bridge: "br-1", Known: []string{"veth2"}}, nil))
	want(true, true)
	b.ok(b.filter.Hold(nil, nil))
	if tables := b.run("nft", "list", "tables"); strings.Contains(tables, "hold") {
		t.Errorf("left are\n%s", tables)
	}
}

// TestLinkTrafficCarriesNoData sends frames that resemble link maintenance, from a confined container and then from a free one.
func TestLinkTrafficCarriesNoData(t *testing.T) {
	b := newBridged(t, 4)
	b.run("sh", "-ec", `sysctl -qe net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0; ip link set br-1 type bridge mcast_snooping 0
		ip link set veth4 down; ip link set veth4 name uplink; ip link set uplink up`)
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	neighbour, wire := kerneltest.NewTap(t, b.containers[2], "eth0"), kerneltest.NewTap(t, b.containers[3], "eth0")
	frames := func(who string) map[string][]byte {
		from4, from6, all := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fe80::1"), netstate.MAC{255, 255, 255, 255, 255, 255}
		frame := func(packet []byte) []byte { return kerneltest.Frame(all, netstate.MAC{2, 1}, packet) }
		icmp6 := func(kind byte, text string) []byte {
			return frame(kerneltest.ICMP(from6, netip.MustParseAddr("ff02::1"), kind, 0, []byte(who+text+strings.Repeat(".", 64))))
		}
		igmp := kerneltest.ICMP(from4, netip.MustParseAddr("224.0.0.22"), 0x22, 0, []byte(who+"IGMP"))
		igmp[9] = 2 // the protocol
		plain := frame(kerneltest.Segment(netip.AddrPortFrom(from4, 80), netip.MustParseAddrPort("10.0.0.3:80"), 1, 1, 16, who+"VLAN"))
		return map[string][]byte{
			"IGMP": frame(igmp), "MLD": icmp6(143, "MLD"), "node query": icmp6(139, "node query"), "long solicitation": icmp6(135, "long solicitation"),
			"VLAN": slices.Concat(plain[:12], []byte{0x81, 0, 0, 0}, plain[12:]),
		}
	}
	for i, who := range []string{"confined ", "free "} {
		tap := kerneltest.NewTap(t, b.containers[i], "eth0")
		for _, frame := range frames(who) {
			tap.Send(frame)
		}
	}
	for kind := range frames("") {
		isReport := kind == "IGMP" || kind == "MLD"
		for range kerneltest.Poll(kerneltest.Limit) {
			if neighbour.Saw("free "+kind) && wire.Saw("free "+kind) && (!isReport || wire.Saw("confined "+kind)) {
				break
			}
		}
		if !neighbour.Saw("free "+kind) || neighbour.Saw("confined "+kind) || wire.Saw("confined "+kind) != isReport {
			t.Errorf("%s: the neighbour got the free one: %t, the confined one: %t; the uplink got the confined one: %t",
				kind, neighbour.Saw("free "+kind), neighbour.Saw("confined "+kind), wire.Saw("confined "+kind))
		}
	}
}

func TestUpgradeKeepsGrants(t *testing.T) {
	b := newBridged(t, 1)
	b.echo(b.routed())
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	grants, targets := echoGrants(time.Hour, "192.0.2.2", "2001:db8::2")
	b.ok(b.filter.Grant(grants))
	b.run("sh", "-ec", `saved=$(nft list ruleset); printf 'flush ruleset\n%s\n' "$saved" | nft -f -`)
	b.filter = b.open(nft.Options{Table: "libnetwork-test"})
	if got := b.observed(); len(got) != 2 {
		t.Fatalf("the next process has the intents %q", got)
	}
	for _, to := range targets {
		if _, err := b.dialEcho(to, kerneltest.Limit); err != nil {
			t.Errorf("%s %s: %v", to.Network(), to, err)
		}
	}
}
