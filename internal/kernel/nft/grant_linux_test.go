package nft_test

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// oneWay sends datagrams from the first container to a server that never replies.
type oneWay struct {
	*bridged
	server net.PacketConn
}

func (w oneWay) dial(to netip.Addr) (conn net.Conn) {
	w.t.Helper()
	w.ok(kerneltest.Do(w.containers[0], func() (err error) { conn, err = net.Dial("udp", netip.AddrPortFrom(to, 7).String()); return err }))
	w.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (w oneWay) want(when string, conn net.Conn, arrives bool) {
	w.t.Helper()
	limit := silence
	if arrives {
		limit = kerneltest.Limit
	}
	_, err := conn.Write([]byte{1})
	w.ok(err)
	w.ok(w.server.SetReadDeadline(time.Now().Add(limit)))
	if _, _, err := w.server.ReadFrom(make([]byte, 1)); (err == nil) != arrives {
		w.t.Errorf("%s, to %s: %v; want that it arrives: %t", when, conn.RemoteAddr(), err, arrives)
	}
}

// idleTimeLeft returns how long an address stays open without another packet.
func (w oneWay) idleTimeLeft(address netip.Addr) (left time.Duration) {
	w.t.Helper()
	w.ok(kerneltest.Do(w.namespace, func() error {
		used, err := w.filter.GrantsInUse()
		for _, g := range used {
			if g.Address == address {
				left = g.Life
			}
		}
		return err
	}))
	return left
}

// TestOneWayUDPKeepsItsGrant lets the grants of two addresses expire, of which one is in use.
func TestOneWayUDPKeepsItsGrant(t *testing.T) {
	w := oneWay{bridged: newBridged(t, 1)}
	server := w.routed()
	w.run("nsenter", "--net="+server, "sh", "-ec", "ip addr add 192.0.2.3/24 dev eth0; ip addr add 2001:db8::3/64 dev eth0 nodad")
	w.ok(kerneltest.Do(server, func() (err error) { w.server, err = net.ListenPacket("udp", ":7"); return err }))
	defer func() { w.ok(w.server.Close()) }()
	w.apply(changes(netstate.Add, "network/1", parse(t, "enforce by 00000001", "egress veth1 place 0 by 00000001")...))
	for _, addresses := range [][]string{{"192.0.2.2", "192.0.2.3"}, {"2001:db8::2", "2001:db8::3"}} {
		grants, _ := echoGrants(time.Hour, addresses...)
		used, idle := w.dial(grants[0].Address), w.dial(grants[1].Address)
		w.want("without a grant", used, false)
		w.ok(w.filter.Grant(grants))
		w.want("with a grant", used, true)

		grants[0].Life, grants[1].Life = 20*time.Millisecond, 20*time.Millisecond
		w.ok(w.filter.Grant(grants))
		const aged = netstate.GrantIdleTime - 200*time.Millisecond
		for range kerneltest.Poll(kerneltest.Limit) {
			if w.idleTimeLeft(grants[0].Address) < aged {
				break
			}
		}
		w.want("expired and idle", idle, false)
		before := w.idleTimeLeft(grants[0].Address)
		w.want("expired and in use", used, true)
		sent := time.Now()
		w.want("expired, by a new socket", w.dial(grants[0].Address), true)
		const tick = 20 * time.Millisecond
		if after := w.idleTimeLeft(grants[0].Address); before >= aged || after < netstate.GrantIdleTime-time.Since(sent)-tick {
			t.Errorf("%s had %s left, and has %s after a packet", grants[0].Address, before, after)
		}

		w.ok(w.filter.Grant([]netstate.Grant{{Link: "veth1", Address: grants[0].Address, Close: grants[0].Open}}))
		w.want("revoked", used, false)
	}
}

// TestEgressOnOlderKernels: they accept fewer rules, and cannot change the timeout of an element.
func TestEgressOnOlderKernels(t *testing.T) {
	kerneltest.NeedEveryKernel(t)
	t.Run("open connections", TestOpenConnectionsOutliveGrants)
	t.Run("one-way UDP", TestOneWayUDPKeepsItsGrant)
	t.Run("host", TestGrantsDoNotOpenTheHost)
	t.Run("upgrade", TestUpgradeKeepsGrants)
}
