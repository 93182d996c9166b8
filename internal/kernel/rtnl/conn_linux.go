package rtnl

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nlsocket"
)

// MaxRequests is how many requests go in one datagram. The answers wait in the
// socket's receive buffer, by default of 208 KiB, until the last request is carried
// out; an answer that describes a link is charged up to 5 KiB there, and those that
// do not fit are lost.
const MaxRequests = 32

// These bound how often a dump is begun again because the tables changed meanwhile
// (NLM_F_DUMP_INTR), or because part of it was lost (ENOBUFS).
const (
	dumpAttempts     = 20
	restlessAttempts = 3
)

// Request is one rtnetlink request.
type Request struct {
	message *nl.NetlinkRequest
	// reply, for requests that ask, is called with the answer's body.
	reply func(body []byte)
}

// RequestError is the kernel's refusal of one of several requests.
type RequestError = nlsocket.RequestError

// Conn is an rtnetlink socket. It is safe for concurrent use.
type Conn struct {
	// Restless is for the namespace of a container, which may keep changing its tables
	// so that they cannot be read consistently: after a few attempts an inconsistent
	// dump is accepted. It is set before the Conn is used.
	Restless bool

	conn  *nlsocket.Conn
	sends atomic.Uint64
}

// Dial opens a socket in the namespace of the calling thread.
func Dial() (*Conn, error) { return dial(unix.NETLINK_ROUTE) }

func dial(protocol int) (*Conn, error) {
	conn, err := nlsocket.Dial(protocol)
	if err != nil {
		return nil, err
	}
	c := &Conn{conn: conn}
	conn.Wrap(func(t nlsocket.Transport) nlsocket.Transport { return turnTaker{t, &c.sends} })
	return c, nil
}

// Close closes the socket.
func (c *Conn) Close() error { return c.conn.Close() }

// Sends returns how many datagrams have been sent.
func (c *Conn) Sends() uint64 { return c.sends.Load() }

// Execute sends the requests, [MaxRequests] to a datagram, and waits until each is
// answered. The kernel carries out all of them, also those behind one that it
// refuses; the first refusal is returned, as a *RequestError.
func (c *Conn) Execute(ctx context.Context, requests ...Request) error {
	errs, err := c.ExecuteAll(ctx, requests...)
	if err != nil {
		return err
	}
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// ExecuteAll is Execute with the refusal of each request, or nil. The context is
// looked at before each datagram; one that is sent is always waited for.
func (c *Conn) ExecuteAll(ctx context.Context, requests ...Request) ([]error, error) {
	errs := make([]error, len(requests))
	for start := 0; start < len(requests); start += MaxRequests {
		if err := ctx.Err(); err != nil {
			return nil, cnm.E("", cnm.Timeout, err)
		}
		end := min(start+MaxRequests, len(requests))
		if err := c.exchange(requests[start:end], start, errs[start:end]); err != nil {
			return nil, err
		}
	}
	return errs, nil
}

// exchange sends one datagram and fills errs. Offset is the index of the first
// request in what the caller sees.
func (c *Conn) exchange(requests []Request, offset int, errs []error) error {
	encoded := make([][]byte, len(requests))
	for i, r := range requests {
		encoded[i] = r.message.Serialize()
	}
	return c.conn.Exchange(encoded, func(i int, m nlsocket.Message) {
		if m.Type == unix.NLMSG_ERROR {
			errs[i] = m.Err(offset + i)
		} else if reply := requests[i].reply; reply != nil {
			reply(m.Body)
		}
	})
}

// Dump sends a request for a whole table and calls each with every entry. If the
// table changes meanwhile it is read again, so restart is called before each pass.
func (c *Conn) Dump(ctx context.Context, request Request, restart func(), each func(body []byte)) error {
	for n := 1; n <= dumpAttempts; n++ {
		if err := ctx.Err(); err != nil {
			return cnm.E("", cnm.Timeout, err)
		}
		restart()
		err := c.conn.Dump(request.message.Serialize(), func(body []byte) error { each(body); return nil })
		if !errors.Is(err, nlsocket.ErrInconsistent) {
			return err
		}
		if c.Restless && n == restlessAttempts {
			return nil
		}
	}
	return cnm.E("", cnm.Conflict, fmt.Errorf("rtnetlink dump: the table changed %d times while it was read", dumpAttempts))
}

// Types come in fours: new, delete, get and set (include/uapi/linux/rtnetlink.h).
const (
	kindMask = 3
	question = unix.RTM_GETLINK & kindMask
)

// turn is of whoever changes links, addresses or routes.
var turn sync.Mutex

// InTurn calls a function that has the kernel take its lock for links (RTNL), when no other of this process does
// so. Who waits for that lock in the kernel takes processor time from who has it, above all those who write
// settings: the kernel has them try again and again.
func InTurn(do func() error) error {
	turn.Lock()
	defer turn.Unlock()
	return do()
}

// turnTaker is a transport that sends changes InTurn, and counts datagrams.
type turnTaker struct {
	nlsocket.Transport
	sends *atomic.Uint64
}

// Send implements nlsocket.Transport.
func (t turnTaker) Send(datagram []byte) error {
	t.sends.Add(1)
	// Reads hold the RTNL lock only briefly, if at all. A link deletion returns long after it has released the lock.
	if kind := nlsocket.FirstType(datagram); kind&kindMask == question || kind == unix.RTM_DELLINK {
		return t.Transport.Send(datagram)
	}
	return InTurn(func() error { return t.Transport.Send(datagram) })
}
