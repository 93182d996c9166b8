package nlsocket

import (
	"encoding/binary"
	"errors"
	"math"
	"os"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// DatagramSize is the largest datagram of a dump, in bytes (netlink_dump in net/netlink/af_netlink.c).
const DatagramSize = 32 << 10

// Socket is a non-blocking netlink socket. It stays in the network namespace of the thread that opened it.
type Socket struct{ fd int }

// open creates a socket, and closes it again if setup fails.
func open(protocol int, setup func(fd int) error) (*Socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, protocol)
	if err != nil {
		return nil, errno.Wrap("netlink socket", err)
	}
	if err := setup(fd); err != nil {
		return nil, errno.Wrap("netlink socket", errors.Join(err, unix.Close(fd)))
	}
	return &Socket{fd}, nil
}

// Subscription selects the notifications that a socket receives.
type Subscription struct {
	// Protocol is the netlink protocol, such as NETLINK_ROUTE.
	Protocol int
	// Groups is a bit mask of the protocol's multicast groups.
	Groups uint32
	// Buffer is the size of the receive buffer, in bytes. After an overrun, one read fails with ENOBUFS.
	Buffer int
	// Ignore is the netlink port ID of another socket. Notifications caused by that socket's requests are dropped. Zero
	// drops none.
	Ignore uint32
}

// Subscribe opens a socket for notifications in the namespace of the calling thread.
func Subscribe(s Subscription) (*Socket, error) {
	return open(s.Protocol, func(fd int) error {
		err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, s.Buffer)
		if errors.Is(err, unix.EPERM) { // in a user namespace, fall back to SO_RCVBUF, which net.core.rmem_max limits
			err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, s.Buffer)
		}
		if s.Ignore != 0 {
			err = errors.Join(err, ignoreSender(fd, s.Ignore))
		}
		return errors.Join(err, unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: s.Groups}))
	})
}

// ignoreSender attaches a socket filter to fd that drops the notifications caused by the netlink socket with the given
// port ID. Those notifications then wake no thread. The filter checks only the first message of a datagram, because all
// its messages come from one batch of requests.
func ignoreSender(fd int, portID uint32) error {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offsetSender}, // load the sender's port ID, which BPF reads as big-endian
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, Jf: 1, K: binary.BigEndian.Uint32(binary.NativeEndian.AppendUint32(nil, portID))},
		{Code: unix.BPF_RET | unix.BPF_K},
		{Code: unix.BPF_RET | unix.BPF_K, K: math.MaxUint32},
	}
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
}

// Send sends one datagram to the kernel.
func (s *Socket) Send(datagram []byte) error {
	return unix.Sendto(s.fd, datagram, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// Receive reads one datagram without blocking. It returns the datagram's full length, even if the buffer is shorter.
func (s *Socket) Receive(buffer []byte) (int, error) {
	n, _, err := unix.Recvfrom(s.fd, buffer, unix.MSG_TRUNC)
	return n, err
}

// Peek is like Receive, but leaves the datagram in the socket, and returns no more than the buffer's length.
func (s *Socket) Peek(buffer []byte) (int, error) {
	n, _, err := unix.Recvfrom(s.fd, buffer, unix.MSG_PEEK)
	return n, err
}

// Close closes the socket.
func (s *Socket) Close() error { return unix.Close(s.fd) }

// File converts the socket to an os.File. The file's Read blocks until a datagram arrives, a deadline passes or the
// file is closed. The Socket must not be used afterwards.
func (s *Socket) File() *os.File { return os.NewFile(uintptr(s.fd), "netlink") }
