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
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/nat"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
)

// Options configure a Finder. Most values were determined when this host joined the cluster.
type Options struct {
	// Node is this host's ID.
	Node string
	// Key is the private key that matches cluster.Reach.Key.
	Key cluster.PrivateKey
	// Address is this host's public IP address in the cluster. It is used if the host is behind 1:1 NAT (see
	// Translated).
	Address netip.Addr
	// These flags describe this host's connectivity at start, such as whether it is behind NAT. Each is copied to the
	// cluster.Reach field of the same name, where it is documented.
	NAT, Translated, Detour, Relay, Testing, Blocked bool
	// Entry is the IP address that this host contacted to join the cluster. It is kept because it may be the public
	// address of an etcd member behind NAT. Such a member may not know its public address, and then cannot advertise
	// it.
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

// Finder finds paths to other hosts through NAT, and stores them in its Traversal. Create one with New.
type Finder struct {
	Options
	*nat.Traversal
}

// New returns a Finder, which does nothing until Run is called.
func New(o Options) *Finder {
	reach := cluster.Reach{
		Key: o.Key.Public(), NAT: o.NAT, Translated: o.Translated, Detour: o.Detour, Relay: o.Relay, Testing: o.Testing, Blocked: o.Blocked,
	}
	return &Finder{Options: o, Traversal: nat.New(reach, o.Address)}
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
		if verdict == Direct || (verdict == Relayed && time.Since(since) > seekTicks*tickTime) {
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
	status := f.Status()
	r := status.Reach
	reachable := !r.Testing && !r.Blocked && !r.NAT && !r.Translated
	if status.Alone || reachable {
		return Direct
	}
	for _, p := range status.Paths {
		if p.Endpoint.IsValid() {
			return Direct
		} else if p.Relay != "" {
			best = Relayed
		}
	}
	return best
}
