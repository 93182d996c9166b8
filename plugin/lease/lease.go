// Package lease stores the subnets and addresses that an IPAM plugin has given to a container engine.
//
// Deprecated: Run "dnet plugin serve".
package lease

import (
	"context"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
)

const (
	// ReplayTime is the period during which the container engine may retry a request whose reply was lost in a plugin
	// crash.
	ReplayTime = lease.ReplayTime
	// OptionSerial is an option of a pool request. If it is "true", the pool allocates its addresses in sequence.
	OptionSerial = lease.OptionSerial
)

// Options holds the settings for Open. Pool describes an allocated subnet, and Address an address allocated in it.
//
//nolint:revive // each type is documented where it is defined
type (
	Options = lease.Options
	Pool    = lease.Pool
	Address = lease.Address
)

// Book allocates subnets and addresses, and records each allocation in a store. It implements cnm.IPAM.
type Book lease.Book

func (b *Book) inner() *lease.Book { return (*lease.Book)(b) }

// Open reads the leases from a store.
func Open(ctx context.Context, store cnm.Store, o Options) (*Book, error) {
	b, err := lease.Open(ctx, store, o)
	return (*Book)(b), err
}

// AddressSpaces returns the default address spaces.
func (b *Book) AddressSpaces(ctx context.Context) (local, global string, err error) {
	return b.inner().AddressSpaces(ctx)
}

// RequestPool allocates a subnet.
func (b *Book) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	return b.inner().RequestPool(ctx, r)
}

// PoolAnswered records that the response to a subnet request has been sent to the container engine.
func (b *Book) PoolAnswered(ctx context.Context, poolID string) error {
	return b.inner().PoolAnswered(ctx, poolID)
}

// ReleasePool releases a subnet with its addresses.
func (b *Book) ReleasePool(ctx context.Context, poolID string) error {
	return b.inner().ReleasePool(ctx, poolID)
}

// RequestAddress allocates an address.
func (b *Book) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	return b.inner().RequestAddress(ctx, r)
}

// AddressAnswered records that the response to an address request has been sent to the container engine.
func (b *Book) AddressAnswered(ctx context.Context, poolID string, address netip.Addr) error {
	return b.inner().AddressAnswered(ctx, poolID, address)
}

// ReleaseAddress releases an address.
func (b *Book) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	return b.inner().ReleaseAddress(ctx, poolID, address)
}

// List returns all subnets.
func (b *Book) List(ctx context.Context) ([]Pool, error) { return b.inner().List(ctx) }
