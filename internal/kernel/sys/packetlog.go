package sys

import (
	"context"

	"github.com/docker/libnetwork/internal/netstate"
)

// PacketLog reports the packets that policies drop or audit. It also reports the first packet of each connection on a
// bridge port that has a netstate.Trace rule. It needs nftables, whichever firewall backend is in use. Without
// nftables, its methods return Unsupported.
type PacketLog interface {
	// Read starts a goroutine that reads logged packets, and returns once reading has started. The goroutine passes
	// each batch to the deliver callback, with the number of packets that were lost before it. If the goroutine ends on
	// an error, it calls the "failed" callback. The returned stop function ends the goroutine and waits for it. There
	// can be only one reader at a time.
	Read(ctx context.Context, deliver func(packets []netstate.LoggedPacket, lost uint64), failed func(error)) (stop func(), err error)
	// Flush waits until the reader has delivered the packets that were logged before the call. Without a reader, it returns
	// at once.
	Flush(ctx context.Context) error
	// RememberPort looks up a bridge port now, so that the reader can still name the port after its deletion. It does
	// nothing if no reader runs, or if the port does not exist.
	RememberPort(name string)
	// Counters returns the rules' packet counters, whether or not Read is active.
	Counters(ctx context.Context) (netstate.VerdictCounters, error)
	// CanTrace returns nil if the kernel can log new connections for a [netstate.Trace], and otherwise an error that
	// says why not.
	CanTrace(ctx context.Context) error
}
