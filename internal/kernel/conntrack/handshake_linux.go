package conntrack

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nlsocket"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file deletes the entries of TCP connections that have no answer yet. See docs/internals/decisions/0176-conntrack-races.md.

// TCP states from include/uapi/linux/netfilter/nf_conntrack_tcp.h.
const (
	tcpNone    = 0
	tcpSYNSent = 1
)

// handshake holds the two requests that delete the entry of an unanswered TCP connection.
type handshake struct {
	// freeze sets the entry's state to NONE, in which a SYN-ACK is invalid. The request also asks for a status without
	// SEEN_REPLY. The kernel never clears that bit, so it refuses the whole request with EBUSY once an answer has passed.
	freeze []byte
	delete []byte
}

// awaitsSYNACK reports whether the entry is for a TCP connection whose SYN has no answer yet.
func (e *entry) awaitsSYNACK() bool {
	return netstate.Protocol(e.original.protocol) == netstate.TCP && e.state == tcpSYNSent && !e.replied
}

func newHandshake(e *entry, ipv6 bool) handshake {
	state := appendNested(nil, protocolTCP, appendAttribute(nil, protocolState, []byte{tcpNone}))
	freeze := appendAttribute(requestFor(messageNew, e, ipv6), attributeStatus, binary.BigEndian.AppendUint32(nil, statusConfirmed))

	return handshake{freeze: appendNested(freeze, attributeProtocol, state), delete: deletion(e, ipv6)}
}

// deleteUnanswered deletes the entries of those handshakes that still have no answer, so that their next SYN is
// load-balanced again. It spares the others, whose clients may already be sending data, and reports whether there were any.
func (c *Conn) deleteUnanswered(ctx context.Context, handshakes []handshake) (deleted int, anyAnswered bool, _ error) {
	for batch := range slices.Chunk(handshakes, batchSize) {
		refusals, err := c.freeze(ctx, batch)
		if err != nil {
			return deleted, anyAnswered, err
		}

		var deletions [][]byte
		var refused error
		for i, refusal := range refusals {
			switch {
			case refusal == nil:
				deletions = append(deletions, batch[i].delete)
			case errors.Is(refusal, unix.EBUSY):
				anyAnswered = true
			case !errors.Is(refusal, unix.ENOENT):
				refused = refusal
			}
		}

		count, err := c.deleteNamed(ctx, deletions)
		deleted += count
		if err := errors.Join(refused, err); err != nil {
			return deleted, anyAnswered, err
		}
	}

	return deleted, anyAnswered, nil
}

// freeze sends the freeze requests of up to batchSize handshakes, and returns the kernel's error for each.
func (c *Conn) freeze(ctx context.Context, batch []handshake) (refusals []error, err error) {
	requests := make([][]byte, len(batch))
	for i, h := range batch {
		requests[i] = h.freeze
	}

	err = retry(ctx, func() error {
		refusals = make([]error, len(batch))
		return c.conn.Exchange(requests, func(i int, reply nlsocket.Message) {
			if reply.Type == unix.NLMSG_ERROR {
				refusals[i] = reply.Err(i)
			}
		})
	})

	return refusals, err
}
