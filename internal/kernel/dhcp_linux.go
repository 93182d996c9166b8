package kernel

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// DHCP's UDP ports (RFC 2131 section 4.1).
const (
	dhcpServerPort = 67
	dhcpClientPort = 68
)

// Header and frame lengths in bytes. Header lengths exclude options.
const (
	ipv4Header = 20
	udpHeader  = 8
	// maxFrame is the receive buffer size. It is well above 576 bytes, the default maximum of a DHCP message (RFC
	// 2131 section 2).
	maxFrame = 9000
)

// clientSocket implements cnm.ClientSocket. It reads DHCP replies from a packet socket. A UDP socket would not receive
// them, because the requested address is not yet assigned to any link.
type clientSocket struct {
	link    rtnl.Link
	mac     netstate.MAC
	packets *os.File
	// byHost is a raw IP socket, whose broadcasts also reach a DHCP server on this host. It is nil if this host runs no
	// DHCP server.
	byHost *os.File
	// served holds the indexes of the links on which a DHCP server on this host may be listening. The byHost socket
	// broadcasts on each of them.
	served []int
	// onHost runs a function on a thread in the host's namespace.
	onHost func(func() error) error
}

// DHCP implements Ports. It opens a DHCP client socket on a host link, which receives only the replies with the given
// transaction ID.
func (p ports) DHCP(ctx context.Context, link string, transaction uint32) (cnm.ClientSocket, error) {
	op := fmt.Sprintf("ask DHCP servers by link %q", link)
	host, err := p.h.space("")
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer host.release()
	s := &clientSocket{onHost: p.h.resident.do}
	if err := host.conn.Execute(ctx, rtnl.GetLink(link, &s.link)); err != nil {
		return nil, errno.Wrap(op, err)
	}
	if !s.link.Up {
		return nil, cnm.E(op, cnm.Unavailable, errors.New("the link is down"))
	}
	if s.mac, err = netstate.MACFrom(s.link.MAC); err != nil {
		return nil, cnm.E(op, cnm.Unsupported, err)
	}
	if err := s.findServed(ctx, host.conn, p); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if err := s.onHost(func() error { return s.open(transaction) }); err != nil {
		return nil, errors.Join(errno.Wrap(op, err), s.Close())
	}
	return s, nil
}

// findServed sets s.served to the links on which a DHCP server on this host may listen. These are the socket's own link
// and the host's macvlan links on top of that link. The host uses such macvlan links to reach its containers.
func (s *clientSocket) findServed(ctx context.Context, conn *rtnl.Conn, p ports) error {
	servers, err := p.InUse(ctx, netstate.UDP, netstate.PortRange{First: dhcpServerPort, Last: dhcpServerPort})
	if err != nil || len(servers) == 0 {
		return err
	}
	s.served = []int{s.link.Index}
	links, err := conn.Links(ctx)
	for _, l := range links {
		if l.Kind == string(netstate.Macvlan) && l.Peer == s.link.Index && !l.HasPeerNamespace && l.Up {
			s.served = append(s.served, l.Index)
		}
	}
	return err
}

// listen returns a packet socket on the client's link, with the given BPF filter. The socket binds to ETH_P_ALL in order
// to see outgoing frames too. If the DHCP server runs on this host, its replies appear as outgoing frames.
func (s *clientSocket) listen(program []bpf.Instruction) (*os.File, error) {
	return listenPackets(s.link, unix.ETH_P_ALL, program)
}

// listenPackets returns a packet socket for the frames of one EtherType that pass a BPF filter. It must be called on a
// thread in the link's namespace.
func listenPackets(link rtnl.Link, etherType uint16, program []bpf.Instruction) (*os.File, error) {
	raw, err := bpf.Assemble(program)
	if err != nil {
		return nil, err
	}
	filter := make([]unix.SockFilter, len(raw))
	for i, r := range raw {
		filter[i] = unix.SockFilter{Code: r.Op, Jt: r.Jt, Jf: r.Jf, K: r.K}
	}
	// Open the socket with protocol 0, so that it receives nothing until it is bound. No frame can then arrive before the
	// filter is attached.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	file := os.NewFile(uintptr(fd), "packet socket on "+link.Name)
	if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}); err != nil {
		return nil, errors.Join(fmt.Errorf("filter of the packet socket: %w", err), file.Close())
	}
	protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, etherType))
	if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol, Ifindex: link.Index}); err != nil {
		return nil, errors.Join(fmt.Errorf("bind the packet socket: %w", err), file.Close())
	}
	return file, nil
}

// open creates the sockets. It must run on a thread in the host's namespace.
func (s *clientSocket) open(transaction uint32) (err error) {
	if s.packets, err = s.listen(dhcpAnswers(transaction)); err != nil || len(s.served) == 0 {
		return err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("raw socket: %w", err)
	}
	s.byHost = os.NewFile(uintptr(fd), "DHCP client of "+s.link.Name)
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BROADCAST, 1)
}

// dhcpAnswers returns a BPF filter that passes only the replies to one DHCP transaction, so that containers and
// neighbours cannot fill the socket with other traffic.
func dhcpAnswers(transaction uint32) []bpf.Instruction {
	const (
		etherType, ipv4              = 12, 0x0800
		fragment, protocol           = ethernetHeader + 6, ethernetHeader + 9
		port                         = ethernetHeader + 2 // this and the following offsets exclude the IPv4 header's length
		message, reply, idOfExchange = ethernetHeader + udpHeader, 2, ethernetHeader + udpHeader + 4
	)
	return []bpf.Instruction{
		bpf.LoadExtension{Num: bpf.ExtVLANTagPresent}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: 0, SkipTrue: 14},
		bpf.LoadAbsolute{Off: etherType, Size: 2}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: ipv4, SkipTrue: 12},
		bpf.LoadAbsolute{Off: protocol, Size: 1}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: unix.IPPROTO_UDP, SkipTrue: 10},
		bpf.LoadAbsolute{Off: fragment, Size: 2}, bpf.JumpIf{Cond: bpf.JumpBitsSet, Val: 0x3fff, SkipTrue: 8},
		bpf.LoadMemShift{Off: ethernetHeader}, // load the length of the IPv4 header
		bpf.LoadIndirect{Off: port, Size: 2}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: dhcpClientPort, SkipTrue: 5},
		bpf.LoadIndirect{Off: message, Size: 1}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: reply, SkipTrue: 3},
		bpf.LoadIndirect{Off: idOfExchange, Size: 4}, bpf.JumpIf{Cond: bpf.JumpNotEqual, Val: transaction, SkipTrue: 1},
		bpf.RetConstant{Val: maxFrame},
		bpf.RetConstant{Val: 0},
	}
}

// MAC returns the MAC address of the socket's link.
func (s *clientSocket) MAC() netstate.MAC { return s.mac }

// MTU returns the MTU of the socket's link.
func (s *clientSocket) MTU() int { return s.link.MTU }

func (s *clientSocket) sendFrame(frame []byte) error {
	return control(s.packets, func(fd int) error {
		return unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: s.link.Index})
	})
}

// Send sends a DHCP message on the link. A broadcast is also delivered to any DHCP server on this host.
func (s *clientSocket) Send(m cnm.ClientMessage) error {
	if m.MAC.IsZero() {
		m.MAC = s.mac
	}
	to := cmp.Or(m.NextHop, netstate.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff})
	err := s.sendFrame(slices.Concat(to[:], m.MAC[:], []byte{0x08, 0x00}, toServers(m))) // EtherType IPv4
	for _, link := range s.served {
		if !m.Server.IsValid() {
			err = errors.Join(err, s.sendByHost(m, link))
		}
	}
	return errno.Wrap(fmt.Sprintf("send to DHCP servers by link %q", s.link.Name), err)
}

// placeholderSource is the source address of the broadcasts that sendByHost sends. It lies in 0.0.0.0/8, "this network"
// (RFC 1122 section 3.2.1.3). 0.0.0.0 itself would not work: the IP layer replaces it with a host address, and the
// firewall drops packets that arrive on a bridge with a host address as their source.
var placeholderSource = netip.AddrFrom4([4]byte{0, 0, 0, 1})

// sendByHost broadcasts a message on a link through the IP layer, so that a DHCP server on this host receives it. Other
// hosts on the segment then see the message twice, because Send also transmits it on the packet socket.
func (s *clientSocket) sendByHost(m cnm.ClientMessage, link int) error {
	m.Source = cmp.Or(m.Source, placeholderSource)
	packet, at := toServers(m), unix.PktInfo4(&unix.Inet4Pktinfo{Ifindex: int32(link)})
	return control(s.byHost, func(fd int) error {
		return unix.Sendmsg(fd, packet, at, &unix.SockaddrInet4{Addr: [4]byte{255, 255, 255, 255}}, 0)
	})
}

// control calls do with the file's descriptor. It does not wait for the socket to become writable: if the buffer is
// full the packet is dropped, as any broadcast may be.
func control(file *os.File, do func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = do(int(fd)) })
	return errors.Join(err, failed)
}

// toServers returns m as an IPv4 UDP packet to m.Server, or as a broadcast if that is unset. It omits the UDP checksum,
// as RFC 768 allows.
func toServers(m cnm.ClientMessage) []byte {
	packet := make([]byte, ipv4Header+udpHeader, ipv4Header+udpHeader+len(m.Data))
	packet[0] = 4<<4 | ipv4Header/4
	binary.BigEndian.PutUint16(packet[2:], uint16(cap(packet)))
	packet[8], packet[9] = 64, unix.IPPROTO_UDP // time to live
	if m.Source.Is4() {
		copy(packet[12:], m.Source.AsSlice())
	}
	copy(packet[16:], cmp.Or(m.Server, netip.AddrFrom4([4]byte{255, 255, 255, 255})).AsSlice())
	binary.BigEndian.PutUint16(packet[10:], internetChecksum(packet[:ipv4Header]))
	udp := packet[ipv4Header:]
	binary.BigEndian.PutUint16(udp, dhcpClientPort)
	binary.BigEndian.PutUint16(udp[2:], dhcpServerPort)
	binary.BigEndian.PutUint16(udp[4:], uint16(udpHeader+len(m.Data)))
	return append(packet, m.Data...)
}

// Receive returns the next DHCP reply, or cnm.Timeout once the deadline has passed.
func (s *clientSocket) Receive(ctx context.Context, until time.Time) ([]byte, error) {
	if err := s.packets.SetReadDeadline(until); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = s.packets.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	frame := make([]byte, maxFrame)
	for {
		n, err := s.packets.Read(frame)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil, cnm.Timeout
		case err != nil:
			return nil, errno.Wrap(fmt.Sprintf("receive from DHCP servers by link %q", s.link.Name), err)
		}
		if message := payload(frame[:n]); message != nil {
			return message, nil
		}
	}
}

// payload returns the UDP payload of a frame that passed the filter, or nil if its length fields are invalid.
func payload(frame []byte) []byte {
	if len(frame) < ethernetHeader+ipv4Header {
		return nil
	}
	packet := frame[ethernetHeader:]
	header := int(packet[0]&0xf) * 4
	if header < ipv4Header || len(packet) < header+udpHeader {
		return nil
	}
	udp := packet[header:]
	length := int(binary.BigEndian.Uint16(udp[4:]))
	if length < udpHeader || length > len(udp) {
		return nil
	}
	return udp[udpHeader:length]
}

// Close implements cnm.ClientSocket. It closes the sockets in the background, because closing a packet socket waits
// several milliseconds for an RCU grace period.
func (s *clientSocket) Close() error {
	for _, file := range []*os.File{s.packets, s.byHost} {
		if file != nil {
			go file.Close() //nolint:errcheck // there is nothing to write back
		}
	}
	return nil
}
