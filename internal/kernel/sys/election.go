package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Segments gives access to the Ethernet segments that the host is on.
type Segments interface {
	// Segments returns the host's global unicast addresses on Ethernet links that this library did not create. Those on
	// the loopback link are included, without a subnet. If the "containing" parameter is a valid address, only addresses
	// whose subnet includes it are returned.
	Segments(ctx context.Context, containing netip.Addr) ([]netstate.Segment, error)
	// Uplink returns the link of the default route for packets from one of the host's addresses, taking routing rules
	// into account.
	Uplink(ctx context.Context, source netip.Addr) (netstate.Uplink, error)
	// WatchSegments calls changed whenever the result of Segments or Uplink may have changed, until stop is called or
	// the host is closed. The callback must not block.
	WatchSegments(changed func()) (stop func(), err error)
	// Election opens a packet socket on an Ethernet segment, over which hosts elect the one that takes a floating
	// address.
	Election(ctx context.Context, on netstate.Segment, address netip.Addr) (ElectionSocket, error)
}

// Commands runs the operator's commands, such as the one that moves a routed floating address.
type Commands interface {
	// RunCommand runs a program in the host's namespace, without a shell, and with only PATH and the given variables in
	// its environment. The program and its process group are killed when ctx is done. An error ends with the last line
	// of the program's standard error.
	RunCommand(ctx context.Context, command, environment []string) error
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
