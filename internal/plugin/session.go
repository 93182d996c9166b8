package plugin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/hangup"
)

// Limits on a session's connections and replies.
const (
	maxConnections  = 64
	idleConnections = 4
	idleTime        = time.Minute
	maxHeader       = 64 << 10 // bytes
	maxTypes        = 32
	maxType         = 128 // bytes
)

// session is one activation of a plugin, and the connections made since. It ends when the plugin restarts, which shows
// as a broken connection or a replaced socket.
type session struct {
	plugin  *Plugin
	source  source
	address address
	// ready is closed once activation has finished.
	ready chan struct{}
	// err is the activation's error, if it failed. It may be read once ready is closed.
	err error
	// gaveUp is set if activation failed because its caller's context ended.
	gaveUp     bool
	implements []string
	transport  *http.Transport
	// lost is set once the plugin has closed a connection.
	lost atomic.Bool

	mu          sync.Mutex            // guards the fields below
	socket      fs.FileInfo           // the socket file at the first connection; nil for TCP
	connections map[*watchedConn]bool // the open connections
}

// errRestarted is returned when a new connection would reach a different process than the one that was activated.
var errRestarted = errors.New("the plugin has restarted")

// unsent wraps an error that occurred before the request was sent.
type unsent struct{ error }

func (u unsent) Unwrap() error { return u.error }

// session returns an activated session: the current one if it is still valid, or a new one. One caller activates it
// while the others wait.
func (p *Plugin) session(ctx context.Context) (*session, error) {
	for {
		found, err := p.registry.locate(p.name)
		if err != nil {
			return nil, unsent{err}
		}
		p.mu.Lock()
		s := p.current
		old := s
		mine := s == nil || !s.good(found)
		if mine {
			s = &session{plugin: p, source: found, ready: make(chan struct{}), connections: make(map[*watchedConn]bool)}
			p.current = s
		}
		p.mu.Unlock()
		if mine {
			if old != nil {
				old.retire()
			}
			s.start(ctx)
			return s.result()
		}
		select {
		case <-s.ready:
		case <-ctx.Done():
			return nil, unsent{ended(ctx)}
		}
		if !s.gaveUp {
			return s.result()
		}
	}
}

// good reports whether the session can be reused. The plugin's socket or spec file must be unchanged, and there must be
// no sign that the plugin has restarted. The "found" parameter describes the current state of that file.
//
// Call good before sending a request. If a send fails on a closed connection, the caller cannot tell whether the plugin
// read the request.
func (s *session) good(found source) bool {
	select {
	case <-s.ready:
		return s.source.same(found) && s.connected()
	default: // activation is in progress
		return s.source.same(found) && !s.lost.Load()
	}
}

// connected reports whether the plugin still appears to be the process that the session activated. It returns false if
// the plugin has closed a connection. Over TCP it also returns false if no connection is open, because a restart would
// then go unnoticed.
func (s *session) connected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.connections {
		if hangup.Seen(c.Conn) {
			return false
		}
	}
	// Read s.lost after checking the connections. A connection that ends sets s.lost before it is removed from
	// s.connections.
	return !s.lost.Load() && (s.address.network == "unix" || len(s.connections) > 0)
}

// resumed is a context key. It marks a request that reuses a session activated by an earlier call. If such a request
// has to open a new TCP connection, it checks whether the plugin has restarted. Other requests skip that check, because
// some plugins close the connection after every answer.
type resumed struct{}

// start activates the plugin.
func (s *session) start(ctx context.Context) {
	if s.err = s.activate(ctx); s.err != nil {
		s.gaveUp = ctx.Err() != nil
		s.plugin.forget(s)
	} else {
		s.plugin.activations.Add(1)
	}
	close(s.ready)
	if !s.plugin.has(s) {
		s.retire()
	}
}

func (s *session) result() (*session, error) {
	if s.err != nil {
		return nil, s.err
	}
	return s, nil
}

func (s *session) activate(ctx context.Context) error {
	var err error
	if s.address, err = s.source.address(); err != nil {
		return unsent{err}
	}
	s.transport = &http.Transport{
		DialContext: s.dial, DialTLSContext: s.dial,
		DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
		MaxConnsPerHost: maxConnections, MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: idleTime,
	}
	var reply struct{ Implements []string }
	if err := s.exchange(ctx, activateMethod, nil, &reply); err != nil {
		return unsent{fmt.Errorf("%s: %w", activateMethod, err)}
	}
	if len(reply.Implements) > maxTypes || slices.ContainsFunc(reply.Implements, func(t string) bool { return len(t) > maxType }) {
		return unsent{cnm.E(activateMethod, cnm.Internal, fmt.Errorf("the answer names more than %d types, or one longer than %d bytes", maxTypes, maxType))}
	}
	s.implements = reply.Implements
	return nil
}

// require returns an Unsupported error unless the plugin implements the given plugin type, such as "NetworkDriver".
func (s *session) require(implements string) error {
	if slices.Contains(s.implements, implements) {
		return nil
	}
	return unsent{cnm.E("", cnm.Unsupported, fmt.Errorf("does not implement %s, only %q", implements, s.implements))}
}

// dial connects to the plugin, with TLS if its address is configured for it.
func (s *session) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	// net/http dials in the background, even after the call is cancelled, so add a timeout.
	r := s.plugin.registry
	ctx, cancel := context.WithTimeout(ctx, r.options.CallTimeout)
	defer cancel()
	defer context.AfterFunc(r.life, cancel)()
	at := s.address.at
	if s.address.network == "unix" {
		resolved, err := s.checkSocket()
		if err != nil {
			return nil, unsent{err}
		}
		at = resolved
	}
	var dialer net.Dialer
	plain, err := dialer.DialContext(ctx, s.address.network, at)
	if errors.Is(err, fs.ErrPermission) {
		err = cnm.E("", cnm.Forbidden, fmt.Errorf("%w; run as root, or in the group of the socket", err))
	}
	if err != nil {
		return nil, unsent{err}
	}
	// The plugin may have restarted since the session was last checked.
	if s.address.network != "unix" && ctx.Value(resumed{}) != nil && !s.connected() {
		s.lost.Store(true)
		_ = plain.Close()
		return nil, unsent{errRestarted}
	}
	watched := &watchedConn{Conn: plain, session: s}
	s.mu.Lock()
	s.connections[watched] = true
	s.mu.Unlock()
	if s.address.tls == nil {
		return watched, nil
	}
	encrypted := tls.Client(watched, s.address.tls)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		_ = watched.Close()
		return nil, unsent{err}
	}
	return encrypted, nil
}

// checkSocket verifies the socket file before each connection, since another process may have replaced it. It returns
// the resolved path.
func (s *session) checkSocket() (string, error) {
	resolved, info, err := trusted(s.address.at, fs.ModeSocket)
	if errors.Is(err, cnm.NotFound) {
		return "", cnm.E("", cnm.Unavailable, err) // the socket is configured, but does not exist yet
	}
	if err != nil {
		return "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.socket == nil {
		s.socket = info
	}
	if !sameFile(s.socket, info) {
		s.lost.Store(true)
		return "", errRestarted
	}
	return resolved, nil
}

// retire closes the session's idle connections. Busy connections are closed once they become idle. If the session is
// still being activated, retire does nothing, and the connections are closed when the activation ends.
func (s *session) retire() {
	select {
	case <-s.ready:
		if s.transport != nil {
			s.transport.CloseIdleConnections()
		}
	default:
	}
}

// watchedConn marks its session as lost when the plugin closes the connection.
type watchedConn struct {
	net.Conn
	session *session
	closed  atomic.Bool // set once this side has closed the connection
}

// Read implements net.Conn. It marks the session as lost on any error other than a timeout or a local Close.
func (c *watchedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	var timeout net.Error
	if err != nil && !c.closed.Load() && (!errors.As(err, &timeout) || !timeout.Timeout()) {
		c.session.lost.Store(true)
	}
	return n, err
}

// Close implements net.Conn. It also removes the connection from the session's set of open connections.
func (c *watchedConn) Close() error {
	c.closed.Store(true)
	c.session.mu.Lock()
	delete(c.session.connections, c)
	c.session.mu.Unlock()
	return c.Conn.Close()
}

// typeOf returns the plugin type in a method name, such as "NetworkDriver" for "NetworkDriver.Join".
func typeOf(method string) string {
	before, _, _ := strings.Cut(method, ".")
	return before
}
