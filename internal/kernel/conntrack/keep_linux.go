package conntrack

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

// TCP flags of an entry's direction, from include/uapi/linux/netfilter/nf_conntrack_tcp.h.
const (
	tcpUnacknowledged = 0x10 // IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED
	tcpHighestACK     = 0x20 // IP_CT_TCP_FLAG_MAXACK_SET, against which a RST is checked
)

// closingSeconds is the kernel's longest default timeout for a TCP connection that has begun to close.
const closingSeconds = 120

// Candidate is an open TCP connection whose conntrack entry [Conn.Keep] may update.
type Candidate struct {
	Original, Reply Connection
	Mark            uint32
	// Seconds is the time until the entry expires.
	Seconds uint32
}

// Keep updates the conntrack entries of open TCP connections whose segments have bypassed conntrack. It turns off their
// window checks. For an established connection, it also sets the timeout that the callback returns, because conntrack cannot
// know whether the data was acknowledged. If the callback returns zero, the entry is left unchanged.
func (c *Conn) Keep(ctx context.Context, timeout func(Candidate) (seconds uint32)) error {
	const op = "conntrack: keep idle connections"
	kept := make(map[string]bool) // by tuple and ID
	identity := func(e *entry) string { return string(e.name.original) + string(e.name.id) }
	err := c.update(ctx, func(e *entry, request []byte) []byte {
		if e.state < tcpEstablished || !e.open() {
			return nil
		}
		seconds := timeout(Candidate{e.original.connection(), e.reply.connection(), e.mark, e.timeout})
		if seconds == 0 {
			return nil
		}
		if e.state == tcpEstablished {
			kept[identity(e)], request = true, withTimeout(request, seconds)
		}
		var tcp []byte
		for _, direction := range []uint16{tcpFlagsOriginal, tcpFlagsReply} {
			tcp = appendAttribute(tcp, direction, []byte{tcpLiberal, tcpLiberal | tcpUnacknowledged | tcpHighestACK}) // flags and mask
		}
		return appendNested(request, attributeProtocol, appendNested(nil, protocolTCP, tcp))
	})
	if err != nil || len(kept) == 0 {
		return cnm.Wrap(op, explain(err))
	}
	// A connection that closed between the dump and the update must not keep the long timeout.
	return cnm.Wrap(op, explain(c.update(ctx, func(e *entry, request []byte) []byte {
		if e.state == tcpEstablished || e.timeout <= closingSeconds || !kept[identity(e)] {
			return nil
		}
		return withTimeout(request, closingSeconds)
	})))
}

func (t tuple) connection() Connection { return Connection{t.protocol, t.source, t.destination} }

func withTimeout(request []byte, seconds uint32) []byte {
	return appendAttribute(request, attributeTimeout, binary.BigEndian.AppendUint32(nil, seconds))
}

// update offers the callback a request that names each TCP entry. It sends those that the callback completes and returns.
func (c *Conn) update(ctx context.Context, complete func(e *entry, request []byte) []byte) error {
	var refused error
	for _, ipv6 := range []bool{false, true} {
		var requests [][]byte
		err := c.read(ctx, filter{ipv6: ipv6, original: tuple{protocol: unix.IPPROTO_TCP}}, func() { requests = nil }, func(e *entry) {
			if e.original.protocol != unix.IPPROTO_TCP {
				return
			}
			if request := complete(e, requestFor(messageNew, e, ipv6)); request != nil {
				requests = append(requests, request)
			}
		})
		for batch := range slices.Chunk(requests, batchSize) {
			if err != nil {
				break
			}
			err = retry(ctx, func() error {
				return c.execute(batch, func([]byte) {}, func(err error) {
					if !errors.Is(err, unix.ENOENT) {
						refused = err
					}
				})
			})
		}
		if err != nil {
			return err
		}
	}
	return refused
}
