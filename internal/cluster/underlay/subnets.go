package underlay

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// mostSubnets bounds those that a host publishes, and subnetsPause is between two looks at its routes.
	mostSubnets  = 64
	subnetsPause = 30 * time.Second
)

// readSubnets returns the private IPv4 subnets that this host has routes to.
func (u *Underlay) readSubnets(ctx context.Context) ([]netip.Prefix, error) {
	subnets, err := u.Host.Container().Prefixes(ctx, "")
	if err != nil {
		return nil, err
	}
	subnets = slices.DeleteFunc(subnets, func(p netip.Prefix) bool { return !p.Addr().Is4() || !p.Addr().IsPrivate() })
	slices.SortFunc(subnets, func(a, b netip.Prefix) int { return cmp.Or(a.Bits()-b.Bits(), a.Addr().Compare(b.Addr())) })
	subnets = slices.Compact(subnets)
	return subnets[:min(len(subnets), mostSubnets)], nil
}

// FollowSubnets publishes these subnets until ctx is done.
func (u *Underlay) FollowSubnets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(subnetsPause):
		}
		if subnets, err := u.readSubnets(ctx); err == nil && !slices.Equal(subnets, u.Core.View().Self().Subnets) {
			_ = u.Core.SetSelf(ctx, func(self *cnm.Self) { self.Subnets = subnets }) // the next round commits them again
		}
	}
}

// SubnetsOfOthers returns those that the other hosts have published.
func (u *Underlay) SubnetsOfOthers() (out []netip.Prefix) {
	if u.shared == nil {
		return nil
	}
	for _, h := range u.shared.Others() {
		out = append(out, h.Subnets[:min(len(h.Subnets), mostSubnets)]...)
	}
	return slices.DeleteFunc(out, func(p netip.Prefix) bool { return !p.IsValid() })
}
