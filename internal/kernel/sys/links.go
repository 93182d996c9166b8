package sys

import (
	"context"
	"net/netip"
)

// Links reads links that other programs have created.
type Links interface {
	// Exits returns the interfaces that lead out of a container's namespace, each with its port of a host bridge if it has one.
	Exits(ctx context.Context, namespace string) (map[string]string, error)
	// HostSubnets returns the subnets of one of the host's links.
	HostSubnets(ctx context.Context, link string) ([]netip.Prefix, error)
	// HostAddresses returns the addresses of all of the host's links.
	HostAddresses(context.Context) ([]netip.Addr, error)
}
