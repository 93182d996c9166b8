package sys

import (
	"context"

	"github.com/docker/libnetwork/internal/netstate"
)

// PacketLog has the packets that policies drop or audit, and the first packets at ports with a netstate.Trace. It needs nftables,
// whatever filters the rest, and is Unsupported without.
type PacketLog interface {
	// Read passes logged packets to deliver, from one goroutine, with the number that were lost before them. It returns when it is
	// reading. Stop waits for that goroutine, which calls failed if it ends by itself. There is one reader at a time.
	Read(ctx context.Context, deliver func(packets []netstate.LoggedPacket, lost uint64), failed func(error)) (stop func(), err error)
	// Counters returns what the rules have counted, with or without a reader.
	Counters(ctx context.Context) (netstate.VerdictCounters, error)
	// CanTrace returns the reason if a netstate.Trace cannot be applied.
	CanTrace(ctx context.Context) error
}
