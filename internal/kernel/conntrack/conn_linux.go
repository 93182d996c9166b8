package conntrack

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

const (
	// batchSize is the maximum number of requests in one datagram. The error replies to all of them must fit into the
	// socket's receive buffer, where each takes up to 1.3 KiB.
	batchSize = 128
	// attempts is the maximum number of tries for one netlink exchange.
	attempts = 20
)

// Conn is a netlink socket for the conntrack subsystem. It is safe for concurrent use.
type Conn struct{ conn *nlsocket.Conn }

// Dial opens a conntrack socket in the calling thread's namespace. The socket can then be used from any thread.
func Dial() (*Conn, error) {
	conn, err := nlsocket.Dial(unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, cnm.Wrap("conntrack", err)
	}
	return &Conn{conn}, nil
}

// Close waits for the current exchange and closes the socket. Further calls do nothing.
func (c *Conn) Close() error { return c.conn.Close() }

// retry runs a netlink exchange, and repeats it a limited number of times after a transient failure. A failure is
// transient if replies were lost, the table changed during a dump, or an abandoned dump is still running.
func retry(ctx context.Context, exchange func() error) error {
	var err error
	for range attempts {
		if ctx.Err() != nil {
			return cnm.E("", cnm.Timeout, ctx.Err())
		}
		err = exchange()
		if !errors.Is(err, nlsocket.ErrLost) && !errors.Is(err, nlsocket.ErrInconsistent) && !errors.Is(err, unix.ENOBUFS) && !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	return cnm.E("", cnm.Conflict, fmt.Errorf("%d attempts: %w", attempts, err))
}

// execute sends up to batchSize requests in one datagram. It passes each error reply to the "refused" callback, and
// each data reply to the "answered" callback.
func (c *Conn) execute(requests [][]byte, answered func(body []byte), refused func(error)) error {
	return c.conn.Exchange(requests, func(i int, m nlsocket.Message) {
		if m.Type != unix.NLMSG_ERROR {
			answered(m.Body)
		} else if err := m.Err(i); err != nil {
			refused(err)
		}
	})
}
