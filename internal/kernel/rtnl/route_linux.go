package rtnl

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Route is a unicast route of the main table, or our IPv6 multicast route, as the kernel reports it.
type Route struct {
	Link        int // interface index
	Destination netip.Prefix
	Gateway     netip.Addr
	Metric      uint32
	MTU         uint32
	Protocol    uint8
	// Unreachable is true for a route that rejects packets. Other programs' routes of this type are not reported.
	Unreachable bool
}

// AddRoute returns a request that adds a route, replacing any with the same destination and metric.
func AddRoute(route Route) Request {
	return Request{message: routeRequest(unix.RTM_NEWROUTE, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, route)}
}

// RemoveRoute returns a request that deletes one of our routes. All fields of the given route must match.
func RemoveRoute(route Route) Request {
	return Request{message: routeRequest(unix.RTM_DELROUTE, 0, route)}
}

// tableOf returns the routing table for our route to a destination: the local table for IPv6 multicast, and otherwise
// the main table. The kernel's own IPv6 multicast routes are in the local table, and would override a route in the main
// table.
func tableOf(destination netip.Prefix) uint8 {
	if destination.Addr().Is6() && destination.Addr().IsMulticast() {
		return unix.RT_TABLE_LOCAL
	}
	return unix.RT_TABLE_MAIN
}

func routeRequest(kind, flags int, route Route) *nl.NetlinkRequest {
	r := nl.NewNetlinkRequest(kind, flags)
	header := nl.NewRtMsg()
	header.Family = uint8(family(route.Destination.Addr()))
	header.Dst_len = uint8(route.Destination.Bits())
	header.Table = tableOf(route.Destination)
	header.Protocol = Protocol
	header.Type = unix.RTN_UNICAST
	if route.Unreachable {
		header.Type = unix.RTN_UNREACHABLE
	}
	header.Scope = unix.RT_SCOPE_UNIVERSE
	if !route.Gateway.IsValid() && route.Destination.Addr().Is4() && !route.Unreachable {
		header.Scope = unix.RT_SCOPE_LINK
	}
	r.AddData(header)
	if route.Destination.Bits() > 0 {
		r.AddData(nl.NewRtAttr(unix.RTA_DST, route.Destination.Masked().Addr().AsSlice()))
	}
	if route.Gateway.IsValid() {
		r.AddData(nl.NewRtAttr(unix.RTA_GATEWAY, route.Gateway.AsSlice()))
	}
	if route.Link > 0 {
		r.AddData(nl.NewRtAttr(unix.RTA_OIF, nl.Uint32Attr(uint32(route.Link))))
	}
	if route.Metric > 0 {
		r.AddData(nl.NewRtAttr(unix.RTA_PRIORITY, nl.Uint32Attr(route.Metric)))
	}
	if route.MTU > 0 {
		r.AddData(nl.NewRtAttr(unix.RTA_METRICS, nl.NewRtAttr(unix.RTAX_MTU, nl.Uint32Attr(route.MTU)).Serialize()))
	}
	return r
}

// allRoutes returns a request for the routes with the given protocol, or for all if it is zero.
func allRoutes(protocol uint8) Request {
	r := nl.NewNetlinkRequest(unix.RTM_GETROUTE, 0)
	// Kernels with strict checking filter the dump. Others return everything, so parseRoute filters too.
	table := uint8(unix.RT_TABLE_MAIN)
	if protocol == Protocol {
		table = unix.RT_TABLE_UNSPEC // dump all tables, because some of our routes are in the local table; see tableOf
	}
	r.AddData(&nl.RtMsg{RtMsg: unix.RtMsg{Family: unix.AF_UNSPEC, Table: table, Protocol: protocol}})
	return Request{message: r}
}

// defaultMetric6 is the kernel's default metric for IPv6 routes (IP6_RT_PRIO_USER in include/uapi/linux/ipv6_route.h).
const defaultMetric6 = 1024

func parseRoute(body []byte) (Route, bool) {
	if len(body) < unix.SizeofRtMsg {
		return Route{}, false
	}
	header := nl.DeserializeRtMsg(body)
	attributes, err := parseAttributes(body[unix.SizeofRtMsg:])
	unreachable := header.Type == unix.RTN_UNREACHABLE && header.Protocol == Protocol
	if err != nil || (header.Type != unix.RTN_UNICAST && !unreachable) || header.Flags&unix.RTM_F_CLONED != 0 {
		return Route{}, false
	}
	table := uint32(header.Table)
	destination := netip.IPv4Unspecified()
	if header.Family == unix.AF_INET6 {
		destination = netip.IPv6Unspecified()
	}
	r := Route{Protocol: header.Protocol, Unreachable: unreachable}
	for _, a := range attributes {
		switch a.kind {
		case unix.RTA_DST:
			destination, _ = netip.AddrFromSlice(a.value)
		case unix.RTA_GATEWAY:
			r.Gateway, _ = netip.AddrFromSlice(a.value)
		case unix.RTA_OIF:
			r.Link = int(number(a.value))
		case unix.RTA_PRIORITY:
			r.Metric = number(a.value)
		case unix.RTA_METRICS:
			r.MTU = routeMTU(a.value)
		case unix.RTA_TABLE:
			table = number(a.value)
		}
	}
	if header.Family == unix.AF_INET6 && r.Metric == defaultMetric6 {
		r.Metric = 0
	}
	r.Destination = netip.PrefixFrom(destination, int(header.Dst_len))
	return r, r.isListed(table) && slices.Contains([]uint8{unix.AF_INET, unix.AF_INET6}, header.Family)
}

// isListed reports whether a route that the kernel has in a table is in the main table, or is one of ours.
func (r Route) isListed(table uint32) bool {
	return r.Destination.IsValid() && (table == unix.RT_TABLE_MAIN || (r.Protocol == Protocol && table == uint32(tableOf(r.Destination))))
}

// routeMTU returns the MTU among a route's metrics, or zero.
func routeMTU(metrics []byte) uint32 {
	attributes, _ := parseAttributes(metrics) // malformed metrics have none
	for _, a := range attributes {
		if a.kind == unix.RTAX_MTU {
			return number(a.value)
		}
	}
	return 0
}
