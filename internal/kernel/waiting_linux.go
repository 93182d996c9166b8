package kernel

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/conntrack"
)

// This file ends the TCP connections of programs that only wait, as in PostgreSQL's LISTEN. Such a program sends nothing, so it
// never finds out that its peer has vanished without a FIN.

// waitingStates has a bit for each TCP state in which a socket still expects data: ESTABLISHED, FIN_WAIT1 and FIN_WAIT2
// (include/net/tcp_states.h). A socket that has received a FIN is left alone, because its program may have data to read yet.
const waitingStates = 1<<1 | 1<<4 | 1<<5

func setOf(addresses []netip.Addr) map[netip.Addr]bool {
	set := make(map[netip.Addr]bool, len(addresses))
	for _, address := range addresses {
		set[address] = true
	}
	return set
}

// endWaiting aborts the sockets of the calling thread's namespace whose peer has ended, and makes those whose peer is suspect
// send an ACK. Behind a VIP, the peer is the backend.
func endWaiting(ctx context.Context, ended, suspect []netip.Addr) error {
	if len(ended)+len(suspect) == 0 {
		return nil
	}

	sockets, err := listConnections(waitingStates)
	if err != nil || len(sockets) == 0 {
		return err
	}
	translated, err := translateConnections(ctx, sockets)
	if err != nil {
		return err
	}

	hasEnded := setOf(ended)
	isSuspect := setOf(suspect)
	var doubtful []conntrack.Connection
	for i, socket := range sockets {
		switch peer := translated[i].To.Addr(); {
		case isSuspect[peer]:
			doubtful = append(doubtful, socket)
		case hasEnded[peer] && err == nil:
			err = resetSocket(socket.From, socket.To)
		}
	}
	return errors.Join(err, provokeACKs(doubtful))
}

// provokeACKs makes sockets of the calling thread's namespace send an ACK to their peers, like a keepalive. A peer that has the
// connection ignores it, and any other answers with an RST.
//
// Each socket gets a SYN-ACK over the loopback, as if its peer had repeated one, and answers with a challenge ACK (RFC 5961
// section 4.2). No sequence number has to be known for that. conntrack creates no entry for a SYN-ACK, so NAT leaves it alone.
func provokeACKs(sockets []conntrack.Connection) error {
	var of4, of6 []conntrack.Connection
	for _, socket := range sockets {
		if socket.From.Addr().Is4() {
			of4 = append(of4, socket)
		} else {
			of6 = append(of6, socket)
		}
	}
	return cnm.Wrap("probe TCP connections", errors.Join(sendSYNACKs(unix.AF_INET, of4), sendSYNACKs(unix.AF_INET6, of6)))
}

// sendSYNACKs sends a SYN-ACK to each of the sockets, which are of one IP family.
func sendSYNACKs(family int, sockets []conntrack.Connection) error {
	if len(sockets) == 0 {
		return nil
	}

	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("open a raw socket: %w", err)
	}

	for _, socket := range sockets {
		var local unix.Sockaddr = &unix.SockaddrInet6{Addr: socket.From.Addr().As16()}
		if family == unix.AF_INET {
			local = &unix.SockaddrInet4{Addr: socket.From.Addr().As4()}
		}

		// This fails if the container has lost the address, or its own firewall refuses the packet. A retry would too.
		_ = unix.Sendto(fd, buildSYNACK(socket.To, socket.From), 0, local)
	}
	return unix.Close(fd)
}

// buildSYNACK returns an IP packet with a TCP segment that has only the flags SYN and ACK.
func buildSYNACK(from, to netip.AddrPort) []byte {
	const (
		segmentSize = 20
		synAndACK   = 0x12
		hopLimit    = 64
	)

	segment := make([]byte, segmentSize)
	binary.BigEndian.PutUint16(segment, from.Port())
	binary.BigEndian.PutUint16(segment[2:], to.Port())
	segment[12] = segmentSize / 4 << 4 // the data offset
	segment[13] = synAndACK

	addresses := append(from.Addr().AsSlice(), to.Addr().AsSlice()...)
	restOfPseudoHeader := []byte{0, unix.IPPROTO_TCP, 0, segmentSize}
	binary.BigEndian.PutUint16(segment[16:], internetChecksum(addresses, restOfPseudoHeader, segment))

	// These are the IP headers up to the addresses. For IPv4, the kernel fills in the length and the checksum (raw(7)).
	header := []byte{0x60, 0, 0, 0, 0, segmentSize, unix.IPPROTO_TCP, hopLimit}
	if from.Addr().Is4() {
		header = []byte{0x45, 0, 0, 0, 0, 0, 0, 0, hopLimit, unix.IPPROTO_TCP, 0, 0}
	}
	return append(append(header, addresses...), segment...)
}
