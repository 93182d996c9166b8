package remote

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// maxOffers is the maximum number of pools requested from a plugin while looking for one that overlaps none of the
// prefixes in PoolRequest.Avoid.
const maxOffers = 64

// RequestPool implements cnm.IPAM. It asks the plugin for a pool. The protocol has no way to pass r.Avoid, so the
// plugin may offer a pool that overlaps r.Avoid. RequestPool then asks again, and holds on to the rejected pool
// meanwhile to keep the plugin from offering it again. It releases all rejected pools before it returns.
func (m *IPAM) RequestPool(ctx context.Context, r cnm.PoolRequest) (_ cnm.Pool, err error) {
	p, err := m.registry.Get(ctx, m.name, Type)
	if err != nil {
		return cnm.Pool{}, err
	}
	request := protocol.RequestPoolRequest{AddressSpace: r.AddressSpace, Pool: text(r.Pool), SubPool: text(r.SubPool), Options: r.Options, V6: wantsIPv6(r)}
	if request.Options == nil {
		request.Options = map[string]string{}
	}
	var kept []cnm.Pool
	defer func() {
		var errs []error
		for _, pool := range kept {
			errs = append(errs, m.giveBack(ctx, nil, "ReleasePool", protocol.ReleasePoolRequest{PoolID: pool.ID}))
		}
		if undo := errors.Join(errs...); err != nil && undo != nil {
			err = fmt.Errorf("%w; %w", err, undo)
		}
	}()
	for range maxOffers {
		var reply protocol.RequestPoolReply
		if err := p.Call(ctx, method("RequestPool"), request, &reply); err != nil {
			return cnm.Pool{}, err
		}
		pool, err := parsePool(reply, r)
		if err == nil {
			err = offeredBefore(kept, pool)
		}
		if err != nil {
			return cnm.Pool{}, m.wrap("RequestPool", m.refusePool(ctx, err, reply.PoolID, kept))
		}
		if !overlapsAny(pool.Prefix, r) {
			m.Restore(pool)
			return pool, nil
		}
		kept = append(kept, pool)
	}
	return cnm.Pool{}, m.wrap("RequestPool", cnm.E("", cnm.Exhausted, fmt.Errorf(
		"the plugin has offered %d subnets that the host uses, the last %q; name a subnet", len(kept), kept[len(kept)-1].Prefix)))
}

// refusePool releases the invalid pool with the given ID, and returns err. It does not release a pool that is listed in
// the kept parameter, because the caller releases those later.
func (m *IPAM) refusePool(ctx context.Context, err error, id string, kept []cnm.Pool) error {
	same := func(pool cnm.Pool) bool { return pool.ID == id }
	if id == "" || !validText(id) || slices.ContainsFunc(kept, same) {
		return err
	}
	return m.giveBack(ctx, err, "ReleasePool", protocol.ReleasePoolRequest{PoolID: id})
}

// offeredBefore returns an error if the plugin offers a pool that it has offered before, because asking that plugin
// again would not help. The "kept" parameter lists the earlier offers.
func offeredBefore(kept []cnm.Pool, pool cnm.Pool) error {
	for _, k := range kept {
		if k.Prefix == pool.Prefix {
			return cnm.E("", cnm.Exhausted, fmt.Errorf("the plugin offers subnet %q again, which the host uses; name a subnet", pool.Prefix))
		}
		if k.ID == pool.ID {
			return refuse("pool %.60q: has two subnets, %q and %q", pool.ID, k.Prefix, pool.Prefix)
		}
	}
	return nil
}

// automatic reports whether the requested pool leaves the choice of a subnet to the plugin.
func automatic(pool netip.Prefix) bool { return !pool.IsValid() || pool.Addr().IsUnspecified() }

// overlapsAny reports whether a pool that the plugin chose overlaps a prefix in r.Avoid. It is false for a /0 pool, and
// for a pool that the caller asked for by address.
func overlapsAny(pool netip.Prefix, r cnm.PoolRequest) bool {
	return automatic(r.Pool) && pool.Bits() > 0 && slices.ContainsFunc(r.Avoid, pool.Overlaps)
}

func wantsIPv6(r cnm.PoolRequest) bool {
	if r.Pool.IsValid() {
		return r.Pool.Addr().Is6()
	}
	return r.IPv6
}

// text formats a prefix, or returns "" for the zero Prefix.
func text(prefix netip.Prefix) string {
	if !prefix.IsValid() {
		return ""
	}
	return prefix.String()
}
