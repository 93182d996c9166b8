package conntrack

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file deletes the entries of closed TCP connections. See docs/internals/decisions/0176-conntrack-races.md.

// closedBatchSize is the number of entries that deleteClosed looks up and deletes at a time. It is small, to keep the time
// between an entry's lookup and its deletion short.
const closedBatchSize = 16

// isReplaceable reports whether the entry is for a closed TCP connection, so that a SYN from the same port may replace it.
func (e *entry) isReplaceable() bool {
	return netstate.Protocol(e.original.protocol) == netstate.TCP && e.state > tcpLast
}

// isAborted reports whether the entry is for a TCP connection that has ended with an RST.
func (e *entry) isAborted() bool {
	return netstate.Protocol(e.original.protocol) == netstate.TCP && e.state == tcpClose
}

// deleteClosed looks entries up again, and deletes those that the job still matches. An entry may have been replaced since
// the dump, and its ID cannot show that: the ID is a hash of the entry's tuple and memory address, and the replacement
// usually has the same address.
func (c *Conn) deleteClosed(ctx context.Context, j job, lookups [][]byte) (deleted int, _ error) {
	for batch := range slices.Chunk(lookups, closedBatchSize) {
		deletions, err := c.lookUpMatches(ctx, j, batch)
		if err != nil {
			return deleted, err
		}

		count, err := c.deleteNamed(ctx, deletions)
		deleted += count
		if err != nil {
			return deleted, err
		}
	}

	return deleted, nil
}

// lookUpMatches sends the lookups, and returns a deletion request for each entry that exists and that the job matches.
func (c *Conn) lookUpMatches(ctx context.Context, j job, lookups [][]byte) (deletions [][]byte, _ error) {
	var failed error
	found := func(body []byte) {
		e, err := parseEntry(body)
		if err != nil {
			failed = err
		} else if j.match(&e) {
			deletions = append(deletions, deletion(&e, j.rough.ipv6))
		}
	}
	refused := func(err error) {
		if !errors.Is(err, unix.ENOENT) {
			failed = err
		}
	}

	err := retry(ctx, func() error {
		deletions, failed = nil, nil
		return c.execute(lookups, found, refused)
	})

	return deletions, cmp.Or(err, failed)
}
