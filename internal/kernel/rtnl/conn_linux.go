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

// MaxRequests is the maximum number of requests in one datagram. Their replies queue in the socket's receive buffer, by
// default 208 KiB, until the last request is done. A reply that describes a link is charged up to 5 KiB, and replies
// that do not fit are lost.
const MaxRequests = 32

// Limits on restarting a dump because the tables changed meanwhile (NLM_F_DUMP_INTR) or part of it was lost (ENOBUFS).
const (
	dumpAttempts     = 20
	restlessAttempts = 3
)

// Request is one rtnetlink request.
type Request struct {
	message *nl.NetlinkRequest
	// reply, if set, is called with the body of the kernel's reply.
	reply func(body []byte)
}

// RequestError is the kernel's error for one request of a batch.
type RequestError = nlsocket.RequestError

// Conn is an rtnetlink socket. It is safe for concurrent use.
type Conn struct {
	// Restless makes Dump accept an inconsistent result after a few attempts. It is set for container namespaces, whose
	// tables may never stop changing. Set it before using the Conn.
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

// Execute sends the requests, [MaxRequests] per datagram, and waits for their replies. The kernel runs all of them,
// even after one fails. The first failure is returned as a *RequestError.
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

// ExecuteAll sends the requests, [MaxRequests] per datagram, and returns each request's error, or nil. It checks ctx
// before each datagram, and always waits for the replies to one that was sent.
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

// exchange sends the requests in one datagram, and stores each request's error in errs. The requests may be part of a
// longer list. The offset parameter is the index of requests[0] in that list, for use in errors.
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

// Dump requests a whole table and passes every entry to the "each" callback. If the table changes during the dump, Dump
// reads it again. It calls the restart callback before each pass, so that the caller can discard earlier entries.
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

// rtnetlink message types come in groups of four: new, delete, get and set (include/uapi/linux/rtnetlink.h).
const (
	kindMask = 3
	question = unix.RTM_GETLINK & kindMask
)

// turn serialises this process's changes to links, addresses and routes; see InTurn.
var turn sync.Mutex

// InTurn calls the given function with a process-wide mutex held. Use it for functions that take the kernel's RTNL lock,
// so that our threads wait on the mutex instead. A thread that waits for RTNL in the kernel takes CPU time from the
// lock's holder. Sysctl writes are the worst case, because the kernel retries them in a loop.
func InTurn(do func() error) error {
	turn.Lock()
	defer turn.Unlock()
	return do()
}

// turnTaker is a transport that lets only one goroutine at a time send modifying requests (see InTurn), and counts
// datagrams.
type turnTaker struct {
	nlsocket.Transport
	sends *atomic.Uint64
}

// Send counts the datagram and sends it. It holds the process-wide mutex of InTurn, except for reads and link
// deletions.
func (t turnTaker) Send(datagram []byte) error {
	t.sends.Add(1)
	// Send reads and link deletions without taking InTurn's mutex. Reads hold the kernel's RTNL lock only briefly, if at
	// all. A link deletion would block other senders needlessly, because it waits long after releasing RTNL.
	if kind := nlsocket.FirstType(datagram); kind&kindMask == question || kind == unix.RTM_DELLINK {
		return t.Transport.Send(datagram)
	}
	return InTurn(func() error { return t.Transport.Send(datagram) })
}
