package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// A report is an ARP message with an experimental operation (OP_EXP1, RFC 5494), followed by the counts. Like a liveness probe,
// it passes every host's firewall, and kernels ignore the operation. Each count has the IP version, a zero byte, the port and
// the number of connections, in network byte order.
const (
	arpReport       = 24
	countLength     = 8
	countsPerReport = 128 // a full report fits into IPv6's minimum MTU
)

// arrivals implements sys.Arrivals.
type arrivals struct {
	*nft.Staying
	ports ports
	// sockets holds a packet socket for each tunnel, by link name.
	sockets map[string]*probeSocket
}

// Arrivals implements Ports.
func (p ports) Arrivals() (sys.Arrivals, error) {
	host, err := p.h.space("")
	if err != nil {
		return nil, cnm.Wrap("count the connections to published ports", err)
	}
	defer host.release()

	staying, err := nft.OpenStaying(nft.Options{Table: p.h.firewall.ingressTable(), Namespace: host.namespace.FD()})
	if err != nil {
		return nil, err
	}
	return &arrivals{Staying: staying, ports: p, sockets: make(map[string]*probeSocket)}, nil
}

// Report implements sys.Arrivals.
func (a *arrivals) Report(ctx context.Context, link string, to netstate.MAC, counts map[netstate.ServicePort]uint32) error {
	if a.sockets[link] == nil {
		opened, err := a.ports.openProbeSocket(ctx, link)
		if err != nil {
			return err
		}
		a.sockets[link] = opened
	}

	socket := a.sockets[link]
	for _, message := range encodeReports(socket.mac, counts) {
		if err := socket.sendFrame(to, message); err != nil {
			return err
		}
	}
	return nil
}

// Receive implements sys.Arrivals.
func (a *arrivals) Receive() (reports []netstate.ArrivalReport) {
	var buffer [arpLength + countsPerReport*countLength]byte
	for _, socket := range a.sockets {
		for range maxProbeFrames {
			n, err := unix.Read(socket.fd, buffer[:])
			if err != nil {
				break
			}
			if report, is := decodeReport(buffer[:n]); is {
				reports = append(reports, report)
			}
		}
	}
	return reports
}

// Close implements sys.Arrivals.
func (a *arrivals) Close() error {
	err := a.Staying.Close()
	for _, socket := range a.sockets {
		err = errors.Join(err, socket.Close())
	}
	return err
}

func encodeReports(from netstate.MAC, counts map[netstate.ServicePort]uint32) (messages [][]byte) {
	for some := range slices.Chunk(slices.Collect(maps.Keys(counts)), countsPerReport) {
		message := newTunnelARP(arpReport, from)
		for _, p := range some {
			version := byte(4)
			if p.IPv6 {
				version = 6
			}
			message = binary.BigEndian.AppendUint16(append(message, version, 0), p.Port)
			message = binary.BigEndian.AppendUint32(message, counts[p])
		}
		messages = append(messages, message)
	}
	return messages
}

// decodeReport parses a report, and skips the counts that it cannot read. The second result is false for any other message.
func decodeReport(message []byte) (netstate.ArrivalReport, bool) {
	if len(message) < arpLength || message[arpOperation] != arpReport {
		return netstate.ArrivalReport{}, false
	}

	report := netstate.ArrivalReport{From: netstate.MAC(message[arpSenderMAC:arpSenderIP]), Counts: make(map[netstate.ServicePort]uint32)}
	for count := range slices.Chunk(message[arpLength:], countLength) {
		if len(count) == countLength && (count[0] == 4 || count[0] == 6) && count[1] == 0 {
			port := netstate.ServicePort{Port: binary.BigEndian.Uint16(count[2:]), IPv6: count[0] == 6}
			report.Counts[port] = binary.BigEndian.Uint32(count[4:])
		}
	}
	return report, true
}
