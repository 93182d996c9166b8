package kernel

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// maxElectionFrames is the maximum number of frames read in one call, so that a flood cannot starve the reader's
// timers.
const maxElectionFrames = 256

// electionSocket implements sys.ElectionSocket. As a packet socket, it is independent of the host's firewall.
type electionSocket struct {
	electionFrames
	h       *host
	link    int
	packets *os.File
}

// Election implements Ports. It opens a packet socket on the segment's link, for ARP or NDP frames about the floating
// address.
func (p ports) Election(ctx context.Context, on netstate.Segment, address netip.Addr) (sys.ElectionSocket, error) {
	op := fmt.Sprintf("open a packet socket on link %q", on.Link)
	host, err := p.h.space("")
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	defer host.release()
	var link rtnl.Link
	if err := host.conn.Execute(ctx, rtnl.GetLink(on.Link, &link)); err != nil {
		return nil, errno.Wrap(op, err)
	}
	s := &electionSocket{electionFrames: electionFrames{address: address, source: on.Prefix.Addr(), mac: on.MAC}, h: p.h, link: link.Index}
	err = p.h.resident.do(func() (err error) {
		s.packets, err = listenPackets(link, s.etherType(), s.filter())
		return err
	})
	if err != nil {
		return nil, errno.Wrap(op, err)
	}
	return s, nil
}

func (s *electionSocket) send(frames ...[]byte) error {
	return errno.Wrap("send a frame about "+s.address.String(), control(s.packets, func(fd int) (err error) {
		for _, frame := range frames {
			err = errors.Join(err, unix.Sendto(fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: s.link}))
		}
		return err
	}))
}

// Send encodes an election message as ARP or NDP frames and sends them.
func (s *electionSocket) Send(m netstate.ElectionMessage) error { return s.send(s.encode(m)...) }

// Announce sends a gratuitous ARP or neighbour advertisement that maps the floating address to mac.
func (s *electionSocket) Announce(mac netstate.MAC) error { return s.send(s.announcement(mac)) }

// Receive waits until an election message arrives, the deadline passes or ctx is done, and returns all messages
// received.
func (s *electionSocket) Receive(ctx context.Context, until time.Time) (out []netstate.ElectionMessage, err error) {
	raw, err := s.packets.SyscallConn()
	if err = errors.Join(err, s.packets.SetReadDeadline(cmp.Or(until, time.Now()))); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = s.packets.SetReadDeadline(time.Now()) })() // can fail only on a closed socket
	var readErr error
	read := func(fd uintptr) bool {
		out, readErr = s.drain(int(fd))
		return len(out) > 0 || readErr != nil
	}
	// Once the deadline has passed, raw.Read no longer runs its callback, so run the callback through raw.Control. If
	// this process was stalled, it must still see the replies that arrived before the deadline.
	if err = raw.Read(read); errors.Is(err, os.ErrDeadlineExceeded) {
		err = raw.Control(func(fd uintptr) { read(fd) })
	}
	return out, errno.Wrap("receive frames about "+s.address.String(), errors.Join(err, readErr))
}

// drain returns the messages that have arrived, without waiting.
func (s *electionSocket) drain(fd int) (out []netstate.ElectionMessage, err error) {
	frame := make([]byte, maxElectionFrame)
	for range maxElectionFrames {
		n, from, err := unix.Recvfrom(fd, frame, 0)
		if errors.Is(err, unix.EAGAIN) {
			break
		} else if err != nil {
			return out, err
		}
		// The socket also receives frames of the link's VLANs, and frames addressed to other hosts. Skip both kinds.
		if from, is := from.(*unix.SockaddrLinklayer); !is || from.Ifindex != s.link || from.Pkttype == unix.PACKET_OTHERHOST {
			continue
		}
		if m, is := s.decode(frame[:n]); is {
			out = append(out, m)
		}
	}
	return out, nil
}

// IsOwn reports whether the MAC address belongs to any link of this host.
func (s *electionSocket) IsOwn(ctx context.Context, mac netstate.MAC) bool {
	host, err := s.h.space("")
	if err != nil {
		return false
	}
	defer host.release()
	links, _ := host.conn.Links(ctx) // on error, report false; the caller checks again at the next ARP or NDP reply
	return slices.ContainsFunc(links, func(l rtnl.Link) bool { return bytes.Equal(l.MAC, mac[:]) })
}

// Close closes the packet socket.
func (s *electionSocket) Close() error { return s.packets.Close() }
