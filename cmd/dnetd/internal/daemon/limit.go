package daemon

import (
	"fmt"
	"net"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// refusalTime bounds the telling of the reason to a client that is one too many.
const refusalTime = 100 * time.Millisecond

// clientsPart is the part of the process's descriptors that connections of clients may take
// at most. Half of them are for published ports, and the rest for containers.
const clientsPart = 8

// mostClients is how many connections there may be at a time.
func mostClients(configured, descriptors int) int {
	if descriptors == 0 { // it is not known
		return configured
	}
	return min(configured, max(1, descriptors/clientsPart))
}

// limitedListener refuses connections above the limit, which all listeners share, unless
// another listener or client has more: that one gives way, so that clients by TCP do not
// keep those of the Unix socket out. A connection that speaks HTTP as it comes gets the reason;
// one by TLS is closed.
type limitedListener struct {
	net.Listener
	level *connlimit.Level
	most  int
	plain bool
}

// Accept implements net.Listener.
func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		var from net.TCPAddr // stays empty for a Unix socket, each client of which counts alone
		if address, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
			from = *address
		}
		if place, _ := l.level.Enter(from.AddrPort().Addr(), connlimit.NewestFirst, func() { _ = conn.Close() }); place != nil {
			return &limitedConn{Conn: conn, place: place}, nil
		}
		if l.plain {
			l.refuse(conn)
		}
		_ = conn.Close()
	}
}

func (l limitedListener) refuse(conn net.Conn) {
	reason := fmt.Sprintf("too many connections: this daemon serves %d at a time; close some, or raise maxconnections and the limit of open files\n", l.most)
	_ = conn.SetWriteDeadline(time.Now().Add(refusalTime))
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; charset=utf-8\r\n"+
		"Content-Length: %d\r\nConnection: close\r\n\r\n%s", len(reason), reason)
}

// limitedConn gives its place back once it is closed.
type limitedConn struct {
	net.Conn
	place *connlimit.Place
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	defer c.place.Leave()
	return c.Conn.Close()
}
