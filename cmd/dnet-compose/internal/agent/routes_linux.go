package agent

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// listRoutes returns the subnets of this host's addresses, and its routes except the default ones and dnet's own.
func listRoutes(ctx context.Context) (out []Route, _ error) {
	conn, err := rtnl.Dial()
	if err != nil {
		return nil, err
	}
	defer conn.Close() //nolint:errcheck // read only

	links, linksErr := conn.Links(ctx)
	addresses, addressesErr := conn.Addrs(ctx)
	routes, routesErr := conn.Routes(ctx)

	linkNames := map[int]string{}
	for _, link := range links {
		linkNames[link.Index] = link.Name
	}

	for _, address := range addresses {
		out = append(out, Route{Prefix: address.Prefix.Masked(), Link: linkNames[address.Link], Connected: true})
	}
	for _, route := range routes {
		isDefault := route.Destination.Bits() <= 0
		isFromDnet := route.Protocol == rtnl.Protocol
		if !isDefault && !isFromDnet {
			out = append(out, Route{Prefix: route.Destination, Link: linkNames[route.Link]})
		}
	}
	return out, errors.Join(linksErr, addressesErr, routesErr)
}
