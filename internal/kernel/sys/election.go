package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Segments gives access to the Ethernet segments that the host is on.
type Segments interface {
	// Segments returns the host's global unicast addresses on Ethernet links that are not ours. With a valid address it returns only
	// those whose subnet contains it.
	Segments(ctx context.Context, containing netip.Addr) ([]netstate.Segment, error)
	// Election opens a socket for the messages about one address on a segment.
	Election(ctx context.Context, on netstate.Segment, address netip.Addr) (ElectionSocket, error)
}

// ElectionSocket sends and receives the messages about one floating address. It is for one goroutine.
type ElectionSocket interface {
	Send(netstate.ElectionMessage) error
	// Announce makes all neighbours send the address's packets to a MAC address.
	Announce(netstate.MAC) error
	// Receive waits until there are messages, the time has come or ctx is done. It always returns those that have arrived.
	Receive(ctx context.Context, until time.Time) ([]netstate.ElectionMessage, error)
	// IsOwn reports whether a link of this host has a MAC address. Linux answers ARP requests on all of them.
	IsOwn(context.Context, netstate.MAC) bool
	Close() error
}
