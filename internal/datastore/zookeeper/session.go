package zookeeper

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/docker/libnetwork/internal/cnm"
)

// session wraps a ZooKeeper client, which reconnects by itself and starts a new session when the old one expires.
type session struct {
	conn   *zk.Conn
	events <-chan zk.Event

	login    chan struct{} // a lock, held during a login; guards loggedIn
	loggedIn bool

	mu      sync.Mutex // guards what follows
	has     bool       // currently connected with a session
	had     bool       // had a session at some time
	refused bool       // since the last session, a server has closed a connection without answering
	changed chan struct{}
	last    error // why the last connection did not become a session; nil if none was tried
}

func (s *session) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = err
	s.refused = s.refused || (s.had && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)))
}

// needsReplacing reports whether the ZooKeeper client must be replaced by a new one. That is needed after a server is
// restored from a backup: the server then rejects, silently and permanently, any client that has seen a transaction
// newer than the backup.
func (s *session) needsReplacing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refused && !s.has
}

// trouble returns the reason why there is no session.
func (s *session) trouble() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		return "no server has answered yet"
	}
	return s.last.Error()
}

// silent is a zk.Logger that discards everything. Failures are reported through errors.
type silent struct{}

// Printf discards the message.
func (silent) Printf(string, ...any) {}

// connection waits until the ZooKeeper client has a session, and returns the client.
func (s *server) connection(ctx context.Context) (*zk.Conn, error) {
	for {
		current, err := s.open()
		if err != nil {
			return nil, err
		}
		has, changed := current.state()
		if has {
			return current.conn, s.login(ctx, current)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, cnm.E(s.name, cnm.Unavailable, fmt.Errorf("no session (%s); check that its servers run and can be reached", current.trouble()))
		}
	}
}

// open returns the session, creating one on the first call or when the old client must be replaced. The client connects
// in its own goroutine.
func (s *server) open() (*session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.session != nil && s.session.needsReplacing() {
		s.calls.Go(s.session.close)
		s.session = nil
	}
	if s.session != nil {
		return s.session, nil
	}
	out := &session{login: make(chan struct{}, 1), changed: make(chan struct{})}
	conn, events, err := zk.Connect(s.servers, min(max(s.options.Timeout, leastSession), maxSession),
		zk.WithLogger(silent{}), zk.WithLogInfo(false), zk.WithMaxBufferSize(largestMessage),
		zk.WithHostProvider(&hosts{}), zk.WithDialer(func(network, address string, timeout time.Duration) (net.Conn, error) {
			return s.dial(network, address, timeout, out.note)
		}), zk.WithEventCallback(out.event))
	if err != nil {
		return nil, cnm.E(s.name, cnm.Unavailable, err)
	}
	out.conn, out.events = conn, events
	s.session = out
	return out, nil
}

// login authenticates the ZooKeeper client with the user name and password, unless it has done so already. The client
// resends them by itself to each server that it connects to.
func (s *server) login(ctx context.Context, current *session) error {
	if s.options.Username == "" {
		return nil
	}
	silent := cnm.E(s.name, cnm.Unavailable, errors.New("no answer to the login; check that its servers run and can be reached"))
	select {
	case current.login <- struct{}{}:
	case <-ctx.Done():
		return silent
	}
	if current.loggedIn {
		<-current.login
		return nil
	}
	done := make(chan error, 1)
	s.calls.Go(func() {
		err := current.conn.AddAuth("digest", []byte(s.options.Username+":"+s.options.Password))
		current.loggedIn = err == nil
		<-current.login
		done <- err
	})
	select {
	case err := <-done:
		return s.wrap(err)
	case <-ctx.Done():
		return silent
	}
}

func (s *server) dial(network, address string, timeout time.Duration, note func(error)) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: timeout}
	var conn net.Conn
	var err error
	if s.options.TLS == nil {
		conn, err = dialer.Dial(network, address)
	} else {
		conn, err = tls.DialWithDialer(dialer, network, address, s.options.TLS)
	}
	if err != nil {
		note(err)
		return nil, err
	}
	return &firstAnswer{Conn: conn, limit: min(max(s.options.AttemptTimeout(), leastAnswer), maxAnswer), note: note}, nil
}

// These are the lower and upper bounds of the timeout for a ZooKeeper server to open a session, after it has accepted
// the connection.
const (
	leastAnswer = time.Second
	maxAnswer   = 5 * time.Second
)

// firstAnswer is a connection with a short deadline for the server's first response. Without that deadline, the client
// would wait six session timeouts before trying another server.
type firstAnswer struct {
	net.Conn
	limit    time.Duration
	note     func(error) // called with the error if the server does not answer
	answered atomic.Bool
}

// Read reads from the connection, and records whether the server has answered or why it has not.
func (c *firstAnswer) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.answered.Store(true)
	}
	if err != nil && !c.answered.Load() {
		c.note(err)
	}
	return n, err
}

// SetReadDeadline sets the read deadline. As long as the server has not sent its first response, the deadline is at
// most c.limit in the future.
func (c *firstAnswer) SetReadDeadline(t time.Time) error {
	if soon := time.Now().Add(c.limit); !c.answered.Load() && t.After(soon) {
		t = soon
	}
	return c.Conn.SetReadDeadline(t)
}

func (s *session) state() (has bool, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.has, s.changed
}

// event is the client's callback. It tracks whether there is a session.
func (s *session) event(e zk.Event) {
	if e.Type != zk.EventSession {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.has = e.State == zk.StateHasSession; s.has {
		s.had, s.refused = true, false
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// close ends the session, and waits for the client's goroutines.
func (s *session) close() {
	s.conn.Close()
	for range s.events { // the client's last goroutine closes the channel
	}
}

// hosts implements zk.HostProvider, and differs from the default provider in two ways. It lets each connection attempt
// resolve the server's name, whereas the default resolves names once and gives up if that fails. It also lets the
// client try every server before the client pauses for a second.
type hosts struct {
	mu      sync.Mutex // guards what follows
	servers []string
	tries   int // attempts since a server last answered
	at      int
}

// Init stores the list of servers, without resolving their names.
func (h *hosts) Init(servers []string) error {
	if len(servers) == 0 {
		return errors.New("there are no servers")
	}
	h.servers = servers
	return nil
}

// Len returns the number of servers.
func (h *hosts) Len() int { return len(h.servers) }

// Next returns the next server to try. retryStart is true each time a whole round of servers has failed.
func (h *hosts) Next() (server string, retryStart bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at = (h.at + 1) % len(h.servers)
	h.tries++
	return h.servers[h.at], h.tries > len(h.servers) && (h.tries-1)%len(h.servers) == 0
}

// Connected resets the count of failed attempts.
func (h *hosts) Connected() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.tries = 0
}
