package survey

import (
	"context"
	"net/netip"
)

// Links implements sys.Links for the host whose network namespace is at a path.
type Links string

// Exits implements sys.Links.
func (l Links) Exits(ctx context.Context, namespace string) (map[string]string, error) {
	return Exits(ctx, string(l), namespace)
}

// HostSubnets implements sys.Links.
func (l Links) HostSubnets(ctx context.Context, link string) ([]netip.Prefix, error) {
	return Subnets(ctx, string(l), link)
}

// HostAddresses implements sys.Links.
func (l Links) HostAddresses(ctx context.Context) ([]netip.Addr, error) {
	return Addresses(ctx, string(l))
}
