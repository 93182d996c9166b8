package address

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file restores address allocations after a restart. Built-in IPAM drivers keep no state, so the recorded pools and
// addresses are requested from them again. The same is done for IPAM plugins that ask for it. Other plugins, and the
// cluster store, remember their allocations.

func (f *Feature) restoreNetwork(ctx context.Context, n *cnm.Network) error {
	manager, plugin, err := f.Drivers.Manager(n.IPAM.Driver)
	switch {
	case len(n.Subnets4)+len(n.Subnets6) == 0 || f.Drivers.Shared(n):
		return nil
	case err != nil:
		return err
	case plugin != nil:
		for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
			plugin.Restore(subnet.Pool)
		}
		return nil
	}
	if _, lends := manager.(cnm.Lender); lends {
		return nil
	}
	return replayNetwork(ctx, manager, n)
}

func (f *Feature) restoreEndpoint(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) error {
	manager, plugin, err := f.Drivers.Manager(n.IPAM.Driver)
	if err != nil || plugin != nil || ep.Lease != nil || f.Drivers.Shared(n) {
		return err
	}
	return replayEndpoint(ctx, manager, ep)
}

// Replay requests all recorded pools and addresses of the given networks again, from an IPAM driver that has forgotten
// them. Networks that have been deleted meanwhile are skipped.
func (f *Feature) Replay(ctx context.Context, manager cnm.IPAM, networks []*cnm.Network) error {
	var errs []error
	for _, n := range networks {
		v := f.Core.View()
		if v.Network(n.ID) == nil {
			continue
		}
		errs = append(errs, replayNetwork(ctx, manager, n))
		for _, ep := range v.EndpointsOf(n.ID) {
			errs = append(errs, replayEndpoint(ctx, manager, ep))
		}
	}
	return joined(errs)
}

// joined joins the non-nil errors, and gives the result the cnm.Kind of the first.
func joined(errs []error) error {
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) == 0 {
		return nil
	}
	return cnm.E("", cnm.KindOf(errs[0]), errors.Join(errs...))
}

func replayNetwork(ctx context.Context, manager cnm.IPAM, n *cnm.Network) error {
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		pool, err := manager.RequestPool(ctx, cnm.RequestFor(n, subnet))
		if err != nil {
			return err
		}
		if pool.ID != subnet.Pool.ID {
			return cnm.E("", cnm.Internal, fmt.Errorf("pool %q: the IPAM driver now calls it %q", subnet.Pool.ID, pool.ID))
		}
		for _, address := range Reserved(subnet) {
			request := cnm.AddressRequest{PoolID: pool.ID, Address: address, Options: n.IPAM.Options}
			request.Gateway = address == subnet.Gateway.Addr()
			if _, err := manager.RequestAddress(ctx, request); err != nil {
				return err
			}
		}
	}
	return nil
}

func replayEndpoint(ctx context.Context, manager cnm.IPAM, ep *cnm.Endpoint) error {
	var errs []error
	replay := func(pool string, prefix netip.Prefix) {
		if !prefix.IsValid() || pool == "" { // an address without a pool was chosen by the network driver
			return
		}
		_, err := manager.RequestAddress(ctx, cnm.AddressRequest{PoolID: pool, Address: prefix.Addr(), MAC: ep.MAC, Options: ep.IPAMOptions})
		errs = append(errs, err)
	}
	replay(ep.Pool4, ep.IPv4)
	replay(ep.Pool6, ep.IPv6)
	return joined(errs)
}
