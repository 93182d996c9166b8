package nlsocket

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
)

var (
	// ErrLost means that the kernel's reply to a request was lost. The kernel queues its replies synchronously, during
	// our send and receive calls, so waiting longer would not help.
	ErrLost = errors.New("replies were lost: out of buffer space or memory")
	// ErrInconsistent means that a dump ended, but may have missed or repeated entries.
	ErrInconsistent = errors.New("the table changed while it was read")
)

// buffers pools the receive buffers, because there is one Conn per container.
var buffers = sync.Pool{New: func() any { return new([DatagramSize]byte) }}

// Transport carries a Conn's datagrams. It is a Socket, or wraps one.
type Transport interface {
	// Send returns when the kernel has handled the datagram's requests.
	Send(datagram []byte) error
	// Receive returns the full length of the next datagram, even if the buffer is shorter, or EAGAIN if none is queued.
	Receive(buffer []byte) (int, error)
	Close() error
}

// Conn sends requests to the kernel and reads the replies. It is safe for concurrent use.
type Conn struct {
	mu        sync.Mutex // serialises exchanges
	transport Transport  // nil when closed
	sequence  uint32
}

// Dial opens a socket in the namespace of the calling thread.
func Dial(protocol int) (*Conn, error) {
	socket, err := open(protocol, func(fd int) error {
		// These optional settings add a text to errors, keep error replies short, and let the kernel filter dumps.
		for _, option := range []int{unix.NETLINK_EXT_ACK, unix.NETLINK_CAP_ACK, unix.NETLINK_GET_STRICT_CHK} {
			_ = unix.SetsockoptInt(fd, unix.SOL_NETLINK, option, 1)
		}
		// A connected socket takes no messages from other processes in the namespace.
		return unix.Connect(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
	})
	if err != nil {
		return nil, err
	}
	return &Conn{transport: socket}, nil
}

// Wrap replaces the Conn's transport with the result of calling wrap on it. The Conn must not be in use yet.
func (c *Conn) Wrap(wrap func(Transport) Transport) { c.transport = wrap(c.transport) }

// Close waits for the current exchange and closes the socket. Further calls do nothing.
func (c *Conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport == nil {
		return nil
	}
	transport := c.transport
	c.transport = nil
	return transport.Close()
}

// Exchange sends one or more encoded requests in one datagram. It passes every reply to the callback, with the index of
// the request that it answers. A reply is valid only during the callback.
//
// A reply of type NLMSG_ERROR reports a failed request, or acknowledges the last request. A failed request does not
// stop the later ones. All replies together must fit into the socket's receive buffer, by default 208 KiB.
func (c *Conn) Exchange(requests [][]byte, each func(index int, reply Message)) error {
	return c.locked(func(buffer []byte) error {
		first, last := c.sequence+1, len(requests)-1
		for i, request := range requests {
			var flags uint16
			c.sequence++
			if i == last {
				flags = unix.NLM_F_ACK
			}
			Seal(request, c.sequence, flags)
		}
		err := c.send(slices.Concat(requests...))
		for done := false; !done && err == nil; {
			err = c.receive(buffer, func(m Message) {
				if index := m.Sequence - first; index <= uint32(last) { // ignore replies left over from a failed exchange
					done = done || (m.Type == unix.NLMSG_ERROR && m.Sequence == c.sequence)
					each(int(index), m)
				}
			})
		}
		return err
	})
}

// Dump requests a table, and passes the body of every entry to the callback, until the callback returns an error. A
// body is valid only during the callback.
func (c *Conn) Dump(request []byte, each func(body []byte) error) error {
	return c.locked(func(buffer []byte) error {
		c.sequence++
		Seal(request, c.sequence, unix.NLM_F_DUMP)
		if err := c.send(request); err != nil {
			return err
		}
		var refused, failed, inconsistent error
		for done := false; !done; {
			err := c.receive(buffer, func(m Message) {
				if m.Sequence != c.sequence {
					return // ignore a reply left over from a failed exchange
				}
				if m.Flags&unix.NLM_F_DUMP_INTR != 0 {
					inconsistent = ErrInconsistent
				}
				if m.Type == unix.NLMSG_DONE || m.Type == unix.NLMSG_ERROR {
					done, refused = true, m.Err(0)
				} else if failed == nil {
					failed = each(m.Body)
				}
			})
			if errors.Is(err, unix.ENOBUFS) { // the dump continues after the lost messages
				inconsistent = ErrInconsistent
			} else if err != nil {
				return err
			}
		}
		return cmp.Or(refused, failed, inconsistent)
	})
}

// locked runs an exchange with c.mu held. If the exchange fails, it discards the queued replies, because the kernel
// starts no new dump until the previous one has been read.
func (c *Conn) locked(exchange func(buffer []byte) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transport == nil {
		return cnm.E("", cnm.Unavailable, errors.New("netlink socket: closed"))
	}
	buffer := buffers.Get().(*[DatagramSize]byte)
	defer buffers.Put(buffer)
	err := exchange(buffer[:])
	for more := err != nil; more; {
		_, end := c.transport.Receive(buffer[:])
		more = end == nil || errors.Is(end, unix.ENOBUFS)
	}
	return err
}

func (c *Conn) send(datagram []byte) error {
	for {
		if err := c.transport.Send(datagram); !errors.Is(err, unix.EINTR) {
			return errno.Wrap("netlink send", err)
		}
	}
}

// receive reads one datagram and passes every message in it to the callback each.
func (c *Conn) receive(buffer []byte, each func(Message)) error {
	for {
		n, err := c.transport.Receive(buffer)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EAGAIN):
			return ErrLost
		case err != nil:
			return errno.Wrap("netlink receive", err)
		case n > len(buffer):
			return fmt.Errorf("netlink receive: datagram of %d bytes, where at most %d are expected", n, len(buffer))
		default:
			return EachMessage(buffer[:n], each)
		}
	}
}
