package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// maxProbeFrames is the maximum number of frames that one Receive reads, and probeRoom is the socket's receive buffer
// size in bytes.
const maxProbeFrames, probeRoom = 4096, 1 << 20

// probeSocket implements ProbeSocket. The socket is bound to one tunnel link, so containers' ARP traffic cannot fill
// its receive buffer.
type probeSocket struct {
	fd, link int
	mac      netstate.MAC
	host     *host
	// recipients is opened at first use.
	recipients *nft.Recipients
}

func arpProtocol() uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ARP))
}

// Probes implements Ports. It opens a packet socket on a tunnel link, for sending liveness probes (ARP) to other hosts.
func (p ports) Probes(ctx context.Context, link string) (ProbeSocket, error) {
	s, err := p.openProbeSocket(ctx, link)
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (p ports) openProbeSocket(ctx context.Context, link string) (*probeSocket, error) {
	op := fmt.Sprintf("probe hosts by link %q", link)
	host, err := p.h.space("")
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer host.release()
	var found rtnl.Link
	if err := host.conn.Execute(ctx, rtnl.GetLink(link, &found)); err != nil {
		return nil, errno.Wrap(op, err)
	}
	s := &probeSocket{link: found.Index, host: p.h}
	if s.mac, err = netstate.MACFrom(found.MAC); err != nil {
		return nil, cnm.E(op, cnm.Unsupported, err)
	}
	err = p.h.resident.do(func() (err error) {
		s.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	_ = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, probeRoom) // best effort: the default buffer just holds fewer replies
	if err = unix.SetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_PRIORITY, netstate.TunnelPriority); err == nil {
		err = unix.Bind(s.fd, &unix.SockaddrLinklayer{Protocol: arpProtocol(), Ifindex: s.link})
	}
	if err != nil {
		return nil, errors.Join(errno.Wrap(op, err), s.Close())
	}
	return s, nil
}

// Send implements ProbeSocket. It sends an ARP probe (RFC 5227 section 2.1.1), which creates no neighbour entry. The
// "synced" flag tells the other host that this daemon can reach the cluster store. The flag is encoded in the probe's
// target MAC field, because the receiving kernel ignores that field.
func (s *probeSocket) Send(to netstate.MAC, synced bool) error {
	message := newTunnelARP(arpRequest, s.mac)
	if synced {
		copy(message[arpTargetMAC:], to[:])
	}
	return s.sendFrame(to, message)
}

// newTunnelARP returns an ARP message for netstate.ProbeAddress, without a sender's IP address.
func newTunnelARP(operation byte, from netstate.MAC) []byte {
	message := make([]byte, arpLength)
	copy(message, []byte{0, 1, 0x08, 0x00, 6, 4, 0, operation})
	copy(message[arpSenderMAC:], from[:])
	copy(message[arpTargetIP:], netstate.ProbeAddress().AsSlice())
	return message
}

// sendFrame sends an ARP message. It fails only if the link is gone or down.
func (s *probeSocket) sendFrame(to netstate.MAC, message []byte) error {
	address := &unix.SockaddrLinklayer{Protocol: arpProtocol(), Ifindex: s.link, Halen: uint8(len(to))}
	copy(address.Addr[:], to[:])
	if err := unix.Sendto(s.fd, message, 0, address); errors.Is(err, unix.ENXIO) || errors.Is(err, unix.ENETDOWN) || errors.Is(err, unix.ENODEV) {
		return errno.Wrap("send a probe", err)
	}
	return nil // any other error is a problem on the network path, and counts as a lost probe
}

// Receive implements ProbeSocket. It reads the queued ARP frames, and returns two lists of hosts' MAC addresses. The
// "answered" list has the hosts that replied to our probes. The "synced" list has the hosts that reported, in their own
// probes, that they can reach the cluster store.
func (s *probeSocket) Receive() (answered, synced []netstate.MAC) {
	message, probe := make([]byte, arpLength), netstate.ProbeAddress().AsSlice()
	for range maxProbeFrames {
		n, err := unix.Read(s.fd, message)
		if err != nil {
			break
		}
		from := netstate.MAC(message[arpSenderMAC:arpSenderIP])
		switch {
		case n < arpLength:
		case message[arpOperation] == arpReply && slices.Equal(message[arpSenderIP:arpTargetMAC], probe):
			answered = append(answered, from)
		case message[arpOperation] == arpRequest && netstate.MAC(message[arpTargetMAC:arpTargetIP]) == s.mac:
			synced = append(synced, from)
		}
	}
	return answered, synced
}

// Recipients implements ProbeSocket.
func (s *probeSocket) Recipients() ([]netip.Addr, error) {
	if s.recipients == nil {
		host, err := s.host.space("")
		if err != nil {
			return nil, err
		}
		defer host.release()
		if s.recipients, err = nft.OpenRecipients(nft.Options{Table: s.host.firewall.table(), Namespace: host.namespace.FD()}); err != nil {
			return nil, err
		}
	}
	return s.recipients.Read()
}

// Close closes the sockets.
func (s *probeSocket) Close() (err error) {
	if s.recipients != nil {
		err = s.recipients.Close()
	}
	return errors.Join(err, unix.Close(s.fd))
}
