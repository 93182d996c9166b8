// Package nat holds the results of this host's NAT traversal: the NAT data that the host publishes, and its paths to the
// other hosts. Package nat/paths computes these results. They are kept here so that their readers (the host record, path
// MTU discovery and diagnostics) need not import nat/paths.
package nat

import (
	"net/netip"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/netstate"
)

// relayRoom is how many bytes a relay may add to a packet. It is rounded up to WireGuard's padding of 16 bytes, so that
// a full packet needs no padding.
const relayRoom = (relay.Overhead + cluster.IPv6Room + 15) / 16 * 16

// Status is a snapshot of NAT traversal. Its maps and slices must not be modified.
type Status struct {
	// Reach is the NAT traversal data that this host publishes in its host record.
	Reach cluster.Reach
	// Mixed is true if another host's WireGuard endpoint is in a different IP family from this host's.
	Mixed bool
	// Alone is true if no other host runs a release with NAT traversal. No host can then answer this host's pings.
	Alone bool
	// Paths has the current path to each host that needs NAT traversal (see [cluster.Steered]), by host ID.
	Paths map[string]cluster.Path
	// Trouble is the error that prevents this host from finding paths or relaying traffic, or nil.
	Trouble error
}

// Traversal holds the current Status. One goroutine writes it, and any may read it.
type Traversal struct {
	public netip.Addr
	status atomic.Pointer[Status]
	wake   chan struct{}
}

// New returns a Traversal whose initial Status.Reach is the reach parameter. The public parameter is the address that
// the host advertises if it is behind 1:1 NAT.
func New(reach cluster.Reach, public netip.Addr) *Traversal {
	t := &Traversal{public: public, wake: make(chan struct{}, 1)}
	t.SetStatus(Status{Reach: reach})
	return t
}

// Status returns the current snapshot.
func (t *Traversal) Status() Status { return *t.status.Load() }

// SetStatus replaces the snapshot.
func (t *Traversal) SetStatus(s Status) { t.status.Store(&s) }

// Advertise adds the NAT traversal data to h, this host's record. If the host's traffic may go through a UDP relay,
// Advertise lowers h.MTU by the relay's overhead. The MTU of all cluster networks then drops too.
func (t *Traversal) Advertise(h *cluster.Host) {
	s := t.Status()
	h.Reach = &s.Reach
	if s.Reach.NAT || (s.Mixed && h.Address.Is6()) {
		h.MTU = min(h.MTU, netstate.DefaultMTU) - relayRoom
	}
	if s.Reach.NAT {
		h.Address = netip.Addr{}
	} else if s.Reach.Translated {
		h.Address = t.public
		for i, k := range h.Keys {
			h.Keys[i].Endpoint = netip.AddrPortFrom(t.public, k.Endpoint.Port())
		}
	}
}

// Invalidate signals that the hosts' records have changed, by sending on the channel that [Traversal.Invalidated]
// returns. It does not block.
func (t *Traversal) Invalidate() {
	select {
	case t.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Invalidated returns a channel that receives a value when the Status must be recomputed.
func (t *Traversal) Invalidated() <-chan struct{} { return t.wake }
