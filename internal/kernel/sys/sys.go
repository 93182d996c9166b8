// Package sys is what features may ask of a host: namespaces, sockets, conntrack entries and readings. Links, addresses, routes, rules
// and WireGuard peers are not among that: features describe them as parts, and the core has package kernel apply these.
package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Host is a machine: its own network namespace, written "", and others, named by the path of their file. It is safe for concurrent use.
type Host interface {
	// Observe returns what the namespaces hold, one part for each namespace and
	// owner. What is not ours is in a part without owner. A namespace that does
	// not exist contributes nothing.
	Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error)
	// Namespaces returns the part of the host that makes and removes namespaces.
	Namespaces() Namespaces
	// Container returns the part of the host that acts inside a namespace.
	Container() Container
	// Ports returns the part of the host that takes its ports.
	Ports() Ports
	// Features returns the prober of the kernel's features.
	Features() Prober
	// WireGuard returns a namespace's links of that kind; Unsupported in a program that has not linked encryption.
	WireGuard(namespace string) (WireGuard, error)
	// Forget makes the kernel forget, in the background, the connections of containers'
	// addresses that are given up, so that no packet of theirs gets to the next container
	// with the address. A change that adds one of them waits for that.
	Forget(addresses ...netip.Addr)
	// SplitDNS has systemd-resolved, if it runs, ask a server behind a link of the host for the domains.
	SplitDNS(ctx context.Context, link string, server netip.Addr, domains []string) error
	// WatchSplitDNS calls lost when SplitDNS must be repeated, because systemd-resolved has started or the system bus has gone,
	// until stop is called or the host is closed. Without a system bus it watches nothing.
	WatchSplitDNS(lost func()) (stop func(), err error)
}

// WireGuard reads the state of links' peers, by their keys.
type WireGuard interface {
	// Received returns how many bytes came from each peer, handshakes included.
	Received(ctx context.Context, link string) (map[netstate.PublicKey]int64, error)
	// Met returns the time of the last handshake with each peer; zero if there was none.
	Met(ctx context.Context, link string) (map[netstate.PublicKey]time.Time, error)
}

// Feature is something that a kernel may be built without. Its text is what messages call
// it; those of kinds of links are called like the kind.
type Feature string

// FeatureStatus is what there is to know about a feature.
type FeatureStatus struct {
	Feature Feature `json:"feature"`
	// Purpose says what it is needed for.
	Purpose string `json:"purpose"`
	// Since is the first Linux that has it.
	Since string `json:"since"`
	// Config is the symbol that a kernel is built with, and Module what it is in, unless
	// it is built in.
	Config string `json:"config"`
	Module string `json:"module"`
	// Present says whether this kernel has it, or, for FeatureWireGuard, a program that does the same is there.
	Present bool `json:"present"`
}

// Prober finds out what the kernel supports. It looks once.
type Prober interface {
	// List returns all features, in a fixed order.
	List() ([]FeatureStatus, error)
	// Require returns an Unsupported error that names the first feature that is absent.
	Require(features ...Feature) error
	// FastPath returns why this process cannot carry out a netstate.FastPath, or nil. It probes nothing else.
	FastPath() error
}
