package nft

import (
	"context"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/nftevents"
)

// Watch calls the notify callback, from one goroutine, whenever another program changes or deletes one of our tables.
// When ctx ends, the watch stops and calls the "done" callback. If Watch returns an error, that callback is never
// called. Watch must be called on a thread in the filter's network namespace.
func (f *Filter) Watch(ctx context.Context, notify, done func()) error {
	return nftevents.Watch(ctx, f.portID, func(m nftevents.Message) bool {
		if m.Kind == unix.NFT_MSG_NEWGEN {
			return false
		}

		table := m.Text(nftevents.AttributeTable)
		return table == IsolationTable || slices.ContainsFunc(f.layouts, func(l layout) bool {
			return byte(l.table.Family) == m.Family && l.table.Name == table
		})
	}, notify, done)
}
