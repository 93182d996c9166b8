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

// checkSender evaluates the routes and firewall rules that the sending container has set up itself, and reports
// whether the trace continues. It saves the container's links and routes in the packet, for later steps.
func (c containerCheck) checkSender(ctx context.Context) bool {
	if c.packet.from != placeContainer {
		return true
	}

	f, namespace, ok := c.readNamespace(ctx, c.packet.container)
	c.packet.senderNamespace = namespace
	if !ok || namespace.Local(c.packet.destination) {
		return true
	}

	route, hasRoute := namespace.Way(c.packet.destination)
	if !hasRoute {
		c.trace.senderLacksRoute = true // verifyArrival reports it, unless the walk finds a better cause
		return true
	}

	link, _ := namespace.Link(route.Link)
	if link.Kind == "tun" || link.Kind == "wireguard" {
		what := fmt.Sprintf("its route to %s leads into its own tunnel %q", c.packet.destination, link.Name)
		c.trace.markUntraceable(f.where, what,
			"see its routes: "+shellcmd.New("dnet exec", f.container).Program("ip", "route").String())
		return false
	}

	p := c.chainPacket("", link.Name)

	// The packet has no source yet unless the user gave one, so fall back on an address of the link.
	isUsableSource := func(a netip.Prefix) bool {
		return a.Addr().Is6() == p.IPv6 && a.Addr().IsGlobalUnicast()
	}
	if i := slices.IndexFunc(link.Addresses, isUsableSource); i >= 0 {
		p.Source = cmp.Or(p.Source, link.Addresses[i].Addr())
	}
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// checkReceiver checks the interface, the reply route and the firewall rules inside the destination container, and
// reports whether the trace continues.
func (c containerCheck) checkReceiver(ctx context.Context) bool {
	f, namespace, ok := c.readNamespace(ctx, c.trace.receiver)
	if !ok {
		return true
	}

	link, found := namespace.Link(diag.LinkWith(namespace, c.packet.destination))
	if !c.packet.destination.IsLoopback() && (!found || !link.Up) {
		what := fmt.Sprintf("its interface with the address %s is down, or has lost that address", c.packet.destination)
		c.trace.drop(f.where, what, "restore it on the container's host: dnet repair")
		return false
	}

	c.doubtReplyRoute(f, namespace)

	// The container's own conntrack knows nothing of the host's DNAT.
	p := c.chainPacket(link.Name, "")
	p.Translated = false
	p.Service = false

	if c.packet.destination.IsLoopback() || c.packet.source == c.packet.destination {
		p.In = "" // the container talks to itself, over loopback
	}
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// doubtReplyRoute adds a step if the destination container routes its replies through a link that it has created
// itself, such as a VPN's. For a port that Docker publishes, it also reports a missing route for replies.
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
	advice := "see its routes: " + shellcmd.New("dnet exec", f.container).Program("ip", "route").String()

	switch {
	case !hasRoute && c.packet.viaDockerPort:
		c.trace.doubt(f.where, "it has no route for the replies", advice)
	case hasRoute && !isNetworkInterface && !link.Loop:
		what := fmt.Sprintf("its routes send the replies by its link %q, as a VPN's do, "+
			"and not back the way the packet came", link.Name)
		c.trace.doubt(f.where, what, advice)
	}
}
