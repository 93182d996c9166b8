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
	// Log is the allocator's logger. It may be nil.
	Log *slog.Logger
}

type allocator interface {
	cnm.IPAM
	// ReleaseNode releases all subnets and addresses that are allocated to a node.
	ReleaseNode(ctx context.Context, node string) error
	// Sweep releases the allocations that this node made in an earlier run and has not requested again since.
	Sweep(ctx context.Context) error
}

// IPAM is an allocator shared by several hosts. It has the methods of cnm.IPAM, plus ReleaseNode and Sweep.
type IPAM struct{ allocator }

// New returns an IPAM that keeps its allocations in the given store. To choose subnets and addresses, it uses an
// in-memory allocator, which it creates by calling the "replica" callback. The callback must return a new, empty
// allocator, as builtin.New does.
func New(store cnm.Store, replica func() (cnm.IPAM, error), options Options) (*IPAM, error) {
	m, err := shared.New(store, replica, shared.Options{Node: options.Node, Log: options.Log})
	if err != nil {
		return nil, err
	}
	return &IPAM{m}, nil
}
