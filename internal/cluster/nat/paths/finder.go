// Package paths does NAT traversal. It finds a path to each host that is behind NAT or a firewall, and sets it as the
// endpoint of that host's WireGuard peer.
//
// A host pings a peer's candidate endpoints from its WireGuard ports: LAN addresses, public endpoints that other hosts
// have observed, and loopback addresses that lead through a relay. Both hosts do so, which opens their NAT mappings.
// The best candidate that answers is used. Hosts that reach each other at their recorded addresses send nothing, and
// open no socket.
package paths

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/netstate"
)

// relayRoom is what a relay may add to a packet, in bytes. It is rounded up to WireGuard's padding of 16, so that a full packet needs none.
const relayRoom = (relay.Overhead + cluster.IPv6Room + 15) / 16 * 16

// Options configure a Finder, mostly with what the host learned when it joined.
type Options struct {
	// Node is this host's ID.
	Node string
	// Key is the private key that matches cluster.Reach.Key.
	Key cluster.PrivateKey
	// Address is the host's public cluster address, used if Translated is set.
	Address netip.Addr
	// These flags are the initial values of the cluster.Reach fields of the same names.
	NAT, Translated, Detour, Relay, Testing, Blocked bool
	// Entry is the address at which the host joined the cluster. It may be a member's public address that the member
	// itself does not know.
	Entry netip.Addr
	// Members returns the addresses of the etcd members.
	Members func() []netip.Addr
	// SetBlocked saves whether direct UDP to other hosts is blocked. It is called when that changes.
	SetBlocked func(bool) error
	// Membership is the directory with the host's certificate.
	Membership string
	// Directory is dnet-relay's run-time directory.
	Directory relay.Directory
	Log       *slog.Logger
}

// Finder finds paths to other hosts through NAT. It implements cluster.Site. Create one with New.
type Finder struct {
	Options
	wake chan struct{}

	mu    sync.Mutex // guards what follows
	reach cluster.Reach
	// mixed is true if another host's WireGuard endpoint is in a different IP family from this host's.
	mixed bool
	// alone is true if no other host can answer pings, because all run an earlier release.
	alone   bool
	paths   map[string]cluster.Path
	trouble error
}

// New returns a Finder, which does nothing until Run is called.
func New(o Options) *Finder {
	return &Finder{Options: o, wake: make(chan struct{}, 1), reach: cluster.Reach{
		Key: o.Key.Public(), NAT: o.NAT, Translated: o.Translated, Detour: o.Detour, Relay: o.Relay, Testing: o.Testing, Blocked: o.Blocked,
	}}
}

// Advertise implements cluster.Site. It adds the NAT traversal data to this host's record. A host that may be relayed
// over UDP lowers its MTU by the relay's overhead, which also lowers the MTU of all cluster networks.
func (f *Finder) Advertise(h *cluster.Host) {
	f.mu.Lock()
	defer f.mu.Unlock()
	reach := f.reach
	h.Reach = &reach
	if f.NAT || f.mixed && h.Address.Is6() {
		h.MTU = min(h.MTU, netstate.DefaultMTU) - relayRoom
	}
	if f.NAT {
		h.Address = netip.Addr{}
	} else if f.Translated {
		h.Address = f.Address
		for i, k := range h.Keys {
			h.Keys[i].Endpoint = netip.AddrPortFrom(f.Address, k.Endpoint.Port())
		}
	}
}

// Look implements cluster.Site. It wakes Run to reread the hosts' records, and does not block.
func (f *Finder) Look() {
	select {
	case f.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Paths implements cluster.Site. It returns the current path to each host that needs NAT traversal, by host ID.
func (f *Finder) Paths() map[string]cluster.Path {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.paths)
}

// Trouble implements cluster.Site. It returns the current error from opening the raw socket or managing dnet-relay, or
// nil.
func (f *Finder) Trouble() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.trouble
}

// Verdict is the result of a new host's connectivity test.
type Verdict int

// Results of the connectivity test, from worst to best.
const (
	Unreached Verdict = iota
	Relayed
	Direct
)

// Await waits for the connectivity test to find a path to another host, or for ctx to be done. It returns the best kind
// of path found.
func (f *Finder) Await(ctx context.Context) Verdict {
	var since time.Time
	for {
		verdict := f.verdict()
		if verdict == Relayed && since.IsZero() {
			since = time.Now()
		}
		if verdict == Direct || verdict == Relayed && time.Since(since) > seekTicks*tickTime {
			return verdict
		}
		select {
		case <-ctx.Done():
			return verdict
		case <-time.After(tickTime / 10):
		}
	}
}

func (f *Finder) verdict() (best Verdict) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.reach; f.alone || !r.Testing && !r.Blocked && !r.NAT && !r.Translated {
		return Direct
	}
	for _, p := range f.paths {
		if p.Endpoint.IsValid() {
			return Direct
		} else if p.Relay != "" {
			best = Relayed
		}
	}
	return best
}
