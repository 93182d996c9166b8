package remote

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"strconv"
	"strings"
	"unicode"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// maxRoutes is the most static routes that a plugin may return for an endpoint.
const maxRoutes = 1024

// maxAlias is the maximum length of an interface name on Windows (IF_MAX_STRING_SIZE).
const maxAlias = 256

// Join calls the plugin's Join method to attach the endpoint to a sandbox, and updates ep from the reply. If the plugin
// names no link, the endpoint has no interface or addresses in the sandbox. For an internal network, the plugin's
// gateways and default routes are ignored.
func (d *Driver) Join(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) error {
	if sandbox.Namespace.Kind == cnm.HostNamespace {
		return cnm.E("", cnm.Forbidden, errors.New("a plugin's network is for sandboxes with a namespace of their own"))
	}
	own, err := ourOptions(ep)
	if err != nil {
		return err
	}
	options, err := endpointOptions(ep, sandbox)
	if err != nil {
		return err
	}
	request := protocol.JoinRequest{NetworkID: n.ID, EndpointID: ep.ID, SandboxKey: sandbox.Namespace.Path, Options: options}
	var reply protocol.JoinReply
	joined := *ep
	if err = d.call(ctx, "Join", request, &reply); err == nil {
		if joined.Answer, err = accept(n, &joined, sandbox, own, reply); err != nil {
			err = d.wrap("Join", err)
		}
	}
	if err != nil {
		return d.rollBack(ctx, err, "Leave", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID})
	}
	*ep = joined
	return nil
}

// Leave tells the plugin that the endpoint has left its sandbox.
func (d *Driver) Leave(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) error {
	return d.repeat(ctx, "Leave", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID}, nil)
}

// accept validates the reply to Join, updates the endpoint, and returns the desired kernel state of its interface.
func accept(n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox, own *linkoption.Endpoint, reply protocol.JoinReply) ([]netstate.Part, error) {
	ep.SeeksGateway = !reply.DisableGatewayService && !n.Internal
	if sandbox.Namespace.Kind == cnm.NoNamespace {
		return nil, record(n, ep, reply)
	}
	if reply.InterfaceName == nil || reply.InterfaceName.SrcName == "" {
		if reply.Gateway != "" || reply.GatewayIPv6 != "" || len(reply.StaticRoutes) > 0 {
			return nil, refuse("there are gateways or routes, and no interface for them")
		}
		ep.Interface = ""
		return nil, nil
	}
	source := reply.InterfaceName.SrcName
	if !validLink(source) {
		return nil, refuse("interface %.60q: is not the name of a link that can be moved", source)
	}
	if err := nameInterface(n, ep, own, *reply.InterfaceName); err != nil {
		return nil, err
	}
	if err := setRoutes(n, ep, reply); err != nil {
		return nil, err
	}
	return adopt(ep, sandbox, source, own), nil
}

// record stores the plugin's Join reply in an endpoint whose sandbox has no network namespace. Because no link is moved
// into such a sandbox, the interface keeps the name that the plugin gave it. The plugin may also report gateways and
// routes without any interface.
func record(n *cnm.Network, ep *cnm.Endpoint, reply protocol.JoinReply) error {
	ep.Interface = ""
	if names := reply.InterfaceName; names != nil && names.SrcName != "" {
		if len(names.SrcName) > maxAlias || strings.ContainsFunc(names.SrcName, unicode.IsControl) {
			return refuse("interface %.60q: want at most %d bytes, without control characters", names.SrcName, maxAlias)
		}
		ep.Interface = names.SrcName
	}
	return setRoutes(n, ep, reply)
}

// nameInterface chooses the interface's name in the sandbox, and stores it in ep.Interface. In order of preference, it
// uses the user's name or prefix, the plugin's full name, or the plugin's prefix.
//
// On entry, ep.Interface holds an unused name that the controller chose. If the plugin's prefix applies, the
// controller's name is kept provided that it already has this prefix. Otherwise the name becomes the prefix plus a
// number. The number is derived from ep.Order, which is unique in the sandbox.
func nameInterface(n *cnm.Network, ep *cnm.Endpoint, userOptions *linkoption.Endpoint, names protocol.InterfaceName) error {
	userPrefix, err := checkNetwork(n)
	switch {
	case err != nil:
		return err
	case userOptions.Ifname != "":
		ep.Interface = userOptions.Ifname
	case userPrefix != "": // keep the controller's name
	case names.DstName != "":
		ep.Interface = names.DstName
	case names.DstPrefix != "" && !startsNumbered(ep.Interface, names.DstPrefix):
		ep.Interface = names.DstPrefix + strconv.Itoa(max(ep.Order-1, 0))
	}
	if !validLink(ep.Interface) {
		return refuse("interface %.60q: is not a valid name in a sandbox", ep.Interface)
	}
	return nil
}

// startsNumbered reports whether name is prefix followed by a number.
func startsNumbered(name, prefix string) bool {
	number, ok := strings.CutPrefix(name, prefix)
	return ok && number != "" && strings.Trim(number, "0123456789") == ""
}

// adopt returns the desired kernel state for moving the plugin's link from the host into the sandbox and configuring
// it. The source parameter is the link's name on the host.
func adopt(ep *cnm.Endpoint, sandbox *cnm.Sandbox, source string, own *linkoption.Endpoint) []netstate.Part {
	ipv6 := linkoption.UsesIPv6(ep)
	part := netstate.Part{
		Owner: ep.Owner(), Namespace: sandbox.Namespace.Path,
		Links: []netstate.Link{{
			Name: ep.Interface, Kind: netstate.Adopted, Source: source, MAC: ep.MAC, NoIPv6: !ipv6,
		}},
		Addrs:   linkoption.Addresses(ep),
		Limits:  own.Egress.Limits(ep.Interface, ""),
		Sysctls: append(linkoption.Sysctls(ep.Interface, ipv6), own.Sysctls(ep.Interface)...),
	}
	for _, r := range ep.Routes {
		part.Routes = append(part.Routes, netstate.Route{Destination: r.Destination, Gateway: r.NextHop, Link: ep.Interface})
	}
	if own.Ingress.Rate != 0 {
		// Shape incoming traffic on an IFB link in the sandbox. We cannot shape it on the interface's veth peer,
		// because the plugin owns that peer, if there is one.
		through := "ifb" + ep.ID[:min(idLength, len(ep.ID))]
		part.Links = append(part.Links, netstate.Link{Name: through, Kind: netstate.IFB, NoIPv6: true})
		part.Limits = append(part.Limits, own.Ingress.Limits(ep.Interface, through)...)
	}
	return []netstate.Part{part}
}

// idLength is how many characters of an endpoint's ID go into the name of its IFB link.
const idLength = 11

// setRoutes validates the routes and gateways in the reply, and stores them in the endpoint.
func setRoutes(n *cnm.Network, ep *cnm.Endpoint, reply protocol.JoinReply) error {
	if len(reply.StaticRoutes) > maxRoutes {
		return refuse("there are %d static routes; want %d at most", len(reply.StaticRoutes), maxRoutes)
	}
	ep.Gateway4, ep.Gateway6, ep.Routes = netip.Addr{}, netip.Addr{}, nil
	for _, r := range reply.StaticRoutes {
		route, err := parseRoute(r)
		if err != nil {
			return err
		}
		if route.Destination.Bits() > 0 {
			ep.Routes = append(ep.Routes, route)
			continue
		}
		// Store a default route as the endpoint's gateway instead of as a static route. The controller then chooses
		// which endpoint's gateway provides the sandbox's default route.
		if err := setGateway(ep, "static route "+strconv.Quote(r.Destination), route.Destination.Addr().Is4(), hop(route)); err != nil {
			return err
		}
	}
	for _, family := range []struct {
		text string
		ipv4 bool
	}{{reply.Gateway, true}, {reply.GatewayIPv6, false}} {
		if family.text == "" {
			continue
		}
		gateway, err := parseHop("gateway", family.text, family.ipv4)
		if err == nil {
			err = setGateway(ep, "gateway "+strconv.Quote(family.text), family.ipv4, gateway)
		}
		if err != nil {
			return err
		}
	}
	if err := checkHops(ep); err != nil {
		return err
	}
	if n.Internal {
		ep.Gateway4, ep.Gateway6 = netip.Addr{}, netip.Addr{}
	}
	return nil
}

// hop returns the gateway of a default route, or the unspecified address if the route is on-link.
func hop(route cnm.StaticRoute) netip.Addr {
	if route.NextHop.IsValid() {
		return route.NextHop
	}
	return route.Destination.Addr()
}

func setGateway(ep *cnm.Endpoint, what string, ipv4 bool, gateway netip.Addr) error {
	place := &ep.Gateway6
	if ipv4 {
		place = &ep.Gateway4
	}
	if place.IsValid() && *place != gateway {
		return refuse("%s: a default route already exists, via %s", what, *place)
	}
	*place = gateway
	return nil
}

func parseRoute(r protocol.StaticRoute) (cnm.StaticRoute, error) {
	destination, err := netip.ParsePrefix(r.Destination)
	if err != nil || destination.Addr().Is4In6() {
		return cnm.StaticRoute{}, refuse("static route %.60q: want a destination in CIDR form, as 192.0.2.0/24", r.Destination)
	}
	route := cnm.StaticRoute{Destination: destination.Masked()}
	to := route.Destination.Addr()
	switch r.RouteType {
	case protocol.RouteConnected:
		// Nothing to do: as Docker does, ignore any next hop that the plugin sent for an on-link (connected) route. A
		// multicast destination is allowed here, but not in the next case.
	case protocol.RouteNextHop:
		if to.IsMulticast() {
			return cnm.StaticRoute{}, refuse("static route %q: a multicast route cannot have a next hop", r.Destination)
		}
		route.NextHop, err = parseHop("static route "+strconv.Quote(r.Destination)+": next hop", r.NextHop, destination.Addr().Is4())
	default:
		err = refuse("static route %q: type %d: want %d, by a next hop, or %d, on the link", r.Destination, r.RouteType, protocol.RouteNextHop, protocol.RouteConnected)
	}
	if to.IsLoopback() {
		return cnm.StaticRoute{}, refuse("static route %q: the loopback is not routed", r.Destination)
	}
	return route, err
}

// checkHops rejects next hops that are not on the endpoint's link. They would be reached through another interface, or
// not at all.
func checkHops(ep *cnm.Endpoint) error {
	hops := []netip.Addr{ep.Gateway4, ep.Gateway6}
	for _, r := range ep.Routes {
		hops = append(hops, r.NextHop)
	}
	for _, hop := range hops {
		switch {
		case !hop.IsValid() || hop.IsUnspecified(): // no next hop to check
		case hop == ep.IPv6.Addr(): // the endpoint's IPv4 address is allowed: the kernel takes it as an on-link route
			return refuse("router %q: is the endpoint itself", hop)
		case !onLink(ep, hop):
			return refuse("router %q: is not on the link: neither in a subnet of the endpoint's addresses, nor in the destination of a static route of type %d", hop, protocol.RouteConnected)
		}
	}
	return nil
}

func onLink(ep *cnm.Endpoint, h netip.Addr) bool {
	if h.Is6() && h.IsLinkLocalUnicast() && linkoption.UsesIPv6(ep) {
		return true
	}
	for _, own := range append([]netip.Prefix{ep.IPv4, ep.IPv6}, ep.LinkLocal...) {
		if own.IsValid() && own.Contains(h) {
			return true
		}
	}
	for _, r := range ep.Routes {
		if !r.NextHop.IsValid() && r.Destination.Contains(h) {
			return true
		}
	}
	everything := netip.IPv6Unspecified()
	if h.Is4() {
		everything = netip.IPv4Unspecified()
	}
	return ep.Gateway4 == everything || ep.Gateway6 == everything
}

// CheckLinks checks that the host links that a plugin returned are free to be moved into a sandbox. The "parts"
// parameter is the desired kernel state that would move them. The "others" iterator must yield the desired kernel state
// of all other endpoints and networks. CheckLinks returns an Exists error if another endpoint or network already uses
// one of the links. The driver cannot run this check itself, because it has no access to the other records.
func CheckLinks(parts []netstate.Part, others iter.Seq[netstate.Part]) error {
	adopted := make(map[string]string) // owner by link name
	for _, p := range parts {
		for _, l := range p.Links {
			if l.Kind != netstate.Adopted {
				continue
			}
			if _, twice := adopted[l.Source]; twice {
				return taken(l.Source, p.Owner)
			}
			adopted[l.Source] = p.Owner
		}
	}
	if len(adopted) == 0 {
		return nil
	}
	for p := range others {
		for _, l := range p.Links {
			for _, name := range hostNames(p, l) {
				if owner, ok := adopted[name]; ok && owner != p.Owner {
					return taken(name, p.Owner)
				}
			}
		}
	}
	return nil
}

// hostNames returns the names of all host links that the definition of link l refers to. The result always includes
// l.Source and l.Parent. If l itself is in the host's namespace, it includes l.Name and l.Master. If l's veth peer is
// in the host's namespace, it includes the peer's name.
func hostNames(p netstate.Part, l netstate.Link) []string {
	names := []string{l.Source, l.Parent}
	if p.Namespace == "" {
		names = append(names, l.Name, l.Master)
	}
	if l.Peer.Namespace == "" {
		names = append(names, l.Peer.Name)
	}
	return names
}

func taken(name, owner string) error {
	return cnm.E("", cnm.Exists, fmt.Errorf("link %q: the plugin returned a link that %q uses; it must create a link for each endpoint", name, owner))
}
