// Package sys defines the host operations that the packages in internal/feature may call directly: namespaces, sockets,
// conntrack entries and read-only queries. It cannot change links, addresses, routes, firewall rules or WireGuard
// peers. Those are described as desired state ([netstate.Part]), which package core applies through package kernel.
package sys

import (
	"context"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Host gives access to a machine's network namespaces. Its methods identify a namespace by the path of its file, and
// the host's own namespace by "". A Host is safe for concurrent use.
type Host interface {
	// Observe reads the current kernel state of the namespaces. It returns one [netstate.Part] for each namespace and
	// owner (the network, endpoint or sandbox that an object belongs to). Other programs' objects are in a Part with an
	// empty owner. Namespaces that do not exist are skipped.
	Observe(ctx context.Context, namespaces ...string) ([]netstate.Part, error)
	// Namespaces returns the operations that create and delete namespaces.
	Namespaces() Namespaces
	// Container returns the operations inside a container's namespace.
	Container() Container
	// Ports returns the operations on the host's ports.
	Ports() Ports
	// Features returns a Prober, which detects optional kernel features.
	Features() Prober
	// WireGuard returns a reader for a namespace's WireGuard links. It returns Unsupported in a binary built without
	// encryption.
	WireGuard(namespace string) (WireGuard, error)
	// Forget deletes, in the background, the conntrack entries of addresses that containers no longer use, so that old
	// flows cannot reach the next container with such an address. Assigning one of the addresses again waits for the
	// deletion.
	Forget(addresses ...netip.Addr)
	// SplitDNS makes systemd-resolved, if it is running, send queries for the domains to a server behind a host link.
	SplitDNS(ctx context.Context, link string, server netip.Addr, domains []string) error
	// WatchSplitDNS calls the "lost" callback when systemd-resolved starts or the system bus goes away. The caller must
	// then call SplitDNS again. The watch lasts until stop is called or the host is closed. On a machine without a
	// system bus, WatchSplitDNS does nothing.
	WatchSplitDNS(lost func()) (stop func(), err error)
}

// WireGuard reads the state of a WireGuard link's peers, by public key.
type WireGuard interface {
	// Received returns how many bytes came from each peer, handshakes included.
	Received(ctx context.Context, link string) (map[netstate.PublicKey]int64, error)
	// Met returns the time of the last handshake with each peer; zero if there was none.
	Met(ctx context.Context, link string) (map[netstate.PublicKey]time.Time, error)
}

// Feature is the name of an optional kernel feature, as shown in error messages. The feature for a link type has that
// type's name, such as "vxlan".
type Feature string

// FeatureStatus describes a kernel feature, and whether it is available.
type FeatureStatus struct {
	Feature Feature `json:"feature"`
	// Purpose says what the feature is needed for.
	Purpose string `json:"purpose"`
	// Since is the first Linux version that has the feature.
	Since string `json:"since"`
	// Config is the kernel build option for the feature, such as CONFIG_VXLAN.
	Config string `json:"config"`
	// Module is the kernel module that provides the feature on kernels that do not have the feature built in.
	Module string `json:"module"`
	// Present is set if this kernel has the feature or, for FeatureWireGuard, the userspace implementation is
	// installed.
	Present bool `json:"present"`
}

// Prober detects the kernel's features. It probes once and caches the result.
type Prober interface {
	// List returns all features, in a fixed order.
	List() ([]FeatureStatus, error)
	// Require returns an Unsupported error that names the first feature that is absent.
	Require(features ...Feature) error
	// FastPath returns nil if this process can use the eBPF fast path ([netstate.FastPath]), and otherwise an error
	// that says why not. It probes no other feature.
	FastPath() error
}
