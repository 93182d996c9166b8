package attach

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/subnets"
)

// checkRoutes refuses a network with one_interface if any route of this host overlaps one of its subnets. The network
// may come from another host, so automatic subnets are checked too. Unlike for a bridge network, a wider route counts:
// the user who creates the network does not know each host's routing table.
func (f *Feature) checkRoutes(ctx context.Context, n *cnm.Network, bridge string) error {
	reached, err := f.host.Container().Subnets(ctx, "")
	if err != nil {
		return err
	}
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if by, taken := subnets.Taken(subnet.Pool.Prefix, bridge, reached); taken {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("subnet %q: %s, and the gateway of option %s would take that traffic; "+
				"delete that route, or create the network with another subnet", subnet.Pool.Prefix, reachedBy(by), cnm.OptOneInterface))
		}
	}
	return nil
}
