package egress

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// connectFrom opens an idle connection from a given port. Connections to different addresses may share the port, as they do when the
// kernel chooses it.
func (s *site) connectFrom(port int, client, server string, to netip.Addr) stream {
	s.Helper()
	listener := s.listener(server)
	fixture.OK(s, listener.SetDeadline(time.Now().Add(kerneltest.Limit)))
	dialer := net.Dialer{Timeout: kerneltest.Limit, LocalAddr: &net.TCPAddr{Port: port}, Control: func(_, _ string, raw syscall.RawConn) (err error) {
		return errors.Join(raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) }), err)
	}}
	one := stream{name: fmt.Sprintf("from port %d to %s", port, to)}
	fixture.OK(s, kerneltest.Do(client, func() (err error) {
		one.first, err = dialer.Dial("tcp", netip.AddrPortFrom(to, 7).String())
		return err
	}))
	one.second = fixture.Must[net.Conn](s)(listener.Accept())
	s.Cleanup(func() { _, _ = one.first.Close(), one.second.Close() })
	return one
}

// TestVIPConnectionWithThePortsOfADirectOne tests the extent of a limit that docs/reference/services.md describes. A
// client's namespace has no conntrack until its network gets a first VIP. So NAT can give a VIP connection the same ports as
// an older direct connection, unless conntrack has seen a segment of that connection since.
func TestVIPConnectionWithThePortsOfADirectOne(t *testing.T) {
	t.Parallel()
	const idlePort, usedPort, laterPort = 20001, 20002, 20003
	s := newSite(t, "")
	client, db := s.add("client", "client"), s.add("db", "db")
	connect := func(port int, to []netip.Addr) (out []stream) {
		for _, address := range to {
			out = append(out, s.connectFrom(port, client.Namespace(), db.Namespace(), address))
		}
		return out
	}
	idle, used := connect(idlePort, db.Addresses()), connect(usedPort, db.Addresses())
	vips := s.vips("dbs", client)
	s.wantOpen("after the first VIP", used)
	later := connect(laterPort, db.Addresses())

	for _, port := range []int{idlePort, usedPort, laterPort} {
		s.wantOpen("to the VIP", connect(port, vips))
	}
	s.wantOpen("beside a connection to the VIP", append(used, later...))
	for _, one := range idle {
		fixture.OK(t, one.second.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
		if _, err := one.second.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, and no reset; if the limit is gone, delete it from docs/reference/services.md", one.name, err)
		}
	}
}
