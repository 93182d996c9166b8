package ipam

import (
	"context"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/builtin"
)

// Scoped routes IPAM requests by address space: the cluster's space goes to Shared, and all others to the built-in
// driver.
type Scoped struct {
	*builtin.IPAM
	Shared cnm.IPAM
	// Space is the name of the cluster's address space. The IDs of its pools start with it.
	Space string
}

func (m *Scoped) of(poolID string) cnm.IPAM {
	if strings.HasPrefix(poolID, m.Space+"/") {
		return m.Shared
	}
	return m.IPAM
}

// RequestPool implements cnm.IPAM. It forwards the request to the driver for its address space.
func (m *Scoped) RequestPool(ctx context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	if r.AddressSpace == m.Space {
		return m.Shared.RequestPool(ctx, r)
	}
	return m.IPAM.RequestPool(ctx, r)
}

// ReleasePool implements cnm.IPAM. It forwards the call to the driver that has the pool.
func (m *Scoped) ReleasePool(ctx context.Context, poolID string) error {
	return m.of(poolID).ReleasePool(ctx, poolID)
}

// RequestAddress implements cnm.IPAM. It forwards the request to the driver that has the pool.
func (m *Scoped) RequestAddress(ctx context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	return m.of(r.PoolID).RequestAddress(ctx, r)
}

// ReleaseAddress implements cnm.IPAM. It forwards the call to the driver that has the pool.
func (m *Scoped) ReleaseAddress(ctx context.Context, poolID string, address netip.Addr) error {
	return m.of(poolID).ReleaseAddress(ctx, poolID, address)
}
