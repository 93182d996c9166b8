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

// OutputLinks asks the kernel by which link a namespace sends to each address, which takes routing rules into account. The name
// is empty if there is no route.
func OutputLinks(ctx context.Context, namespace string, addresses []netip.Addr) (map[netip.Addr]string, error) {
	const discard = 9 // RFC 863; no rule is likely to name this port
	out := make(map[netip.Addr]string)
	err := withConn(namespace, func(conn *rtnl.Conn) error {
		for _, address := range addresses {
			var index int
			var link rtnl.Link
			err := conn.Execute(ctx, rtnl.GetOutputLink(netip.AddrPortFrom(address, discard), &index))
			if err == nil {
				err = conn.Execute(ctx, rtnl.GetLinkByIndex(index, &link))
			}
			if err != nil && !rtnl.IsNoRoute(err) {
				return err
			}
			out[address] = link.Name
		}
		return nil
	})
	return out, err
}
