package survey

import (
	"context"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// BypassedGateway returns the main table's default IPv4 gateway if a routing rule, such as a VPN's, diverts all traffic
// to another table. Otherwise it returns the zero Addr.
func BypassedGateway(ctx context.Context, namespace string) (gateway netip.Addr, err error) {
	err = withConn(namespace, func(conn *rtnl.Conn) error {
		rules, err := conn.Rules(ctx)
		if !slices.ContainsFunc(rules, func(r rtnl.Rule) bool { return r.Diverts && r.Destination.Bits() == 0 && r.Destination.Addr().Is4() }) {
			return err
		}
		routes, err := conn.DefaultRoutes(ctx)
		var metric uint32
		for _, r := range routes {
			if r.Gateway.Is4() && (!gateway.IsValid() || r.Metric < metric) {
				gateway, metric = r.Gateway, r.Metric
			}
		}
		return err
	})
	return gateway, err
}
