package membership

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// A stream is a TLS connection between two hosts, through the join port of either. Both must ask for it, with the other's ID
// and the same ticket, so a host's join port serves no stream that its own administrator has not requested.

const (
	// streamPath is followed by the ticket.
	streamPath = "/stream/"
	// streamTime is how long a host waits for the other end of a stream, and streamRetry the pause between two attempts.
	streamTime  = 5 * time.Second
	streamRetry = 20 * time.Millisecond
)

var errNotAwaited = errors.New("the other host does not expect this transfer")

// StreamKey identifies a stream at one of its ends.
type StreamKey struct {
	// Host is the ID of the host at the other end.
	Host   string
	Ticket string
}

// Streams holds the streams that this host is waiting for. The zero value is ready for use.
type Streams struct {
	mu      sync.Mutex
	awaited map[StreamKey]chan net.Conn
}

// Await waits for the other host to call [Client.DialStream]. The caller must close the connection.
func (s *Streams) Await(ctx context.Context, key StreamKey) (net.Conn, error) {
	arrival := make(chan net.Conn, 1)
	if !s.register(key, arrival) {
		return nil, cnm.E("", cnm.Exists, errors.New("the ticket is in use"))
	}

	var conn net.Conn
	select {
	case conn = <-arrival:
	case <-ctx.Done():
	case <-time.After(streamTime):
	}
	if conn == nil && s.take(key) == nil { // the join port has just taken it, and answers without waiting
		conn = <-arrival
	}

	if conn == nil {
		return nil, cnm.E("", cnm.Timeout, fmt.Errorf("the other host has not connected to TCP port %d", JoinPort))
	}
	return conn, nil
}

func (s *Streams) register(key StreamKey, arrival chan net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.awaited[key] != nil {
		return false
	}
	if s.awaited == nil {
		s.awaited = make(map[StreamKey]chan net.Conn)
	}
	s.awaited[key] = arrival
	return true
}

// take ends the wait for a stream, and returns its channel. It returns nil if nobody waits for it.
func (s *Streams) take(key StreamKey) chan net.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()

	arrival := s.awaited[key]
	delete(s.awaited, key)
	return arrival
}

// withStreams returns a handler for the join port that hands awaited streams to c.Streams, and all other requests to next.
func (c Client) withStreams(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ticket, isStream := strings.CutPrefix(r.URL.Path, streamPath)
		if !isStream || r.Method != http.MethodPost || c.Streams == nil {
			next.ServeHTTP(w, r)
			return
		}

		peer, err := c.verify(r.TLS)
		if err != nil {
			writeError(w, cnm.E("", cnm.Forbidden, errors.New("only hosts of the cluster get an answer")))
			return
		}
		arrival := c.Streams.take(StreamKey{peer.ID, ticket})
		if arrival == nil {
			writeError(w, cnm.E("", cnm.Unavailable, errNotAwaited))
			return
		}

		arrival <- acceptStream(w)
	})
}

// acceptStream takes a request's connection from the join server, or returns nil if that fails.
func acceptStream(w http.ResponseWriter) net.Conn {
	conn, _, err := http.NewResponseController(w).Hijack() // nothing is buffered: the client waits for the response
	if err != nil {
		return nil
	}
	releaseJoinSlot(conn)

	if _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		_ = conn.Close() // it is broken
		return nil
	}
	_ = conn.SetDeadline(time.Time{}) // it fails only for a closed connection
	return conn
}

// DialStream connects to the host at an address, which must call [Streams.Await]. The caller must close the connection.
func (c Client) DialStream(ctx context.Context, at netip.AddrPort, key StreamKey) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, streamTime)
	defer cancel()

	for pause := streamRetry; ; pause *= 2 {
		conn, err := c.requestStream(ctx, at, key)
		if !errors.Is(err, errNotAwaited) || backoff.Sleep(ctx, min(pause, streamTime/10)) != nil {
			return conn, err
		}
	}
}

func (c Client) requestStream(ctx context.Context, at netip.AddrPort, key StreamKey) (net.Conn, error) {
	conn, err := c.dialHost(ctx, at.String(), func(there ca.Host) bool { return there.ID == key.Host })
	if err != nil {
		return nil, err
	}
	stopWatching := context.AfterFunc(ctx, func() { _ = conn.Close() })

	var answer *http.Response
	reader := bufio.NewReader(conn)
	if _, err = fmt.Fprintf(conn, "POST %s%s HTTP/1.1\r\nHost: %s\r\n\r\n", streamPath, url.PathEscape(key.Ticket), at); err == nil {
		answer, err = http.ReadResponse(reader, &http.Request{Method: http.MethodConnect}) //nolint:bodyclose // it is the connection
	}

	switch {
	case !stopWatching():
		err = ctx.Err()
	case err != nil:
	case answer.StatusCode == http.StatusOK:
		return bufferedConn{conn, reader}, nil
	case answer.StatusCode == http.StatusServiceUnavailable:
		err = cnm.E("", cnm.Unavailable, errNotAwaited)
	default:
		err = cnm.E("", cnm.Unavailable, fmt.Errorf("the other host refuses the transfer with status %d", answer.StatusCode))
	}

	_ = conn.Close() // the first error is more useful
	return nil, err
}

// bufferedConn is a connection from which a reader has read ahead.
type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

// Read implements net.Conn.
func (c bufferedConn) Read(data []byte) (int, error) { return c.reader.Read(data) }
