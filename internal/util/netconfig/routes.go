package netconfig

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/subnets"
)

const (
	// maxRoutes limits the work that one network adds to each start of a container.
	maxRoutes = 256
	// defaultMetric6 is the metric that the kernel gives an IPv6 route without one (IP6_RT_PRIO_USER).
	defaultMetric6 = 1024
)

func badRoute(route, problem string) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf("route %.120q: %s", route, problem))
}

// parseRoute parses DESTINATION,GATEWAY[,METRIC].
func parseRoute(text string) (cnm.StaticRoute, error) {
	var none cnm.StaticRoute
	fields := strings.Split(text, ",")
	if len(fields) < 2 || len(fields) > 3 {
		return none, badRoute(text, "want DESTINATION,GATEWAY[,METRIC], as in 10.9.0.0/16,10.88.0.254")
	}

	destination, err := netip.ParsePrefix(fields[0])
	if err != nil || destination.Addr().Is4In6() {
		return none, badRoute(text, "want a destination in CIDR form, such as 10.9.0.0/16")
	}
	switch {
	case destination != destination.Masked():
		return none, badRoute(text, fmt.Sprintf("the destination has bits set beyond its length; did you mean %s?", destination.Masked()))
	case destination.Bits() == 0:
		return none, badRoute(text, "the default route leads to the network's gateway; set that instead")
	case destination.Addr().IsLoopback() || destination.Addr().IsMulticast():
		return none, badRoute(text, "loopback and multicast addresses cannot be routed via a gateway")
	}

	gateway, err := netip.ParseAddr(fields[1])
	if err != nil || !canBeGatewayTo(destination, gateway) {
		return none, badRoute(text, "want a gateway that is a unicast address of the destination's family")
	}

	route := cnm.StaticRoute{Destination: destination, NextHop: gateway}
	if len(fields) == 3 {
		metric, err := strconv.ParseUint(fields[2], 10, 32)
		if err != nil {
			return none, badRoute(text, "want a metric from 0 to 4294967295")
		}
		// Store the kernel's default as zero, so that the route equals the same route without a metric.
		if kernelDefault := Metric(route); uint32(metric) != kernelDefault {
			route.Metric = uint32(metric)
		}
	}
	return route, nil
}

// canBeGatewayTo reports whether gateway is a unicast address of the destination's family, without a zone.
func canBeGatewayTo(destination netip.Prefix, gateway netip.Addr) bool {
	unicast := gateway.IsGlobalUnicast() || gateway.IsLinkLocalUnicast()
	sameFamily := gateway.Is4() == destination.Addr().Is4() && !gateway.Is4In6()
	return unicast && sameFamily && gateway.Zone() == ""
}

func formatRoute(r cnm.StaticRoute) string {
	if r.Metric == 0 {
		return fmt.Sprintf("%s,%s", r.Destination, r.NextHop)
	}
	return fmt.Sprintf("%s,%s,%d", r.Destination, r.NextHop, r.Metric)
}

// Metric returns the metric that a route has in the kernel.
func Metric(r cnm.StaticRoute) uint32 {
	if r.Metric == 0 && r.Destination.Addr().Is6() {
		return defaultMetric6
	}
	return r.Metric
}

// ParseRoutes parses the value of cnm.OptRoutes. The result is sorted by destination, and then by metric.
func ParseRoutes(value string) ([]cnm.StaticRoute, error) {
	var routes []cnm.StaticRoute
	for text := range strings.FieldsSeq(value) {
		route, err := parseRoute(text)
		if err != nil {
			return nil, err
		}
		if len(routes) == maxRoutes {
			return nil, badRoute(text, fmt.Sprintf("a network can have at most %d routes", maxRoutes))
		}

		i, isDuplicate := slices.BinarySearchFunc(routes, route, func(a, b cnm.StaticRoute) int {
			return cmp.Or(a.Destination.Compare(b.Destination), cmp.Compare(Metric(a), Metric(b)))
		})
		if isDuplicate {
			return nil, badRoute(text, "another route has the same destination and metric")
		}
		routes = slices.Insert(routes, i, route)
	}
	return routes, nil
}

func normalizeRoutes(value string) string {
	routes, err := ParseRoutes(value)
	if err != nil {
		return value
	}

	var texts []string
	for _, route := range routes {
		texts = append(texts, formatRoute(route))
	}
	return strings.Join(texts, " ")
}

// AddRoutes returns a network's options with further routes. It does not modify the given map.
func AddRoutes(options map[string]string, routes ...string) (map[string]string, error) {
	if len(routes) == 0 {
		return options, nil
	}
	for _, text := range routes {
		if _, err := parseRoute(text); err != nil {
			return nil, err
		}
	}

	out := make(map[string]string)
	maps.Copy(out, options)
	out[cnm.OptRoutes] = strings.Join(append(strings.Fields(options[cnm.OptRoutes]), routes...), " ")
	return out, nil
}

// CheckRoutes validates a network's routes against its subnets. Before the subnets are allocated it uses the requested
// ones, and skips an address family that has an automatic subnet.
func CheckRoutes(n *cnm.Network) error {
	routes, err := ParseRoutes(n.Options[cnm.OptRoutes])
	if err != nil || len(routes) == 0 {
		return err
	}
	if reason := whyNoRoutes(n); reason != "" {
		return badRoute(formatRoute(routes[0]), reason)
	}

	for _, route := range routes {
		if route.NextHop.Is4() {
			err = checkRoute(route, n.EnableIPv4, n.Subnets4, n.IPAM.IPv4)
		} else {
			err = checkRoute(route, n.EnableIPv6, n.Subnets6, n.IPAM.IPv6)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// whyNoRoutes returns the reason why a network cannot have routes, or "" if it can.
func whyNoRoutes(n *cnm.Network) string {
	switch {
	case n.Dynamic:
		return "swarm networks have no static routes"
	case n.Driver == "host", n.Driver == "null" && !n.ConfigOnly:
		// A config-only network has the driver null too, but holds its routes for other networks.
		return "the driver gives containers no interface"
	case n.Driver == "ipvlan" && effectiveOptions(n, n.Options)["ipvlan_mode"] != "": // not the default, l2
		return "ipvlan uses gateways only in mode l2; add the route on the host"
	}
	return ""
}

// checkRoute checks that a route's gateway is inside one of the network's subnets, and its destination outside all. The
// other arguments describe the route's address family. The requested pools count until subnets are allocated, and a
// route passes if a subnet is not known yet.
func checkRoute(route cnm.StaticRoute, familyEnabled bool, allocated []cnm.Subnet, pools []cnm.PoolConfig) error {
	if !familyEnabled {
		return badRoute(formatRoute(route), "the network does not have this address family enabled")
	}
	if len(allocated) > 0 {
		pools = allocatedPools(allocated, nil)
	}
	if len(pools) == 0 {
		return nil
	}

	reachable := false
	for _, pool := range pools {
		subnet := pool.Pool
		if !subnet.IsValid() || subnet.Addr().IsUnspecified() {
			return nil // the engine has yet to choose this subnet
		}
		if subnet.Contains(route.Destination.Addr()) && route.Destination.Bits() >= subnet.Bits() {
			return badRoute(formatRoute(route), fmt.Sprintf("the destination is in the network's own subnet %s", subnet))
		}
		reachable = reachable || isNeighbour(subnet, route.NextHop)
	}
	if !reachable {
		return badRoute(formatRoute(route), fmt.Sprintf("the gateway is not a host address in the network's subnets (%s)", formatPools(pools)))
	}
	return nil
}

// isNeighbour reports whether an interface in the subnet can use the address as a gateway.
func isNeighbour(subnet netip.Prefix, gateway netip.Addr) bool {
	if gateway.Is6() {
		// A link-local gateway suits any IPv6 subnet. The subnet is zero for an endpoint without IPv6.
		return subnet.Contains(gateway) || (subnet.IsValid() && gateway.IsLinkLocalUnicast())
	}
	if !subnet.Contains(gateway) {
		return false
	}

	isPointToPoint := subnet.Bits() >= 31 // has no network or broadcast address (RFC 3021)
	isNetworkOrBroadcast := gateway == subnet.Addr() || gateway == subnets.Last(subnet)
	return isPointToPoint || !isNetworkOrBroadcast
}

// EndpointRoutes returns the routes of a network that one of its endpoints can use: those whose gateway is in the
// endpoint's subnet, and is not the endpoint itself.
func EndpointRoutes(n *cnm.Network, ep *cnm.Endpoint) []cnm.StaticRoute {
	routes, _ := ParseRoutes(n.Options[cnm.OptRoutes]) // checked when the network was created
	return slices.DeleteFunc(routes, func(route cnm.StaticRoute) bool {
		address := ep.IPv4
		if route.NextHop.Is6() {
			address = ep.IPv6
		}
		hasInterface := ep.Interface != ""
		usable := hasInterface && route.NextHop != address.Addr() && isNeighbour(address.Masked(), route.NextHop)
		return !usable
	})
}
