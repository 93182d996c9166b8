package systemd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	// requestPause paces the clients. More requests would saturate two cores, on which WireGuard may run in user space.
	requestPause = 25 * time.Millisecond
	// requestLimit is less than TCP's third retransmission of a SYN.
	requestLimit = 6 * time.Second
)

// way is how a client reaches nginx.
type way struct {
	// namespace is the client's; empty for a client outside the cluster.
	namespace, address string
}

// interval is the time from the start of a request to its end.
type interval struct{ from, to time.Time }

// load is clients of nginx, at the published port and the VIP of every host: some that open a connection for each request,
// and some that keep theirs alive, for short replies and for downloads.
type load struct {
	// stop waits for the requests under way. The fields below may be read after it.
	stop    func()
	capture *testhost.Capture

	mu sync.Mutex
	// answers counts the short replies by backend.
	answers             map[string]int
	connections, loaded int
	// refused lists the new connections that were refused, or closed before the reply began.
	refused []interval
	// broken lists the replies that were cut, and the requests that hung.
	broken []error
}

// ways connects a container on each host to the network, for the length of the test.
func (c *cluster) ways(t testing.TB) (out []way) {
	for _, h := range c.hosts {
		key := h.Run(t, "{ dnet container create load-"+h.name+"; dnet network connect shop load-"+h.name+"; } >/dev/null; dnet sandbox key load-"+h.name)
		t.Cleanup(func() { h.Run(t, "dnet container rm --force load-"+h.name) })
		vip := h.Run(t, "dnet service inspect --format '{{index .Addresses 0}}' web.shop | cut -d / -f 1")
		out = append(out, way{address: h.address + ":8080"}, way{filepath.Join("/proc", h.init, "root", key), vip + ":80"})
	}
	return out
}

// startCapture records the traffic of the LAN and of the hosts that are on.
func startCapture(t testing.TB, hosts []*host) *testhost.Capture {
	t.Helper()

	namespaces := map[string]string{"lan": ""}
	for _, h := range hosts {
		if h.nspawn != nil {
			namespaces[h.name] = filepath.Join("/proc", h.init, "ns/net")
		}
	}

	capture := testhost.StartCapture(t, namespaces)
	for _, h := range hosts {
		h.capture.Store(capture)
	}
	return capture
}

func (c *cluster) startLoad(t testing.TB, ways []way) *load {
	l := &load{answers: make(map[string]int), capture: startCapture(t, c.hosts)}
	var clients sync.WaitGroup
	var stopped atomic.Bool
	l.stop = sync.OnceFunc(func() {
		stopped.Store(true)
		clients.Wait()
		l.capture.Stop()
	})
	t.Cleanup(l.stop)
	for _, w := range ways {
		for _, c := range []client{{path: "/"}, {path: "/", keepAlive: true}, {path: "/download"}, {path: "/download", keepAlive: true}} {
			clients.Go(func() {
				defer c.hangUp()
				for !stopped.Load() && backoff.Sleep(t.Context(), requestPause) == nil {
					l.request(w, &c)
				}
			})
		}
	}
	return l
}

type client struct {
	path      string
	keepAlive bool
	conn      net.Conn
	replies   *bufio.Reader
}

func (c *client) hangUp() {
	if c.conn != nil {
		_ = c.conn.Close() // the replies have been judged
		c.conn = nil
	}
}

// errNoReply means that the server refused the connection, or closed it before the first byte of the reply.
var errNoReply = errors.New("no reply")

func (c *client) get(w way) (body []byte, err error) {
	if c.conn == nil {
		dial := func() (err error) { c.conn, err = net.DialTimeout("tcp", w.address, requestLimit); return err }
		if w.namespace == "" {
			err = dial()
		} else {
			err = kerneltest.Do(w.namespace, dial)
		}
		c.replies = bufio.NewReader(c.conn)
	}
	if err == nil {
		ends := fmt.Sprint(c.conn.LocalAddr(), "->", c.conn.RemoteAddr())
		defer func() {
			if err != nil {
				err = fmt.Errorf("%s: %w", ends, err)
			}
		}()
		_ = c.conn.SetDeadline(time.Now().Add(2 * requestLimit)) // the connection is open
		_, err = fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: web\r\n\r\n", c.path)
	}
	if err == nil {
		_, err = c.replies.Peek(1)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil, fmt.Errorf("%w: %w", errNoReply, err)
	} else if err != nil {
		return nil, err
	}
	reply, err := http.ReadResponse(c.replies, nil)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close() //nolint:errcheck // read only
	if body, err = io.ReadAll(reply.Body); err == nil && reply.StatusCode != http.StatusOK {
		err = errors.New(reply.Status)
	}
	if reply.Close {
		c.hangUp()
	}
	return body, err
}

func (l *load) request(w way, c *client) {
	began, isNew := time.Now(), c.conn == nil
	body, err := c.get(w)
	if err != nil || !c.keepAlive {
		c.hangUp()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if isNew {
		l.connections++
	}
	switch {
	case errors.Is(err, errNoReply) && isNew:
		l.refused = append(l.refused, interval{began, time.Now()})
		_ = l.capture.Lost(began, err) // the capture reports it if the test fails
	case errors.Is(err, errNoReply): // a server may close an idle connection, and clients then retry
	case err != nil:
		l.broken = append(l.broken, l.capture.Lost(began, fmt.Errorf("%s%s from %q, after %d bytes: %w", w.address, c.path, w.namespace, len(body), err)))
	case len(body) == downloadSize:
		l.loaded++
	default:
		l.answers[strings.TrimSpace(string(body))]++
	}
}

// refusedFor returns the time from the first refusal to the last one within an interval, plus the gap between two connections
// to one backend.
func (l *load) refusedFor(within interval, gap time.Duration) time.Duration {
	var all interval
	for _, one := range l.refused {
		if one.to.Before(within.from) || one.to.After(within.to) {
			continue
		}
		if all.from.IsZero() {
			all.from = one.to.Add(-gap)
		}
		all.to = one.to
	}
	return all.to.Sub(all.from)
}
