package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Arrivals counts the connections to the ports in netstate.Ingress.MayStay, exchanges such counts with other hosts, and keeps
// some of the connections on this host. It is not safe for concurrent use. After an error, close it and open another.
type Arrivals interface {
	// Count returns the number of connections to each of the host's addresses and ports. A counter restarts from zero after a
	// minute without connections, or if the table is replaced.
	Count() (map[netip.AddrPort]uint64, error)
	// Keep sets how many of the netstate.StayParts of the new connections to each address and port go to this host's
	// backends. It replaces the earlier setting. The kernel drops the setting after the lease, so that it ends with the daemon.
	Keep(parts map[netip.AddrPort]int, lease time.Duration) error
	// Report sends counts through the named ingress tunnel, to the host with the given MAC address.
	Report(ctx context.Context, link string, to netstate.MAC, counts map[netstate.ServicePort]uint32) error
	// Receive returns the reports that have arrived through the tunnels that Report has used, without blocking.
	Receive() []netstate.ArrivalReport
	Close() error
}
