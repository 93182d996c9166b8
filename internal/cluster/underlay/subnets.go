package underlay

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// subnetsPause is the pause between two reads of the host's routes.
const subnetsPause = 30 * time.Second

// readSubnets returns the private IPv4 subnets that this host has routes to.
func (u *Underlay) readSubnets(ctx context.Context) ([]netip.Prefix, error) {
	subnets, err := u.Host.Container().Prefixes(ctx, "")
	if err != nil {
		return nil, err
	}
	isFloating := func(p netip.Prefix) bool {
		return p.IsSingleIP() && slices.ContainsFunc(u.Core.View().Self().Candidacies, func(c cnm.Candidacy) bool { return c.Address == p.Addr() })
	}
	subnets = slices.DeleteFunc(subnets, func(p netip.Prefix) bool { return !p.Addr().Is4() || !p.Addr().IsPrivate() || isFloating(p) })
	subnets = u.withoutOwn(subnets)
	slices.SortFunc(subnets, func(a, b netip.Prefix) int { return cmp.Or(a.Bits()-b.Bits(), a.Addr().Compare(b.Addr())) })
	subnets = slices.Compact(subnets)
	return subnets[:min(len(subnets), cluster.MaxSubnets)], nil
}

// withoutOwn removes the subnets of networks with one_interface. Other hosts know those, and would refuse to use one
// again for a while after its network is deleted.
func (u *Underlay) withoutOwn(subnets []netip.Prefix) []netip.Prefix {
	networks := u.Core.View().Networks()
	return slices.DeleteFunc(slices.Clone(subnets), func(p netip.Prefix) bool {
		return slices.ContainsFunc(networks, func(n *cnm.Network) bool {
			own := cnm.PoolOf(n, p.Addr()).Prefix
			isRouteToContainer := n.HostAccess && own.IsValid() && p.IsSingleIP()
			return n.OneInterface() && (own == p || isRouteToContainer)
		})
	})
}

// Load corrects the subnets that Open found, once the engine has loaded its networks.
func (u *Underlay) Load() {
	subnets := u.withoutOwn(u.Core.View().Self().Subnets)
	u.Core.LoadSelf(func(self *cnm.Self) { self.Subnets = subnets })
}

// readSegments returns the subnets of this host's Ethernet links.
func (u *Underlay) readSegments(ctx context.Context) (out []netip.Prefix, err error) {
	segments, err := u.Host.Ports().Segments(ctx, netip.Addr{})
	for _, s := range segments {
		if !s.Prefix.IsSingleIP() {
			out = append(out, s.Prefix.Masked())
		}
	}
	slices.SortFunc(out, netip.Prefix.Compare)
	out = slices.Compact(out)
	return out[:min(len(out), cluster.MaxSubnets)], err
}

// FollowSubnets keeps two lists in this host's record up to date: the private subnets that the host has routes to, and
// the subnets of its Ethernet links. It polls until ctx is done.
func (u *Underlay) FollowSubnets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(subnetsPause):
		}
		if subnets, err := u.readSubnets(ctx); err == nil && !slices.Equal(subnets, u.Core.View().Self().Subnets) {
			_ = u.Core.SetSelf(ctx, func(self *cnm.Self) { self.Subnets = subnets }) // the next round retries
		}
		if segments, err := u.readSegments(ctx); err == nil && !slices.Equal(segments, u.Core.View().Self().Segments) {
			_ = u.Core.SetSelf(ctx, func(self *cnm.Self) { self.Segments = segments }) // the next round retries
		}
	}
}
