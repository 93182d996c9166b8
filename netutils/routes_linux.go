package netutils

import (
	"net"

	"github.com/vishvananda/netlink"
)

// destinations returns the destinations of the host's routes, except default routes.
func destinations() (out []*net.IPNet, err error) {
	routes, err := netlink.RouteList(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, err
	}
	for _, route := range routes {
		if route.Dst != nil && prefix(route.Dst).Bits() > 0 {
			out = append(out, route.Dst)
		}
	}
	return out, nil
}
