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

// echo returns what it gets at port 7 of the host, by TCP and UDP.
func (b *bridged) echo() {
	var streams net.Listener
	var packets net.PacketConn
	b.ok(kerneltest.Do(b.namespace, func() (err error) {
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

func TestOpenConnectionsOutliveGrants(t *testing.T) {
	b := newBridged(t, 1)
	b.echo()
	b.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	var grants []netstate.Grant
	for _, address := range []string{"10.0.0.254", "fd00::ff"} {
		for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
			grants = append(grants, netstate.Grant{Link: "veth1", Address: netip.MustParseAddr(address), Protocol: protocol, Port: 7, Name: "example.org", Life: time.Hour})
		}
	}
	dial := func(g netstate.Grant, limit time.Duration) (conn net.Conn, err error) {
		err = kerneltest.Do(b.containers[0], func() error {
			conn, err = net.DialTimeout(g.Protocol.String(), netip.AddrPortFrom(g.Address, g.Port).String(), limit)
			return err
		})
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn, roundTrip(conn, limit)
	}
	b.ok(b.filter.Grant(grants))
	var open []net.Conn
	for i, g := range grants {
		conn, err := dial(g, kerneltest.Limit)
		b.ok(err)
		if !slices.ContainsFunc(b.granted(), func(read netstate.Grant) bool {
			left := read.Life
			read.Life = g.Life
			return read == g && left > time.Minute
		}) {
			t.Errorf("%+v is not among %+v", g, b.granted())
		}
		open, grants[i].Life = append(open, conn), 20*time.Millisecond
	}
	b.ok(b.filter.Grant(grants))
	for range kerneltest.Poll(kerneltest.Limit) {
		if len(b.granted()) == 0 {
			break
		}
	}
	for i, g := range grants {
		_, err := dial(g, silence)
		if openErr := roundTrip(open[i], kerneltest.Limit); err == nil || openErr != nil {
			t.Errorf("%+v has expired: a new connection gets %v, the open one %v", g, err, openErr)
		}
	}
	// TCP is dropped by the bridge table, and UDP by the inet table.
	counted, err := b.filter.Counters()
	if drops := counted.Packets[netstate.PolicyVerdict{Number: 1, Reason: netstate.LogEgressDrop}]; err != nil || drops < uint64(len(grants)) || len(counted.Packets) != 1 {
		t.Errorf("counted are %+v, %v", counted, err)
	}
}

// TestEgressOnOlderKernels: they accept fewer rules, and cannot change the timeout of an element.
func TestEgressOnOlderKernels(t *testing.T) {
	kerneltest.NeedGuest(t)
	TestOpenConnectionsOutliveGrants(t)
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
