// Package shared allocates subnets and addresses for several hosts through one store.
//
// Deprecated: Use ipam.NewAllocator with a global store.
package shared

import (
	"context"
	"log/slog"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
)

// Options configure New.
type Options struct {
	// Node identifies this host as the owner of its allocations. It is required.
	Node string
	// Log may be nil.
	Log *slog.Logger
}

type allocator interface {
	cnm.IPAM
	// ReleaseNode releases all that a node holds.
	ReleaseNode(ctx context.Context, node string) error
	// Sweep releases the claims that this node made before it started and has not requested again since.
	Sweep(ctx context.Context) error
}

// IPAM has the methods of cnm.IPAM, and ReleaseNode and Sweep.
type IPAM struct{ allocator }

// New returns an IPAM. The function replica creates an empty in-memory IPAM, such as builtin.New does, which chooses
// the subnets and addresses.
func New(store cnm.Store, replica func() (cnm.IPAM, error), options Options) (*IPAM, error) {
	m, err := shared.New(store, replica, shared.Options{Node: options.Node, Log: options.Log})
	if err != nil {
		return nil, err
	}
	return &IPAM{m}, nil
}
