package resolver

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Limits on clients' messages and connections.
const (
	// maxQuery is the maximum size of a query in bytes. It leaves room for the longest DNS name plus 3 KiB of options.
	// A longer datagram is cut off when it is read, and is then treated as malformed.
	maxQuery = 4096
	// maxDatagram is the largest UDP payload over IPv4, after headers of 20 and 8 bytes (RFC 791, RFC 768).
	maxDatagram = 1<<16 - 1 - 28
	// tcpIdle is the timeout for an idle connection (RFC 7766, section 6.2.3) and for reading a message.
	tcpIdle = 10 * time.Second
	// tcpWrite is the timeout for writing a message.
	tcpWrite = 5 * time.Second
	// tcpPipeline is the maximum number of queries on one TCP connection that may be waiting for upstreams. At this
	// limit, the server stops reading from the connection until one of the queries is answered.
	tcpPipeline = 16
)

// Packets is the UDP socket on which a Server receives queries and sends replies.
type Packets interface {
	// Exchange waits for datagrams, passes each to the answer callback, and sends the replies. The callback appends its
	// reply to the out buffer and returns it; an empty reply is not sent. After Close, Exchange returns net.ErrClosed.
	Exchange(answer func(out, msg []byte, from netip.AddrPort) []byte) error
	// SetReadDeadline sets the time at which Exchange stops waiting.
	SetReadDeadline(time.Time) error
	// WriteToUDPAddrPort sends a reply outside Exchange, for a query that had to wait for an upstream server. It may be
	// called from any goroutine.
	WriteToUDPAddrPort(msg []byte, to netip.AddrPort) (int, error)
	Close() error
}

// serveUDP answers datagrams in sequence until the server is closed, and then closes the socket. Only queries that wait
// for upstreams get a goroutine. There is only one reader: a second would add no throughput, and would raise a single
// client's latency by a fifth because the readers wake each other.
func (s *Server) serveUDP() {
	defer s.udp.Close() //nolint:errcheck // nothing is lost
	var q query
	answer := func(out, msg []byte, from netip.AddrPort) []byte {
		q.client = from.Addr()
		answer, wait := s.handle(out, msg, &q, false)
		if wait != nil {
			s.group.Go(func() { s.answerLater(wait, from) })
			return nil
		}
		return answer
	}
	for {
		err := s.udp.Exchange(answer)
		if errors.Is(err, net.ErrClosed) || s.ctx.Err() != nil {
			return
		}
		if err != nil {
			s.options.Log.Warn("resolver cannot take a datagram", "error", err)
			if !s.pause() {
				return
			}
		}
	}
}

// answerLater waits for the upstream's answer to a UDP query, and sends it to the client.
func (s *Server) answerLater(w *waiter, to netip.AddrPort) {
	if a := s.wait(w); a != nil {
		answer := s.finish(nil, a, &w.query, false, time.Now())
		_, _ = s.udp.WriteToUDPAddrPort(answer, to)
	}
}

// serveTCP accepts connections until the listener is closed.
func (s *Server) serveTCP(l net.Listener) {
	for {
		conn, err := l.Accept()
		switch {
		case err == nil:
			if s.connections.Add(1) > int64(s.options.MaxConnections) {
				s.connections.Add(-1)
				s.limited.Add(1)
				_ = conn.Close()
				continue
			}
			s.group.Go(func() { newConnection(s, conn).serve() })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			s.options.Log.Warn("resolver cannot take a connection", "error", err)
			if !s.pause() {
				return
			}
		}
	}
}

// connection is a client's TCP connection. Answers are sent as they become ready, in any order (RFC 7766, section
// 6.2.1.1).
type connection struct {
	server *Server
	conn   net.Conn
	tokens chan struct{} // semaphore for queries that wait for upstreams
	group  sync.WaitGroup

	mu  sync.Mutex // held while an answer is built and sent
	out []byte
}

func newConnection(s *Server, conn net.Conn) *connection {
	return &connection{server: s, conn: conn, tokens: make(chan struct{}, tcpPipeline)}
}

// serve answers queries until the client goes idle or closes, and then finishes the pending ones.
func (c *connection) serve() {
	defer c.server.connections.Add(-1)
	defer func() { _ = c.conn.Close() }()
	stop := context.AfterFunc(c.server.ctx, func() { _ = c.conn.Close() })
	defer stop()
	defer c.group.Wait()
	in := make([]byte, maxQuery)
	reader := bufio.NewReader(c.conn)
	var q query
	if from, is := c.conn.RemoteAddr().(*net.TCPAddr); is {
		q.client = from.AddrPort().Addr()
	}
	for {
		msg, err := c.read(reader, in)
		if err != nil {
			return
		}
		if !c.answer(msg, &q) {
			return
		}
	}
}

// read reads one message. An invalid length is an error, which ends the connection.
func (c *connection) read(reader *bufio.Reader, in []byte) ([]byte, error) {
	if err := c.conn.SetReadDeadline(time.Now().Add(tcpIdle)); err != nil {
		return nil, err
	}
	var length [2]byte
	if _, err := io.ReadFull(reader, length[:]); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint16(length[:]))
	if size < headerSize || size > len(in) {
		c.server.malformed.Add(1)
		return nil, errMessage
	}
	_, err := io.ReadFull(reader, in[:size])
	return in[:size], err
}

// answer replies to a query, at once or from a goroutine if it must wait for an upstream. It reports whether to keep
// reading from the connection.
func (c *connection) answer(msg []byte, q *query) bool {
	var wait *waiter
	ok := c.send(func(out []byte) []byte {
		out, wait = c.server.handle(out, msg, q, true)
		return out
	})
	if wait == nil {
		return ok
	}
	c.tokens <- struct{}{} // blocks only briefly, since every wait has a timeout
	c.group.Go(func() {
		defer func() { <-c.tokens }()
		if a := c.server.wait(wait); a != nil {
			c.send(func(out []byte) []byte {
				return c.server.finish(out, a, &wait.query, true, time.Now())
			})
		}
	})
	return true
}

// send calls build to get an answer and sends it, unless it is empty. If the write fails or times out, send closes the
// connection and returns false.
func (c *connection) send(build func(out []byte) []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	answer := build(c.out[:0])
	if len(answer) == 0 {
		return true
	}
	c.out = answer
	framed := binary.BigEndian.AppendUint16(make([]byte, 0, 2+len(answer)), uint16(len(answer)))
	framed = append(framed, answer...)
	err := c.conn.SetWriteDeadline(time.Now().Add(tcpWrite))
	if err == nil {
		_, err = c.conn.Write(framed)
	}
	if err != nil {
		_ = c.conn.Close()
	}
	return err == nil
}
