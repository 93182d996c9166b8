package resolver

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// Limits on an upstream socket. An attacker who wants to forge answers can discover a long-lived port (RFC 5452,
// section 9), but a port per query is expensive, since the dialer may have to enter a namespace. So a source port is
// replaced after a few dozen queries or a few seconds.
const (
	linePort    = 64               // queries per UDP port
	lineAge     = 5 * time.Second  // lifetime of a UDP port
	lineIdle    = 10 * time.Second // idle time before a socket is closed
	lineWrite   = 2 * time.Second  // write timeout for one TCP message
	linePending = 128              // concurrent queries per socket
)

// replySize is the UDP read buffer size, larger than any payload size that we advertise. A datagram that fills it was
// truncated.
const replySize = 4096

// Errors for an upstream socket that is closed or full.
var (
	errLineClosed = errors.New("connection is closed")
	errLineBusy   = errors.New("too many concurrent queries")
)

// upstreamConn is a connected socket to an upstream, which can carry several queries at once.
type upstreamConn struct {
	peer   *peer
	conn   net.Conn
	stream bool // TCP, with a length before each message
	born   time.Time

	write sync.Mutex // held while writing a TCP message

	mu      sync.Mutex // guards the fields below
	pending map[uint16]*exchange
	asked   int
	used    time.Time // time of the last query
	retired bool      // accepts no more queries
	err     error     // why the socket was closed
}

// exchange is a pending query on an upstream socket.
type exchange struct {
	id       uint16
	question []byte
	reply    reply            // set before the exchange is sent on done
	done     chan<- *exchange // buffered, so that sending never blocks
}

// finish delivers the query's result. It is called once.
func (e *exchange) finish(r reply) {
	e.reply = r
	e.done <- e
}

// reply is the result of one query on an upstream socket: a DNS message or an error. The code that receives the reply
// owns the message's buffer.
type reply struct {
	msg []byte
	err error
	// cut is true if the datagram was larger than the read buffer.
	cut bool
}

// begin registers a query under an unpredictable ID (RFC 5452, section 9.2).
func (l *upstreamConn) begin(e *exchange) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.err != nil:
		return errLineClosed
	case l.retired || len(l.pending) >= linePending:
		return errLineBusy
	}
	for {
		var random [2]byte
		rand.Read(random[:]) //nolint:errcheck // never fails, by its documentation
		e.id = binary.BigEndian.Uint16(random[:])
		if l.pending[e.id] == nil {
			break
		}
	}
	l.pending[e.id] = e
	l.asked++
	l.used = time.Now()
	if !l.stream && l.asked >= linePort {
		l.retired = true
	}
	return nil
}

// end unregisters a query, whether or not it was answered.
func (l *upstreamConn) end(e *exchange) {
	l.mu.Lock()
	if l.pending[e.id] == e {
		// Delete the entry only if it still belongs to e. A query ID is freed as soon as its answer arrives, so another
		// query may be using the ID by now.
		delete(l.pending, e.id)
	}
	done := l.retired && len(l.pending) == 0
	l.mu.Unlock()
	if done {
		l.close(errLineClosed)
	}
}

// retire stops new queries on the socket, and closes it after the last pending one.
func (l *upstreamConn) retire() {
	l.mu.Lock()
	l.retired = true
	done := len(l.pending) == 0
	l.mu.Unlock()
	if done {
		l.close(errLineClosed)
	}
}

// start sets the query's ID and sends it. The buffer "framed" holds two bytes for the TCP length prefix, followed by
// the message.
func (l *upstreamConn) start(e *exchange, framed []byte) error {
	if err := l.begin(e); err != nil {
		return err
	}
	binary.BigEndian.PutUint16(framed[2:], e.id)
	l.peer.forwarder.sent.Add(1)
	err := l.send(framed)
	if err != nil {
		l.end(e)
	}
	return err
}

// spent reports whether a failed query should be retried on another socket, because this socket rather than the
// upstream was at fault. The fresh parameter is true if the socket was opened for this query.
func (l *upstreamConn) spent(err error, fresh bool) bool {
	switch {
	case errors.Is(err, errLineBusy) && !l.stream:
		return true // concurrent queries have used up this UDP socket's query limit
	case fresh || errors.Is(err, errLineBusy) || errors.Is(err, errClosed):
		return false
	}
	// A reused socket may have been closed by the server, or hold an error from an earlier query (RFC 7766, section
	// 6.2.4).
	l.close(err)
	return true
}

// load returns the number of pending queries on the socket. ok is false if the socket must not take new queries.
func (l *upstreamConn) load(now time.Time) (pending int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	old := !l.stream && now.Sub(l.born) >= lineAge
	return len(l.pending), l.err == nil && !l.retired && !old
}

// send writes a message to the upstream. The buffer "framed" holds two bytes for the TCP length prefix, followed by the
// message.
func (l *upstreamConn) send(framed []byte) error {
	if !l.stream {
		_, err := l.conn.Write(framed[2:])
		return err
	}
	l.write.Lock()
	defer l.write.Unlock()
	binary.BigEndian.PutUint16(framed, uint16(len(framed)-2))
	if err := l.conn.SetWriteDeadline(time.Now().Add(lineWrite)); err != nil {
		return err
	}
	_, err := l.conn.Write(framed)
	return err
}

// close closes the socket and fails its pending queries. Only the first call has an effect.
func (l *upstreamConn) close(why error) {
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	l.err = why
	pending := l.pending
	l.pending = nil
	l.mu.Unlock()
	_ = l.conn.Close()
	l.peer.remove(l)
	for _, e := range pending {
		e.finish(reply{err: why})
	}
}

// read delivers answers to their queries until the socket is closed.
func (l *upstreamConn) read() {
	var buffer []byte
	if !l.stream {
		buffer = make([]byte, replySize)
	}
	for {
		msg, err := l.receive(buffer)
		switch {
		case err == nil:
			l.deliver(msg, !l.stream && len(msg) == len(buffer))
		case errors.Is(err, os.ErrDeadlineExceeded) && l.busy():
		default:
			l.close(err)
			return
		}
	}
}

// busy reports whether the socket must stay open, because it has pending queries or may be used again.
func (l *upstreamConn) busy() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending) > 0 || (!l.retired && time.Since(l.used) < lineIdle)
}

// receive reads one message. It returns a timeout error only if no part of a message has been read, so the caller can
// safely retry after a timeout.
func (l *upstreamConn) receive(buffer []byte) ([]byte, error) {
	if err := l.conn.SetReadDeadline(time.Now().Add(lineIdle)); err != nil {
		return nil, err
	}
	if !l.stream {
		n, err := l.conn.Read(buffer)
		return buffer[:n], err
	}
	var length [2]byte
	if n, err := io.ReadFull(l.conn, length[:]); err != nil {
		if n > 0 {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	msg := make([]byte, binary.BigEndian.Uint16(length[:]))
	if _, err := io.ReadFull(l.conn, msg); err != nil {
		return nil, io.ErrUnexpectedEOF
	}
	return msg, nil
}

// deliver passes a message to the query that it answers. A message that matches none is late or forged, and is dropped
// (RFC 5452, section 9.1).
func (l *upstreamConn) deliver(msg []byte, cut bool) {
	if len(msg) >= headerSize && flags(msg)&bitQR != 0 && flags(msg)&opcodeMask == 0 {
		l.mu.Lock()
		e := l.pending[binary.BigEndian.Uint16(msg)]
		ok := e != nil && sameQuestion(msg, e.question)
		if ok {
			delete(l.pending, e.id)
		}
		l.mu.Unlock()
		if ok {
			if !l.stream {
				msg = append([]byte(nil), msg...)
			}
			e.finish(reply{msg: msg, cut: cut})
			return
		}
	}
	l.peer.forwarder.strays.Add(1)
}
