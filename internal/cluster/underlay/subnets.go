package underlay

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"
)

const (
	// mostSubnets bounds those that a host publishes, and subnetsPause is between two looks at its routes.
	mostSubnets  = 64
	subnetsPause = 30 * time.Second
)

// readSubnets notes the private IPv4 subnets that this host has routes to, and reports whether they have changed.
func (u *Underlay) readSubnets(ctx context.Context) (changed bool) {
	subnets, err := u.Host.Container().Prefixes(ctx, "")
	if err != nil {
		return false
	}
	subnets = slices.DeleteFunc(subnets, func(p netip.Prefix) bool { return !p.Addr().Is4() || !p.Addr().IsPrivate() })
	slices.SortFunc(subnets, func(a, b netip.Prefix) int { return cmp.Or(a.Bits()-b.Bits(), a.Addr().Compare(b.Addr())) })
	subnets = slices.Compact(subnets)
	subnets = subnets[:min(len(subnets), mostSubnets)]
	before := u.subnets.Swap(&subnets)
	return before == nil || !slices.Equal(*before, subnets)
}

// FollowSubnets publishes these subnets until ctx is done.
func (u *Underlay) FollowSubnets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(subnetsPause):
		}
		if u.readSubnets(ctx) {
			u.shared.Report()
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
