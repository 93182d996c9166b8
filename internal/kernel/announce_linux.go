package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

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
	if !found.Ethernet || found.NoARP {
		return nil // no neighbour caches an address of such a link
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
	defer c.closePacketSocket(fd)

	c.awaitPeer(ctx, found)
	return errno.Wrap(op, sendAnnouncements(fd, found.Index, macs))
}

// The host's end of a new veth pair, and its bridge, are each read this many times at most, with this pause.
const (
	peerAttempts = 50
	peerPause    = 200 * time.Microsecond
)

// awaitPeer waits briefly until the host's end of a container's veth pair, and its bridge, pass frames. The kernel enables
// a bridge port in the background after its carrier has come up, and drops frames until then. The first port brings up the
// bridge's own carrier in turn, and until the kernel has acted on that, the gateway's ARP replies are dropped.
func (c container) awaitPeer(ctx context.Context, link rtnl.Link) {
	if link.Kind != string(netstate.Veth) || !link.Carrier {
		return
	}
	host, err := c.h.space("")
	if err != nil {
		return
	}
	defer host.release()

	// A plugin may keep the peer in another namespace, and the index then belongs to an unrelated link.
	isPeer := func(found rtnl.Link) bool { return found.Peer == link.Index }
	peer := host.awaitRunning(ctx, link.Peer, isPeer)
	if isPeer(peer) && peer.Master != 0 {
		host.awaitRunning(ctx, peer.Master, func(bridge rtnl.Link) bool { return bridge.Carrier })
	}
}

// awaitRunning reads a link until the kernel has acted on its carrier, or until worthWaiting reports false. It returns the
// last reading. A recent kernel finishes that work when the link is read (linkwatch_sync_dev), so only older ones need a
// second attempt.
func (s *openNamespace) awaitRunning(ctx context.Context, index int, worthWaiting func(rtnl.Link) bool) (link rtnl.Link) {
	for range peerAttempts {
		err := s.conn.Execute(ctx, rtnl.GetLinkByIndex(index, &link))
		if err != nil || link.Running || !worthWaiting(link) {
			return link
		}

		select {
		case <-ctx.Done():
			return link
		case <-time.After(peerPause):
		}
	}

	return link
}

// AnnounceOnBridge implements Container. It sends a gratuitous ARP or neighbour advertisement for each address on the
// bridge, and deletes the host's learned neighbour entries for the addresses.
func (c container) AnnounceOnBridge(ctx context.Context, bridge string, macs map[netip.Addr]netstate.MAC) error {
	op := fmt.Sprintf("announce addresses on %q", bridge)
	s, err := c.h.space("") // the host's namespace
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
	defer c.closePacketSocket(fd)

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

// closePacketSocket closes a packet socket in the background. The kernel waits for an RCU grace period, which takes
// longer than attaching a container.
func (c container) closePacketSocket(fd int) {
	c.h.watchers.Go(func() { _ = unix.Close(fd) })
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
