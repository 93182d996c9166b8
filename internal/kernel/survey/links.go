package survey

import (
	"context"
	"net/netip"
)

// Links implements sys.Links. Its value is the path of the host's network namespace.
type Links string

// Exits returns the container's interfaces that lead out of its namespace, each mapped to its veth peer on the host, or
// to "" if it has none.
func (l Links) Exits(ctx context.Context, namespace string) (map[string]string, error) {
	return Exits(ctx, string(l), namespace)
}

// HostSubnets returns the subnets of a host link's addresses.
func (l Links) HostSubnets(ctx context.Context, link string) ([]netip.Prefix, error) {
	return Subnets(ctx, string(l), link)
}

// HostAddresses returns the addresses of all of the host's links.
func (l Links) HostAddresses(ctx context.Context) ([]netip.Addr, error) {
	return Addresses(ctx, string(l))
}
