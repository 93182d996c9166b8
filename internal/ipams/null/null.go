// Package null is the IPAM driver for networks whose addresses are managed elsewhere. It returns a /0 pool and
// allocates no addresses.
package null

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// Space is the driver's only address space, used for both local and global networks.
const Space = "null"

// IPAM is the null IPAM driver, and implements cnm.IPAM. It has no state, and the zero value is ready to use.
type IPAM struct{}

// New returns the null IPAM driver.
func New() *IPAM { return &IPAM{} }

// AddressSpaces implements cnm.IPAM. It returns Space for both local and global networks.
func (*IPAM) AddressSpaces(context.Context) (local, global string, err error) {
	return Space, Space, nil
}

// RequestPool implements cnm.IPAM. It always returns the family's /0 pool. It returns Invalid for an unknown address
// space, a sub-pool, or any chosen pool other than that one.
func (*IPAM) RequestPool(_ context.Context, r cnm.PoolRequest) (cnm.Pool, error) {
	const op = "request pool"
	everything := netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	if r.Pool.Addr().Is6() || (!r.Pool.IsValid() && r.IPv6) {
		everything = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	switch {
	case r.AddressSpace != Space:
		return cnm.Pool{}, cnm.E(op, cnm.Invalid, fmt.Errorf("address space %q: is unknown; there is %q", r.AddressSpace, Space))
	case r.Pool != (netip.Prefix{}) && r.Pool != everything:
		return cnm.Pool{}, cannotChoose(op, "subnet", r.Pool)
	case r.SubPool != netip.Prefix{}:
		return cnm.Pool{}, cannotChoose(op, "address range", r.SubPool)
	}
	return cnm.Pool{ID: Space + "/" + everything.String(), Prefix: everything}, nil
}

// ReleasePool implements cnm.IPAM. There is nothing to release, so it succeeds for any pool ID.
func (*IPAM) ReleasePool(context.Context, string) error { return nil }

// RequestAddress implements cnm.IPAM. It returns the zero Address, or Invalid if a specific one is requested.
func (*IPAM) RequestAddress(_ context.Context, r cnm.AddressRequest) (cnm.Address, error) {
	if r.Address.IsValid() {
		return cnm.Address{}, cannotChoose("request address", "address", r.Address)
	}
	return cnm.Address{}, nil
}

// ReleaseAddress implements cnm.IPAM. There is nothing to release.
func (*IPAM) ReleaseAddress(context.Context, string, netip.Addr) error { return nil }

func cannotChoose(op, what string, given fmt.Stringer) error {
	return cnm.E(op, cnm.Invalid, fmt.Errorf(
		"%s %q: IPAM driver %q allocates none; omit it, or use another IPAM driver", what, given, Space))
}
