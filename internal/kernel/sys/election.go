package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Segments gives access to the Ethernet segments that the host is on.
type Segments interface {
	// Segments returns the host's global unicast addresses on Ethernet links that this library did not create. If the
	// "containing" parameter is a valid address, only addresses whose subnet includes it are returned.
	Segments(ctx context.Context, containing netip.Addr) ([]netstate.Segment, error)
	// Election opens a packet socket on an Ethernet segment, over which hosts elect the one that takes a floating
	// address.
	Election(ctx context.Context, on netstate.Segment, address netip.Addr) (ElectionSocket, error)
}

// ElectionSocket sends and receives the ARP or NDP messages by which hosts elect the one that takes a floating
// (failover) address. It is not safe for concurrent use.
type ElectionSocket interface {
	Send(netstate.ElectionMessage) error
	// Announce sends a gratuitous ARP or neighbour advertisement that maps the floating address to the given MAC
	// address.
	Announce(netstate.MAC) error
	// Receive waits until a message arrives, the given deadline passes or ctx is done. In each case it returns the
	// messages that have arrived so far.
	Receive(ctx context.Context, until time.Time) ([]netstate.ElectionMessage, error)
	// IsOwn reports whether the MAC address belongs to any link of this host. Linux answers ARP requests on all of its
	// links, so a reply may come from the host itself.
	IsOwn(context.Context, netstate.MAC) bool
	Close() error
}
