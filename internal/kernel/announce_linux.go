package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// Announce implements Container. It sends a gratuitous ARP or neighbour advertisement for each address, from the link's
// MAC address.
func (c container) Announce(ctx context.Context, namespace, link string, addresses []netip.Addr) error {
	op := fmt.Sprintf("announce addresses of %q", link)
	if err := ctx.Err(); err != nil {
		return cnm.E(op, cnm.Timeout, err)
	}
	s, err := c.h.space(namespace)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	defer s.release()
	var found rtnl.Link
	if err := s.conn.Execute(ctx, rtnl.GetLink(link, &found)); err != nil {
		return errno.Wrap(op, err)
	}
	mac, err := netstate.MACFrom(found.MAC)
	if err != nil {
		return cnm.E(op, cnm.Unsupported, err)
	}
	macs := make(map[netip.Addr]netstate.MAC, len(addresses))
	for _, address := range addresses {
		macs[address] = mac
	}
	fd, err := s.packetSocket()
	if err != nil {
		return errno.Wrap(op, err)
	}
	return errno.Wrap(op, errors.Join(sendAnnouncements(fd, found.Index, macs), unix.Close(fd)))
}

// AnnounceOnBridge implements Container. It sends a gratuitous ARP or neighbour advertisement for each address on the
// bridge, and deletes the host's learned neighbour entries for the addresses.
func (c container) AnnounceOnBridge(ctx context.Context, bridge string, macs map[netip.Addr]netstate.MAC) error {
	op := fmt.Sprintf("announce addresses on %q", bridge)
	s, err := c.h.space("")
	if err != nil {
		return cnm.Wrap(op, err)
	}
	defer s.release()
	var found rtnl.Link
	if err := s.conn.Execute(ctx, rtnl.GetLink(bridge, &found)); err != nil {
		return errno.Wrap(op, err)
	}
	fd, err := s.packetSocket()
	if err != nil {
		return errno.Wrap(op, err)
	}
	// Close in the background: closing a packet socket waits for an RCU grace period, and the caller holds the
	// network's lock.
	defer c.closeLater(func() error { return unix.Close(fd) })
	err = sendAnnouncements(fd, found.Index, macs)
	for address := range macs { // the host misses frames that it sends on the bridge, so delete its old neighbour entries
		err = errors.Join(err, s.deleteLearnedNeighbor(ctx, found.Index, address))
	}
	return errno.Wrap(op, err)
}

// deleteLearnedNeighbor deletes a neighbour entry, unless it is permanent.
func (s *openNamespace) deleteLearnedNeighbor(ctx context.Context, link int, address netip.Addr) error {
	var permanent rtnl.Neighbor
	err := s.conn.Execute(ctx, rtnl.GetNeighbor(link, address, &permanent))
	if err == nil && !permanent.IP.IsValid() {
		err = s.conn.Execute(ctx, rtnl.RemoveNeighbor(link, address))
	}
	if gone(err) {
		return nil
	}
	return err
}

// packetSocket opens a send-only packet socket. The socket is non-blocking, because a send could otherwise block while
// a container's bandwidth limit holds earlier frames in the queue.
func (s *openNamespace) packetSocket() (fd int, err error) {
	err = s.namespace.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return -1, fmt.Errorf("packet socket: %w", err)
	}
	return fd, nil
}

// sendAnnouncements sends a gratuitous ARP (IPv4) or an unsolicited neighbour advertisement (IPv6) for each address.
func sendAnnouncements(fd, link int, macs map[netip.Addr]netstate.MAC) error {
	for address, mac := range macs {
		frame := neighborAdvertisement
		if address.Is4() {
			frame = arpAnnouncement
		}
		if err := unix.Sendto(fd, frame(mac, address), 0, &unix.SockaddrLinklayer{Ifindex: link}); err != nil {
			return fmt.Errorf("send announcement of %s: %w", address, err)
		}
	}
	return nil
}

// arpAnnouncement returns a gratuitous ARP frame: a broadcast request for the sender's own address (RFC 5227 section
// 2.3).
func arpAnnouncement(mac netstate.MAC, address netip.Addr) []byte {
	ip := address.As4()
	frame := append([]byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}, mac[:]...)
	frame = append(frame,
		0x08, 0x06, // EtherType ARP
		0, 1, // Ethernet
		0x08, 0x00, // IPv4
		6, 4, // hardware and protocol address lengths
		0, 1, // request
	)
	frame = append(append(frame, mac[:]...), ip[:]...)
	frame = append(frame, 0, 0, 0, 0, 0, 0)
	return append(frame, ip[:]...)
}

// Sizes of the parts of a neighbour advertisement frame, in bytes.
const (
	ethernetHeader = 14
	ipv6Header     = 40
	advertisement  = 32 // with the link-layer address option
)

// neighborAdvertisement returns a frame with an unsolicited neighbour advertisement to all nodes, with the override
// flag set (RFC 4861 sections 4.4 and 7.2.6).
func neighborAdvertisement(mac netstate.MAC, address netip.Addr) []byte {
	source := address.As16()
	allNodes := netip.IPv6LinkLocalAllNodes().As16()
	frame := make([]byte, ethernetHeader+ipv6Header+advertisement)
	copy(frame, []byte{0x33, 0x33, 0, 0, 0, 1}) // ff02::1 (RFC 2464 section 7)
	copy(frame[6:], mac[:])
	binary.BigEndian.PutUint16(frame[12:], 0x86dd) // EtherType IPv6

	ip := frame[ethernetHeader:]
	ip[0] = 6 << 4
	binary.BigEndian.PutUint16(ip[4:], advertisement)
	ip[6], ip[7] = unix.IPPROTO_ICMPV6, 255 // hop limit (RFC 4861 section 7.1.2)
	copy(ip[8:], source[:])
	copy(ip[24:], allNodes[:])

	icmp := ip[ipv6Header:]
	icmp[0] = 136  // neighbour advertisement
	icmp[4] = 0x20 // override
	copy(icmp[8:], source[:])
	icmp[24], icmp[25] = 2, 1 // target link-layer address, 8 bytes
	copy(icmp[26:], mac[:])
	binary.BigEndian.PutUint16(icmp[2:], checksum(source, allNodes, icmp))
	return frame
}

// checksum returns the ICMPv6 checksum, which includes the IPv6 pseudo-header (RFC 4443 section 2.3).
func checksum(source, destination [16]byte, icmp []byte) uint16 {
	rest := binary.BigEndian.AppendUint32(nil, uint32(len(icmp))+unix.IPPROTO_ICMPV6)
	return internetChecksum(source[:], destination[:], rest, icmp)
}

// internetChecksum returns the RFC 1071 checksum of the concatenated parts. Each part must have an even length.
func internetChecksum(parts ...[]byte) uint16 {
	var sum uint32
	for _, b := range parts {
		for i := 0; i+1 < len(b); i += 2 {
			sum += uint32(binary.BigEndian.Uint16(b[i:]))
		}
	}
	for sum>>16 != 0 {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}
