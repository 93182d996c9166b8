package sys

import (
	"context"
	"net/netip"
)

// Links provides information about network interfaces that other programs have created.
type Links interface {
	// Exits returns the interfaces that connect a container's namespace to the outside. It maps each name to the
	// interface's veth peer on the host, or to "" if there is none.
	Exits(ctx context.Context, namespace string) (map[string]string, error)
	// HostSubnets returns the subnets of one of the host's links.
	HostSubnets(ctx context.Context, link string) ([]netip.Prefix, error)
	// HostAddresses returns the addresses of all of the host's links.
	HostAddresses(context.Context) ([]netip.Addr, error)
}
