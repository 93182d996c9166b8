package sys

import (
	"context"

	"github.com/docker/libnetwork/internal/netstate"
)

// PacketLog reports the packets that policies drop or audit, and the first packets on ports with a netstate.Trace. It
// needs nftables with every firewall backend, and returns Unsupported without.
type PacketLog interface {
	// Read calls deliver, from one goroutine, with logged packets and the number lost before them. It returns once
	// reading has started. The goroutine calls failed if it ends on an error, and stop waits for it to exit. There can
	// be only one reader at a time.
	Read(ctx context.Context, deliver func(packets []netstate.LoggedPacket, lost uint64), failed func(error)) (stop func(), err error)
	// Counters returns the rules' packet counters, whether or not Read is active.
	Counters(ctx context.Context) (netstate.VerdictCounters, error)
	// CanTrace returns nil if the kernel can log new connections for a [netstate.Trace], and otherwise an error that
	// says why not.
	CanTrace(ctx context.Context) error
}
