package conntrack

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Netlink attribute types for conntrack entries, from include/uapi/linux/netfilter/nfnetlink_conntrack.h.
const (
	attributeDNAT    = 13 // CTA_NAT_DST
	natIPv4, natIPv6 = 1, 4
	natPorts         = 3
	natFirstPort     = 1
)

// errAnswered means that a selected connection was answered before its entry could be deleted. Do not modify it.
var errAnswered = errors.New("connections keep being answered while they are reset")

// Tracked describes a TCP connection that [Conn.Reset] passes to a [Selector].
type Tracked struct {
	// From is the client, and To the destination that it asked for.
	From, To netip.AddrPort
	// Backend is the destination after DNAT; the zero Addr without DNAT.
	Backend netip.Addr
	Mark    uint32
	// Unanswered is true until the server has sent a segment.
	Unanswered bool
}

// Selector reports whether a connection should be reset. It may also change the connection's Mark field. [Conn.Reset]
// writes that mark into the conntrack entry that later causes the RST.
type Selector func(*Tracked) bool

// Reset makes the namespace answer the next segment of the selected TCP connections with RST, however late that segment
// comes.
//
// Reset replaces each connection's conntrack entry. The new entry DNATs to port 0 of one of the namespace's own
// addresses, where no socket can listen. Its TCP state is TIME_WAIT. Stateful firewalls therefore pass the segment and
// the RST as established, while a SYN that reuses the client's port starts a new connection. If a connection's
// handshake is unfinished, Reset just deletes the entry, so that the next SYN goes through DNAT again. If the server
// answers after the selector has seen the connection as unanswered, Reset asks the selector again.
//
// Reset also deletes the selected entries of aborted connections. After an RST from the server, the kernel keeps the entry
// for 10 s, and applies its DNAT and mark to a new connection from the same port.
//
// The "own" parameter lists the namespace's addresses. Only connections of their IP families are considered.
func (c *Conn) Reset(ctx context.Context, own []netip.Addr, selected Selector) error {
	const op = "conntrack: reset connections"
	all, err := byFamily(own, normalAddress)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	for _, addresses := range all {
		if len(addresses) == 0 {
			continue
		}
		// Retry on EEXIST. A reset deletes a conntrack entry and then creates its replacement. If a segment arrives in
		// between, the kernel creates a new entry, which has to be replaced too.
		marks := make(map[string]uint32)
		for range attempts {
			if err = c.resetFamily(ctx, addresses, selected, marks); !errors.Is(err, unix.EEXIST) && !errors.Is(err, errAnswered) {
				break
			}
		}
		if err != nil {
			return cnm.Wrap(op, explain(err))
		}
	}
	return nil
}

// resetFamily makes one attempt to reset the selected connections of an IP family. It records their new marks in marks,
// by tuple and zone. A later attempt resets those connections without asking the selector, because an entry that the
// kernel has created meanwhile may lack the DNAT and the mark by which they were selected.
func (c *Conn) resetFamily(ctx context.Context, own []netip.Addr, selected Selector, marks map[string]uint32) error {
	var replacements, deletions, aborted [][]byte
	var handshakes []handshake
	restart := func() { replacements, deletions, aborted, handshakes = nil, nil, nil, nil }
	ipv6 := own[0].Is6()
	onlyTCP := filter{ipv6: ipv6, original: tuple{protocol: uint8(netstate.TCP)}}
	err := c.read(ctx, onlyTCP, restart, func(e *entry) {
		if e.isAborted() && selected(new(e.describe())) {
			aborted = append(aborted, requestFor(messageGet, e, ipv6))
		}
		if netstate.Protocol(e.original.protocol) != netstate.TCP || !e.open() {
			return
		}

		key := string(e.name.original) + string(e.name.zone)
		if _, known := marks[key]; !known {
			t := e.describe()
			if !selected(&t) {
				return
			}
			if e.awaitsSYNACK() {
				handshakes = append(handshakes, newHandshake(e, ipv6))
				return
			}
			marks[key] = t.Mark
		}
		if e.state < tcpEstablished {
			deletions = append(deletions, deletion(e, ipv6))
		} else {
			replacements = append(replacements, deletion(e, ipv6), resetting(e, own, marks[key]))
		}
	})
	if err != nil {
		return err
	}
	_, anyAnswered, refused := c.deleteUnanswered(ctx, handshakes)
	for batch := range slices.Chunk(append(replacements, deletions...), batchSize) { // batchSize is even, so a deletion and its replacement share a batch
		err := retry(ctx, func() error {
			return c.execute(batch, func([]byte) {}, func(err error) {
				if !errors.Is(err, unix.ENOENT) {
					refused = err
				}
			})
		})
		if err != nil {
			return err
		}
	}

	if _, err := c.deleteClosed(ctx, job{rough: onlyTCP, match: (*entry).isAborted}, aborted); err != nil {
		return err
	}

	if refused == nil && anyAnswered {
		return errAnswered
	}
	return refused
}

// describe returns an entry as a [Selector] sees it.
func (e *entry) describe() Tracked {
	t := Tracked{From: e.original.source, To: e.original.destination, Mark: e.mark, Unanswered: !e.replied}
	if e.translated {
		t.Backend = e.reply.source.Addr()
	}

	return t
}

// resetting returns the request that creates a replacement for the conntrack entry e. The replacement DNATs to port 0
// of one of the namespace's addresses, which are listed in "own". The connection's source or destination address is
// preferred, because any other address may be removed from the namespace sooner.
func resetting(e *entry, own []netip.Addr, mark uint32) []byte {
	from, to := e.original.source, e.original.destination
	m := creationOf(Connection{e.original.protocol, from, to}, e.name.original, max(e.timeout, 1), tcpTimeWait)
	if e.name.zone != nil {
		m = appendAttribute(m, attributeZone, e.name.zone)
	}
	if mark != 0 {
		m = appendAttribute(m, attributeMark, binary.BigEndian.AppendUint32(nil, mark))
	}
	address, kind := own[max(0, slices.IndexFunc(own, func(a netip.Addr) bool { return a == to.Addr() || a == from.Addr() }))], uint16(natIPv4)
	if address.Is6() {
		kind = natIPv6
	}
	nat := appendNested(appendAttribute(nil, kind, address.AsSlice()), natPorts, appendAttribute(nil, natFirstPort, []byte{0, 0}))
	return appendNested(m, attributeDNAT, nat)
}
