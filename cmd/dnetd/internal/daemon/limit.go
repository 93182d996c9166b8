package daemon

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/util/connlimit"
)

// refusalTime is the timeout for telling a client that the connection limit is reached.
const refusalTime = 100 * time.Millisecond

// clientsPart caps the number of API connections at 1/clientsPart of the process's file descriptor limit. Half of all
// descriptors are reserved for published ports. The rest are left for containers.
const clientsPart = 8

// maxClients returns the limit on concurrent API connections.
func maxClients(configured, descriptors int) int {
	if descriptors == 0 { // the descriptor limit is unknown
		return configured
	}
	return min(configured, max(1, descriptors/clientsPart))
}

// limitedListener enforces one connection limit across all API listeners.
//
// At the limit, a new connection evicts a connection from another listener or client that holds more connections. TCP
// clients therefore cannot lock out clients of the Unix socket. If nothing can be evicted, the new connection is
// refused. A refused plain HTTP client gets an error response, and a refused TLS connection is just closed.
type limitedListener struct {
	net.Listener
	level *connlimit.Level
	most  int
	plain bool
	// client, if not nil, returns an address that identifies the client of a Unix socket connection.
	client func(net.Conn) netip.Addr
}

// Accept implements net.Listener. It returns the next connection that the connection limit admits, and closes any that
// exceed the limit.
func (l limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		var from netip.Addr // if it stays zero, the connection counts as its own client
		if address, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
			from = address.AddrPort().Addr()
		} else if l.client != nil {
			from = l.client(conn)
		}
		if place, _ := l.level.Enter(from, connlimit.NewestFirst, func() { _ = conn.Close() }); place != nil {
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

// limitedConn releases its connection slot when it is closed.
type limitedConn struct {
	net.Conn
	place *connlimit.Place
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	defer c.place.Leave()
	return c.Conn.Close()
}
