package sys

import (
	"context"

	"github.com/docker/libnetwork/internal/netstate"
)

// PacketLog reports the packets that policies drop or audit, and the first packets on ports with a netstate.Trace. It
// needs nftables with every firewall backend, and its methods return Unsupported if nftables is missing.
type PacketLog interface {
	// Read starts a goroutine that reads logged packets, and returns once reading has started. The goroutine passes
	// each batch to the deliver callback, with the number of packets that were lost before it. If the goroutine ends on
	// an error, it calls the "failed" callback. The returned stop function ends the goroutine and waits for it. There
	// can be only one reader at a time.
	Read(ctx context.Context, deliver func(packets []netstate.LoggedPacket, lost uint64), failed func(error)) (stop func(), err error)
	// Counters returns the rules' packet counters, whether or not Read is active.
	Counters(ctx context.Context) (netstate.VerdictCounters, error)
	// CanTrace returns nil if the kernel can log new connections for a [netstate.Trace], and otherwise an error that
	// says why not.
	CanTrace(ctx context.Context) error
}
