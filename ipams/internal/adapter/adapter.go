// Package adapter exposes the library's IPAM drivers through the legacy ipamapi.Ipam interface.
package adapter

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// IPAM implements ipamapi.Ipam with a built-in IPAM driver. It returns the errors of package ipamapi unwrapped, because
// callers compare them with ==.
type IPAM struct{ Manager cnm.IPAM }

// GetDefaultAddressSpaces implements ipamapi.Ipam. It returns the names of the address spaces for local and for global
// networks.
func (a IPAM) GetDefaultAddressSpaces() (local, global string, err error) {
	return a.Manager.AddressSpaces(context.Background())
}

// RequestPool implements ipamapi.Ipam. It allocates a subnet, and returns its pool ID, the subnet and the driver's
// data.
func (a IPAM) RequestPool(addressSpace, pool, subPool string, options map[string]string, v6 bool) (string, *net.IPNet, map[string]string, error) {
	request := cnm.PoolRequest{AddressSpace: addressSpace, IPv6: v6, Options: options}
	var err error
	if request.Pool, err = prefix(pool); err != nil {
		return "", nil, nil, ipamapi.ErrInvalidPool
	}
	if request.SubPool, err = prefix(subPool); err != nil {
		return "", nil, nil, ipamapi.ErrInvalidSubPool
	}
	got, err := a.Manager.RequestPool(context.Background(), request)
	if err != nil {
		return "", nil, nil, a.poolError(request, err)
	}
	return got.ID, ipNet(got.Prefix), got.Meta, nil
}

func prefix(text string) (netip.Prefix, error) {
	if text == "" {
		return netip.Prefix{}, nil
	}
	out, err := netip.ParsePrefix(text)
	return out.Masked(), err
}

// ipNet converts a prefix to a net.IPNet. It returns nil for the zero prefix.
func ipNet(p netip.Prefix) *net.IPNet {
	if !p.IsValid() {
		return nil
	}
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func (a IPAM) poolError(r cnm.PoolRequest, err error) error {
	local, global, _ := a.Manager.AddressSpaces(context.Background())
	switch {
	case r.AddressSpace != local && r.AddressSpace != global:
		return ipamapi.ErrInvalidAddressSpace
	case errors.Is(err, cnm.Exists):
		return ipamapi.ErrPoolOverlap
	case errors.Is(err, cnm.Exhausted):
		return ipamapi.ErrNoAvailablePool
	case cnm.KindOf(err) == cnm.Internal: // such as a failed write to the store
		return err
	case r.SubPool.IsValid() && !r.Pool.IsValid():
		return ipamapi.ErrBadPool
	case r.SubPool.IsValid():
		return ipamapi.ErrInvalidSubPool
	case errors.Is(err, cnm.Invalid):
		return ipamapi.ErrInvalidPool
	}
	return err
}

// ReleasePool implements ipamapi.Ipam. It frees a subnet that RequestPool allocated.
func (a IPAM) ReleasePool(poolID string) error {
	return known(a.Manager.ReleasePool(context.Background(), poolID))
}

func known(err error) error {
	if errors.Is(err, cnm.NotFound) {
		return ipamapi.ErrPoolNotFound
	}
	return err
}

// RequestAddress implements ipamapi.Ipam. It allocates the given address from a pool, or any free one if ip is empty.
func (a IPAM) RequestAddress(poolID string, ip net.IP, options map[string]string) (*net.IPNet, map[string]string, error) {
	request := cnm.AddressRequest{
		PoolID: poolID, Options: options,
		Gateway: options[ipamapi.RequestAddressType] == netlabel.Gateway, Serial: options[ipamapi.AllocSerialPrefix] == "true",
	}
	if len(ip) > 0 {
		address, ok := netip.AddrFromSlice(ip)
		if !ok {
			return nil, nil, ipamapi.ErrInvalidRequest
		}
		request.Address = address.Unmap()
	}
	got, err := a.Manager.RequestAddress(context.Background(), request)
	switch {
	case err == nil && request.Gateway && got.Prefix.IsValid() && got.Prefix.IsSingleIP():
		// The subnet has only one address, and the gateway would use it up. Release the address and return
		// ErrNoAvailableIPs, which cluster managers rely on to detect a subnet that is too small.
		if err = a.Manager.ReleaseAddress(context.Background(), poolID, got.Prefix.Addr()); err == nil {
			err = ipamapi.ErrNoAvailableIPs
		}
	case err == nil:
		return ipNet(got.Prefix), got.Meta, nil
	case errors.Is(err, cnm.Exhausted):
		err = ipamapi.ErrNoAvailableIPs
	case errors.Is(err, cnm.Exists):
		err = ipamapi.ErrIPAlreadyAllocated
	case errors.Is(err, cnm.Invalid):
		err = ipamapi.ErrIPOutOfRange
	}
	return nil, nil, known(err)
}

// ReleaseAddress implements ipamapi.Ipam. It returns an address to its pool.
func (a IPAM) ReleaseAddress(poolID string, ip net.IP) error {
	address, ok := netip.AddrFromSlice(ip)
	if !ok {
		return types.BadRequestErrorf("release address of pool %q: %q is no address", poolID, ip)
	}
	err := a.Manager.ReleaseAddress(context.Background(), poolID, address.Unmap())
	if errors.Is(err, cnm.Invalid) {
		return ipamapi.ErrIPOutOfRange
	}
	return known(err)
}

// IsBuiltIn implements ipamapi.Ipam.
func (IPAM) IsBuiltIn() bool { return true }

// DiscoverNew implements discoverapi.Discover. It ignores the event.
func (IPAM) DiscoverNew(discoverapi.DiscoveryType, interface{}) error { return nil }

// DiscoverDelete implements discoverapi.Discover. It ignores the event.
func (IPAM) DiscoverDelete(discoverapi.DiscoveryType, interface{}) error { return nil }
