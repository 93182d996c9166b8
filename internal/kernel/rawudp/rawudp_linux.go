package rawudp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// The UDP header (RFC 768).
const (
	headerBytes    = 8
	checksumOffset = 6
)

const (
	// longest is the size in bytes at which received datagrams are truncated.
	longest = 512
	// queued is the maximum number of received datagrams that wait for the reader. Further datagrams are dropped.
	queued = 1024
)

// Conn holds a raw UDP socket for each address family. Create one with Open.
type Conn struct {
	four, six *net.IPConn // six is nil on a kernel without IPv6
	received  chan Datagram
	readers   sync.WaitGroup
}

// Open opens the sockets in the network namespace of the process. It needs CAP_NET_RAW.
func Open(filter Filter) (*Conn, error) {
	four, err := open("ip4:udp", filter)
	if err != nil {
		return nil, err
	}
	c := &Conn{four: four, received: make(chan Datagram, queued)}
	if c.six, err = open("ip6:udp", filter); err != nil && !errors.Is(err, unix.EAFNOSUPPORT) {
		return nil, errors.Join(err, four.Close())
	}
	c.readers.Go(func() { c.read(c.four, filter) })
	if c.six != nil {
		c.readers.Go(func() { c.read(c.six, filter) })
	}
	return c, nil
}

func open(network string, filter Filter) (*net.IPConn, error) {
	conn, err := net.ListenIP(network, nil)
	if err != nil {
		return nil, err
	}
	six := network == "ip6:udp"
	program := filter.program(six)
	raw, err := conn.SyscallConn()
	var optionErr error
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			optionErr = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
			if six && optionErr == nil { // only IPv6 needs the UDP checksum; it is optional in IPv4
				optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_CHECKSUM, checksumOffset)
			}
		})
	}
	if err = errors.Join(err, optionErr); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// program returns the filter in classic BPF. An IPv4 socket sees the IP header, and an IPv6 socket does not.
func (f Filter) program(six bool) []unix.SockFilter {
	start := unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_B | unix.BPF_MSH}
	if six {
		start = unix.SockFilter{Code: unix.BPF_LDX | unix.BPF_IMM}
	}
	return []unix.SockFilter{
		start,
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_IND, K: headerBytes},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: f.Magic, Jf: 4},
		{Code: unix.BPF_LD | unix.BPF_H | unix.BPF_IND, K: 2},
		{Code: unix.BPF_JMP | unix.BPF_JGE | unix.BPF_K, K: uint32(f.First), Jf: 2},
		{Code: unix.BPF_JMP | unix.BPF_JGT | unix.BPF_K, K: uint32(f.Last), Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: longest},
		{Code: unix.BPF_RET | unix.BPF_K},
	}
}

func (c *Conn) read(conn *net.IPConn, filter Filter) {
	buffer := make([]byte, longest)
	for {
		n, from, err := conn.ReadFromIP(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n < headerBytes+4 {
			continue
		}
		address, _ := netip.AddrFromSlice(from.IP)
		d := Datagram{From: netip.AddrPortFrom(address.Unmap(), binary.BigEndian.Uint16(buffer)), Port: binary.BigEndian.Uint16(buffer[2:])}
		if d.Port < filter.First || d.Port > filter.Last || binary.BigEndian.Uint32(buffer[headerBytes:]) != filter.Magic {
			continue // the datagram was queued before the BPF filter was attached
		}
		d.Payload = bytes.Clone(buffer[headerBytes:n])
		select {
		case c.received <- d:
		default:
		}
	}
}

// Received delivers the datagrams that the filter selects.
func (c *Conn) Received() <-chan Datagram { return c.received }

// Send sends a datagram from the given source port. If the socket's send buffer is full, Send fails instead of
// blocking. The buffer can fill up with packets that are waiting for unreachable neighbours.
func (c *Conn) Send(port uint16, to netip.AddrPort, payload []byte) error {
	packet := make([]byte, headerBytes, headerBytes+len(payload))
	binary.BigEndian.PutUint16(packet, port)
	binary.BigEndian.PutUint16(packet[2:], to.Port())
	binary.BigEndian.PutUint16(packet[4:], uint16(cap(packet)))
	conn, address := c.six, unix.Sockaddr(&unix.SockaddrInet6{Addr: to.Addr().As16()})
	if to.Addr().Is4() {
		conn, address = c.four, &unix.SockaddrInet4{Addr: to.Addr().As4()}
	}
	if conn == nil {
		return unix.EAFNOSUPPORT
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var sendErr error
	err = raw.Control(func(fd uintptr) {
		sendErr = unix.Sendto(int(fd), append(packet, payload...), unix.MSG_DONTWAIT, address)
	})
	return errors.Join(err, sendErr)
}

// Close closes the sockets.
func (c *Conn) Close() error {
	defer c.readers.Wait()
	if c.six == nil {
		return c.four.Close()
	}
	return errors.Join(c.four.Close(), c.six.Close())
}
