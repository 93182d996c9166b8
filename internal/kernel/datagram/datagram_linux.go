package datagram

import (
	"encoding/binary"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// header is struct mmsghdr (recvmmsg(2)).
type header struct {
	unix.Msghdr
	length uint32
}

// burst holds the buffers for one recvmmsg and sendmmsg. It is pooled, so that an idle socket holds no buffers.
type burst struct {
	headers [most]header
	vectors [most]unix.Iovec
	names   [most]unix.RawSockaddrInet6 // also large enough for IPv4
	in      [most][Largest]byte
	out     [most][]byte
}

var bursts = sync.Pool{New: func() any {
	b := new(burst)
	for i := range b.headers {
		b.headers[i].Iov = &b.vectors[i]
		b.headers[i].SetIovlen(1)
		b.headers[i].Name = (*byte)(unsafe.Pointer(&b.names[i]))
	}
	return b
}}

// bursting is a Conn that reads and writes with recvmmsg and sendmmsg.
type bursting struct {
	*net.UDPConn
	raw syscall.RawConn
}

func newBursting(conn net.PacketConn) Conn {
	if udp, ok := conn.(*net.UDPConn); ok {
		if raw, err := udp.SyscallConn(); err == nil {
			return &bursting{udp, raw}
		}
	}
	return nil
}

// Exchange implements Conn. It reads a batch of datagrams with recvmmsg, and sends their replies with sendmmsg.
func (c *bursting) Exchange(answer func(out, msg []byte, from netip.AddrPort) []byte) error {
	var b *burst
	var count int
	var number syscall.Errno
	err := c.raw.Read(func(fd uintptr) bool {
		b = bursts.Get().(*burst)
		for i := range b.headers {
			b.vectors[i].Base = &b.in[i][0]
			b.vectors[i].SetLen(Largest)
			b.headers[i].Namelen = unix.SizeofSockaddrInet6
		}
		if count, number = b.call(unix.SYS_RECVMMSG, fd, most); number != unix.EAGAIN {
			return true
		}
		bursts.Put(b)
		return false
	})
	if err != nil {
		return err
	}
	defer bursts.Put(b)
	if number != 0 {
		return number
	}
	answers := 0
	for i := range count {
		out := answer(b.out[i][:0], b.in[i][:b.headers[i].length], address(&b.names[i]))
		if len(out) == 0 {
			continue
		}
		b.out[i] = out
		b.vectors[answers].Base = &out[0]
		b.vectors[answers].SetLen(len(out))
		b.names[answers], b.headers[answers].Namelen = b.names[i], b.headers[i].Namelen
		answers++
	}
	return c.send(b, answers)
}

// send sends the replies in b; "answers" is the number of replies. A reply that the kernel refuses, for example because
// the client is gone, is skipped.
func (c *bursting) send(b *burst, answers int) error {
	for first := 0; first < answers; {
		err := c.raw.Write(func(fd uintptr) bool {
			sent, number := b.callFrom(first, unix.SYS_SENDMMSG, fd, answers-first)
			if number == unix.EAGAIN {
				return false
			}
			first += max(sent, 1)
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *burst) call(trap, fd uintptr, count int) (int, syscall.Errno) {
	return b.callFrom(0, trap, fd, count)
}

func (b *burst) callFrom(first int, trap, fd uintptr, count int) (int, syscall.Errno) {
	for {
		n, _, number := syscall.Syscall6(trap, fd, uintptr(unsafe.Pointer(&b.headers[first])), uintptr(count), unix.MSG_DONTWAIT, 0, 0)
		runtime.KeepAlive(b)
		switch number {
		case 0:
			return int(n), 0
		case unix.EINTR:
		default:
			return 0, number
		}
	}
}

func address(name *unix.RawSockaddrInet6) netip.AddrPort {
	port := binary.BigEndian.Uint16((*[2]byte)(unsafe.Pointer(&name.Port))[:])
	if name.Family == unix.AF_INET {
		return netip.AddrPortFrom(netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(name)).Addr), port)
	}
	return netip.AddrPortFrom(netip.AddrFrom16(name.Addr), port)
}
