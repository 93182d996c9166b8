package cnm

import (
	"context"
	"net/netip"
)

type preferredSubnetsKey struct{}

// PreferringSubnets returns a context in which a new network's automatic subnets come from the given ones, if any of them is
// free; see PoolRequest.Prefer. The preference is no part of the network's record.
func PreferringSubnets(ctx context.Context, subnets []netip.Prefix) context.Context {
	return context.WithValue(ctx, preferredSubnetsKey{}, subnets)
}

// PreferredSubnets returns the subnets that were given to PreferringSubnets, or nil.
func PreferredSubnets(ctx context.Context) []netip.Prefix {
	subnets, _ := ctx.Value(preferredSubnetsKey{}).([]netip.Prefix)
	return subnets
}
