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

// readNamespace reads a container's links and firewall. It returns false if the sandbox is not a container but serves
// host access or a WireGuard peer. It also does if the namespace cannot be read, and then leaves the trace undecided.
func (c containerCheck) readNamespace(ctx context.Context, sb *cnm.Sandbox) (f filter, space survey.Space, ok bool) {
	if sb.Access.Kind != "" {
		return f, space, false
	}

	f = filter{where: fmt.Sprintf("container %q", sb.Called()), container: sb.Called()}
	err := diag.ErrNoNamespace
	if sb.NamespacePath() != "" {
		space, err = survey.Look(ctx, sb.NamespacePath())
	}
	if err == nil {
		f.chains, err = survey.Chains(ctx, sb.NamespacePath())
	}

	if err != nil {
		c.trace.doubt(f.where, "its routes and firewall cannot be read: "+err.Error(), "find the cause: dnet doctor")
	}
	return f, space, err == nil
}

// checkSender evaluates the routes and firewall rules that the sending container has set up itself, and reports
// whether the trace continues.
func (c containerCheck) checkSender(ctx context.Context) bool {
	if c.packet.from != placeContainer {
		return true
	}

	f, space, ok := c.readNamespace(ctx, c.packet.container)
	c.packet.senderNamespace = space
	route, routed := space.Way(c.packet.destination)
	if !ok || !routed || space.Local(c.packet.destination) {
		c.trace.senderLacksRoute = ok && !routed && !space.Local(c.packet.destination)
		return true
	}

	link, _ := space.Link(route.Link)
	if link.Kind == "tun" || link.Kind == "wireguard" {
		what := fmt.Sprintf("its route to %s leads into its own tunnel %q", c.packet.destination, link.Name)
		c.trace.markUntraceable(f.where, what,
			"see its routes: "+shellcmd.New("dnet exec", f.container).Program("ip", "route").String())
		return false
	}

	p := c.chainPacket("", link.Name)
	if i := slices.IndexFunc(link.Addresses, func(a netip.Prefix) bool {
		return a.Addr().Is6() == p.IPv6 && a.Addr().IsGlobalUnicast()
	}); i >= 0 {
		p.Source = cmp.Or(p.Source, link.Addresses[i].Addr())
	}
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// checkReceiver evaluates the firewall rules inside the destination container, and reports whether the trace
// continues.
func (c containerCheck) checkReceiver(ctx context.Context) bool {
	f, space, ok := c.readNamespace(ctx, c.trace.receiver)
	if !ok {
		return true
	}

	link, found := space.Link(diag.LinkWith(space, c.packet.destination))
	if !c.packet.destination.IsLoopback() && (!found || !link.Up) {
		what := fmt.Sprintf("its interface with the address %s is down, or has lost that address", c.packet.destination)
		c.trace.drop(f.where, what, "restore it on the container's host: dnet repair")
		return false
	}

	c.doubtReplyRoute(f, space)
	p := c.chainPacket(link.Name, "")
	p.Translated = false
	p.Service = false

	if c.packet.destination.IsLoopback() || c.packet.source == c.packet.destination {
		p.In = ""
	}
	return c.firewall().checkBeforeDNAT(f, p) && c.firewall().checkAfterDNAT(f, p)
}

// doubtReplyRoute adds a step if the destination container routes its replies through a link that it has created
// itself, such as a VPN's. For a port that Docker publishes, it also reports a missing route for replies.
func (c containerCheck) doubtReplyRoute(f filter, space survey.Space) {
	client := cmp.Or(c.packet.source, diag.Anywhere())
	if client.Is4() != c.packet.destination.Is4() || space.Local(client) {
		return
	}

	back, err := survey.RouteOf(c.trace.receiver.NamespacePath(), "", c.packet.destination, client)
	if err != nil || back.Link == diag.LinkWith(space, c.packet.destination) {
		return
	}

	link, routed := space.Link(back.Link)
	addressed := slices.ContainsFunc(link.Addresses, func(p netip.Prefix) bool { return p.Addr().IsGlobalUnicast() })
	advice := "see its routes: " + shellcmd.New("dnet exec", f.container).Program("ip", "route").String()
	ofNetwork := (link.Kind == string(netstate.Veth) && addressed) || link.Kind == string(netstate.Macvlan) ||
		link.Kind == string(netstate.IPvlan)

	switch {
	case !routed && c.packet.viaDockerPort:
		c.trace.doubt(f.where, "it has no route for the replies", advice)
	case routed && !ofNetwork && !link.Loop:
		what := fmt.Sprintf("its routes send the replies by its link %q, as a VPN's do, "+
			"and not back the way the packet came", link.Name)
		c.trace.doubt(f.where, what, advice)
	}
}
