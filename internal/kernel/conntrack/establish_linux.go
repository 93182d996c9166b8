package conntrack

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

// These conntrack netlink constants come from nfnetlink_conntrack.h, nf_conntrack_common.h and nf_conntrack_tcp.h in
// the kernel's include/uapi/linux/netfilter.
const (
	protocolTCP      = 1 // CTA_PROTOINFO_TCP
	tcpFlagsOriginal = 4 // CTA_PROTOINFO_TCP_FLAGS_ORIGINAL
	tcpFlagsReply    = 5
	tcpEstablished   = 3    // TCP_CONNTRACK_ESTABLISHED
	tcpCloseInit     = 0x04 // IP_CT_TCP_FLAG_CLOSE_INIT
	tcpLiberal       = 0x08 // IP_CT_TCP_FLAG_BE_LIBERAL
	statusSeenReply  = 1 << 1
	statusConfirmed  = 1 << 3
)

// establishedSeconds is the initial timeout of the entries that we create: the kernel's default for
// nf_conntrack_tcp_timeout_established. The connection's next segment replaces it with the host's configured timeout.
const establishedSeconds = 5 * 24 * 60 * 60

// Establish creates conntrack entries for TCP connections that are already open, so that the next segment from either
// side matches the state ESTABLISHED. The new entries have no NAT. Existing entries are left unchanged.
func (c *Conn) Establish(ctx context.Context, connections []Connection) error {
	const op = "conntrack: create entries for open connections"
	var refused error
	for batch := range slices.Chunk(connections, batchSize) {
		var requests [][]byte
		for _, connection := range batch {
			requests = append(requests, creation(connection))
		}
		err := retry(ctx, func() error {
			return c.execute(requests, func([]byte) {}, func(err error) {
				if !errors.Is(err, unix.EEXIST) {
					refused = err
				}
			})
		})
		if err != nil {
			return cnm.Wrap(op, explain(err))
		}
	}
	return cnm.Wrap(op, explain(refused))
}

// creation returns the request that creates a conntrack entry for an established TCP connection.
func creation(c Connection) []byte {
	return creationOf(c, tuple{c.From, c.To, c.Protocol}.encode(), establishedSeconds, tcpEstablished)
}

// creationOf returns the request that creates a conntrack entry for a TCP connection in the given state. The "original"
// parameter is the encoded tuple of the original direction, and may include a zone. The "seconds" parameter is the
// entry's timeout. TCP window checks are off ("liberal" mode), as for a connection that the kernel picks up in
// mid-stream, because the window scale is unknown without the handshake.
func creationOf(c Connection, original []byte, seconds uint32, state byte) []byte {
	m := newMessage(messageNew, c.From.Addr().Is6())
	binary.NativeEndian.PutUint16(m[6:], unix.NLM_F_CREATE|unix.NLM_F_EXCL)
	m = appendNested(m, attributeOriginal, original)
	m = appendNested(m, attributeReply, tuple{c.To, c.From, c.Protocol}.encode())
	m = appendAttribute(m, attributeStatus, binary.BigEndian.AppendUint32(nil, statusConfirmed|statusSeenReply|statusAssured))
	m = appendAttribute(m, attributeTimeout, binary.BigEndian.AppendUint32(nil, seconds))
	tcp, flags := appendAttribute(nil, protocolState, []byte{state}), byte(tcpLiberal)
	if state == tcpTimeWait {
		flags |= tcpCloseInit // without this flag, the kernel does not let a SYN replace the entry
	}
	for _, direction := range []uint16{tcpFlagsOriginal, tcpFlagsReply} {
		tcp = appendAttribute(tcp, direction, []byte{flags, flags}) // flags and mask
	}
	return appendNested(m, attributeProtocol, appendNested(nil, protocolTCP, tcp))
}

// Translate looks the connections up in conntrack, and returns them with the addresses and ports that they have after
// DNAT in this namespace. Connections without DNAT are returned unchanged.
func (c *Conn) Translate(ctx context.Context, connections []Connection) ([]Connection, error) {
	translated := make(map[Connection]Connection)
	for _, ipv6 := range []bool{false, true} {
		if !slices.ContainsFunc(connections, func(c Connection) bool { return c.From.Addr().Is6() == ipv6 }) {
			continue
		}
		err := c.read(ctx, filter{ipv6: ipv6, translated: true}, func() {}, func(e *entry) {
			protocol := e.original.protocol
			translated[Connection{protocol, e.original.source, e.original.destination}] = Connection{protocol, e.reply.destination, e.reply.source}
		})
		if err != nil {
			return nil, cnm.Wrap("conntrack: read translated connections", explain(err))
		}
	}
	out := slices.Clone(connections)
	for i, connection := range out {
		if after, found := translated[connection]; found {
			out[i] = after
		}
	}
	return out, nil
}
