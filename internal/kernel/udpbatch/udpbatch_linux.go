// Package udpbatch sends and receives UDP datagrams in batches, using the kernel's segmentation and receive offloads
// (UDP_SEGMENT and UDP_GRO in udp(7)). Callers still read and write one datagram at a time. A burst costs one system
// call and one trip through the network stack.
package udpbatch

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// maxSegments and maxBatch are the kernel's limits on one batch, in datagrams and in bytes respectively.
	maxSegments = 64
	maxBatch    = 65000
	// maxQueued is how many bytes may wait to be sent. More are dropped.
	maxQueued    = 1 << 20
	socketBuffer = 4 << 20
)

// Path holds the remote and local addresses of a datagram.
type Path struct {
	// Remote is the peer's address and port. Leave it zero when sending on a connected socket.
	Remote netip.AddrPort
	// Local is this host's IPv4 address. Zero lets the kernel choose. Received datagrams have it only after
	// ReportLocal.
	Local netip.Addr
}

// batch is a run of consecutive datagrams with the same local and remote address. All but the last have the same size.
type batch struct {
	Path
	start, end, size int
	closed           bool
}

// queue holds batches, with their bytes in one buffer.
type queue struct {
	batches []batch
	bytes   []byte
}

// Conn is a UDP socket that sends and receives datagrams in batches. It implements net.PacketConn. Only one goroutine
// may receive, but any number may send.
type Conn struct {
	*net.UDPConn

	in, control []byte
	// rest holds the received datagrams that Receive has not returned yet, back to back. Each is restSize bytes long,
	// but the last may be shorter.
	rest     []byte
	restSize int
	restPath Path

	mu    sync.Mutex // guards queue
	queue queue
	wake  chan struct{}
	ended chan struct{}
	end   func()
}

// New wraps a UDP socket, which the Conn then owns. It works without the offloads if the kernel lacks them.
func New(socket *net.UDPConn) *Conn {
	c := &Conn{UDPConn: socket, in: make([]byte, 1<<16), control: make([]byte, 128), wake: make(chan struct{}, 1), ended: make(chan struct{})}
	c.end = sync.OnceFunc(func() { close(c.ended) })
	_ = c.set(unix.IPPROTO_UDP, unix.UDP_GRO, 1)
	if c.set(unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, socketBuffer) != nil { // SO_RCVBUFFORCE needs CAP_NET_ADMIN
		_ = socket.SetReadBuffer(socketBuffer)
	}
	go c.drain()
	return c
}

// ReportLocal enables IP_PKTINFO, so that Receive fills in Path.Local.
func (c *Conn) ReportLocal() error { return c.set(unix.IPPROTO_IP, unix.IP_PKTINFO, 1) }

func (c *Conn) set(level, option, value int) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	control := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) })
	return errors.Join(err, control)
}

// Close closes the socket and drops any queued datagrams.
func (c *Conn) Close() error {
	c.end()
	return c.UDPConn.Close()
}

// Receive returns the next datagram, which is valid until the next call.
func (c *Conn) Receive() (datagram []byte, path Path, err error) {
	if len(c.rest) == 0 {
		n, controlLength, _, from, err := c.ReadMsgUDPAddrPort(c.in, c.control)
		if err != nil {
			return nil, Path{}, err
		}
		c.rest, c.restSize, c.restPath = c.in[:n], n, Path{Remote: netip.AddrPortFrom(from.Addr().Unmap(), from.Port())}
		c.readControl(c.control[:controlLength])
	}
	size := min(c.restSize, len(c.rest))
	datagram, c.rest = c.rest[:size], c.rest[size:]
	return datagram, c.restPath, nil
}

func (c *Conn) readControl(control []byte) {
	for len(control) > 0 {
		header, data, rest, err := unix.ParseOneSocketControlMessage(control)
		switch {
		case err != nil:
			return
		case header.Level == unix.IPPROTO_UDP && header.Type == unix.UDP_GRO && len(data) >= 4:
			c.restSize = max(1, int(binary.NativeEndian.Uint32(data)))
		case header.Level == unix.IPPROTO_IP && header.Type == unix.IP_PKTINFO && len(data) >= unix.SizeofInet4Pktinfo:
			c.restPath.Local = netip.AddrFrom4([4]byte(data[8:])) // ipi_addr
		}
		control = rest
	}
}

// ReadFrom implements net.PacketConn. It copies the next datagram into the buffer.
func (c *Conn) ReadFrom(to []byte) (int, net.Addr, error) {
	datagram, path, err := c.Receive()
	if err != nil {
		return 0, nil, err
	}
	return copy(to, datagram), net.UDPAddrFromAddrPort(path.Remote), nil
}

// WriteTo implements net.PacketConn. It queues the datagram with [Conn.Send], and never blocks or fails.
func (c *Conn) WriteTo(datagram []byte, to net.Addr) (int, error) {
	var path Path
	if address, is := to.(*net.UDPAddr); is && c.RemoteAddr() == nil {
		path.Remote = netip.AddrPortFrom(address.AddrPort().Addr().Unmap(), address.AddrPort().Port())
	}
	c.Send(datagram, path, false)
	return len(datagram), nil
}

// Send queues a copy of a datagram without blocking, and drops it if it cannot be sent. The "alone" parameter keeps the
// datagram from being batched with others. Set it if a raw socket on this host must read the datagram, because such a
// socket sees a batch as one packet.
func (c *Conn) Send(datagram []byte, path Path, alone bool) {
	c.mu.Lock()
	c.queue.add(datagram, path, alone)
	c.mu.Unlock()
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (q *queue) add(datagram []byte, path Path, alone bool) {
	start, size := len(q.bytes), len(datagram)
	if size == 0 || start+size > maxQueued {
		return
	}
	q.bytes = append(q.bytes, datagram...)
	if n := len(q.batches); n > 0 && !alone {
		last := &q.batches[n-1]
		if length := last.end - last.start; !last.closed && last.Path == path && size <= last.size && length+size <= maxBatch && length < maxSegments*last.size {
			last.end, last.closed = len(q.bytes), size < last.size
			return
		}
	}
	q.batches = append(q.batches, batch{Path: path, start: start, end: len(q.bytes), size: size, closed: alone})
}

// drain sends the queued datagrams until the Conn is closed. Datagrams that are queued during a send are batched and
// sent next.
func (c *Conn) drain() {
	var taken queue
	for {
		select {
		case <-c.ended:
			return
		case <-c.wake:
		}
		c.mu.Lock()
		taken, c.queue = c.queue, queue{taken.batches[:0], taken.bytes[:0]}
		c.mu.Unlock()
		for _, b := range taken.batches {
			c.write(taken.bytes[b.start:b.end], b)
		}
	}
}

// write sends a batch with one system call. It falls back to single datagrams if the kernel refuses, as it does if they
// need fragmentation or the link has no checksum offload.
func (c *Conn) write(bytes []byte, b batch) {
	var control []byte
	if b.Local.IsValid() {
		control = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: b.Local.As4()})
	}
	if len(bytes) > b.size {
		if _, _, err := c.WriteMsgUDPAddrPort(bytes, append(segmented(b.size), control...), b.Remote); err == nil {
			return
		}
	}
	for ; len(bytes) > 0; bytes = bytes[min(b.size, len(bytes)):] {
		_, _, _ = c.WriteMsgUDPAddrPort(bytes[:min(b.size, len(bytes))], control, b.Remote)
	}
}

// segmented returns a UDP_SEGMENT control message, which makes the kernel split a write into datagrams of size bytes.
func segmented(size int) []byte {
	message := make([]byte, unix.CmsgSpace(2))
	header := (*unix.Cmsghdr)(unsafe.Pointer(&message[0])) //nolint:gosec // as package unix builds its own control messages
	header.Level, header.Type = unix.IPPROTO_UDP, unix.UDP_SEGMENT
	header.SetLen(unix.CmsgLen(2))
	binary.NativeEndian.PutUint16(message[unix.CmsgLen(0):], uint16(size))
	return message
}
