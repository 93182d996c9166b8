package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// containerCheck examines the routes, firewall and sockets inside the sending and the receiving container.
type containerCheck struct{ state }

// readNamespace reads a container's firewall chains, and its links and routes. ok is false for an access sandbox,
// which is not examined. It is also false if the namespace cannot be read, and a "cannot tell" step is then added.
func (c containerCheck) readNamespace(
	ctx context.Context, sb *cnm.Sandbox,
) (f filter, namespace survey.Space, ok bool) {
	if isAccessSandbox(sb) {
		return f, namespace, false
	}

	f = filter{where: fmt.Sprintf("container %q", sb.Called()), container: sb.Called()}
	namespace, chains, err := surveyNamespace(ctx, sb.NamespacePath())
	f.chains = chains
	if err != nil {
		c.trace.doubt(f.where, "its routes and firewall cannot be read: "+err.Error(), "find the cause: dnet doctor")
	}
	return f, namespace, err == nil
}

// surveyNamespace reads the links, routes and firewall chains of the network namespace at path. On error, it returns
// what it has read so far.
func surveyNamespace(ctx context.Context, path string) (survey.Space, []survey.Chain, error) {
	if path == "" {
		return survey.Space{}, nil, diag.ErrNoNamespace
	}
	namespace, err := survey.Look(ctx, path)
	if err != nil {
		return namespace, nil, err
	}
	chains, err := survey.Chains(ctx, path)
	return namespace, chains, err
}

// checkSender asks the kernel for the sending container's route, evaluates the container's own firewall, and reports
// whether the trace continues. It saves the container's links and its route in the packet, for later steps.
func (c containerCheck) checkSender(ctx context.Context) bool {
	if c.packet.from != placeContainer {
		return true
	}

	sb, destination := c.packet.container, c.packet.destination
	f, namespace, ok := c.readNamespace(ctx, sb)
	neighbour := c.endpointOnSubnet(sb, destination)
	c.packet.senderNamespace = namespace
	c.packet.exit = neighbour
	switch {
	case namespace.Local(destination):
		return true
	case !ok && neighbour == nil: // without its routes, only a destination on its own subnet can be followed
		c.trace.outcome.certainty = untraceable
		return false
	case !ok:
		return true
	case neighbour != nil && !c.checkInterface(f, namespace, addressLike(neighbour, destination)):
		return false
	}

	route, err := survey.RouteOf(sb.NamespacePath(), "", c.packet.source, destination)
	if err != nil {
		c.trace.markUntraceable(f.where, "its route cannot be looked up: "+err.Error(), adviceRetry)
		return false
	}
	c.packet.senderRoute = route
	c.packet.exit = nil
	if route.Link == "" {
		return true // sendFromContainer reports it
	}

	isOnRoute := func(address netip.Addr) bool {
		return c.packet.isDestinationFamily(address) && diag.LinkWith(namespace, address) == route.Link
	}
	if i := slices.IndexFunc(c.Members[sb.ID], func(ep *cnm.Endpoint) bool { return slices.ContainsFunc(cnm.Addresses(ep), isOnRoute) }); i >= 0 {
		c.packet.exit = c.Members[sb.ID][i]
	}
	if link, _ := namespace.Link(route.Link); c.packet.exit == nil && (neighbour != nil || !slices.ContainsFunc(sb.Runtime.Uplink.Addresses(), isOnRoute)) {
		what := fmt.Sprintf("its route to %s leads into link %q, where packets are not followed", destination, link.Name)
		if link.Kind == "tun" || link.Kind == "wireguard" {
			what = fmt.Sprintf("its route to %s leads into its own tunnel %q", destination, link.Name)
		}
		c.trace.markUntraceable(f.where, what, adviseContainerRoutes(f.container))
		return false
	}

	p := c.chainPacket("", route.Link)
	p.Source = cmp.Or(p.Source, route.Source) // the packet has none yet, unless the user gave one
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// addressLike returns an endpoint's address in the IP family of another address.
func addressLike(ep *cnm.Endpoint, other netip.Addr) netip.Addr {
	if other.Is4() {
		return ep.IPv4.Addr()
	}
	return ep.IPv6.Addr()
}

func adviseContainerRoutes(container string) string {
	return "see its routes in all tables: " + shellcmd.New("dnet exec", container).Program("ip", "route", "show", "table", "all").String()
}

// checkInterface reports whether a container has an address on a link that is up, and records a drop if not.
func (c containerCheck) checkInterface(f filter, namespace survey.Space, address netip.Addr) bool {
	if link, _ := namespace.Link(diag.LinkWith(namespace, address)); link.Up || address.IsLoopback() {
		return true
	}
	c.trace.drop(f.where, fmt.Sprintf("its interface with the address %s is down, or has lost that address", address), "restore it: dnet repair")
	return false
}

// checkReceiver checks the interface, the reply route and the firewall rules inside the destination container, and
// reports whether the trace continues.
func (c containerCheck) checkReceiver(ctx context.Context) bool {
	f, namespace, ok := c.readNamespace(ctx, c.trace.receiver)
	if !ok {
		return true
	}

	if !c.checkInterface(f, namespace, c.packet.destination) {
		return false
	}
	c.doubtReplyRoute(f, namespace)

	// The container's own conntrack knows nothing of the host's DNAT.
	p := c.chainPacket(diag.LinkWith(namespace, c.packet.destination), "")
	p.Translated = false
	p.Service = false

	if c.packet.destination.IsLoopback() || c.packet.source == c.packet.destination {
		p.In = "" // the container talks to itself, over loopback
	}
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// doubtReplyRoute adds a step if the destination container routes its replies through a link that it has created
// itself, such as a VPN's. For a neighbour, or a port that Docker publishes, it also reports a missing route for replies.
func (c containerCheck) doubtReplyRoute(f filter, namespace survey.Space) {
	client := cmp.Or(c.packet.source, diag.Anywhere()) // an arbitrary outside address, if the source is unknown
	// There is no route to check for a client of the other IP family, or for the container itself.
	if client.Is4() != c.packet.destination.Is4() || namespace.Local(client) {
		return
	}

	replyRoute, err := survey.RouteOf(c.trace.receiver.NamespacePath(), "", c.packet.destination, client)
	if err != nil || replyRoute.Link == diag.LinkWith(namespace, c.packet.destination) {
		// The route is unknown, or the replies leave by the link on which the packet came.
		return
	}

	link, hasRoute := namespace.Link(replyRoute.Link)
	addressed := slices.ContainsFunc(link.Addresses, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() })
	// Container networks provide these kinds of link. Any other is the container's own creation.
	isNetworkInterface := (link.Kind == string(netstate.Veth) && addressed) || link.Kind == string(netstate.Macvlan) ||
		link.Kind == string(netstate.IPvlan)
	advice := adviseContainerRoutes(f.container)

	switch {
	case !hasRoute && (c.packet.viaDockerPort || c.inNetworksOf(c.trace.receiver, client)):
		c.trace.doubt(f.where, "it has no route for the replies", advice)
	case hasRoute && !isNetworkInterface && !link.Loop:
		what := fmt.Sprintf("its routes send the replies by its link %q, as a VPN's do, "+
			"and not back the way the packet came", link.Name)
		c.trace.doubt(f.where, what, advice)
	}
}
