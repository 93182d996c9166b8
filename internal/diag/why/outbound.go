package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// outboundCheck tests whether packets really leave the host, and whether replies come back.
type outboundCheck struct{ state }

// locateQueryLoss uses the neighbour table and conntrack to find how far a container's unanswered DNS query got, when
// no rule explains the loss. general is true if the cause affects other destinations too.
func (oc outboundCheck) locateQueryLoss(
	ctx context.Context, e engine.Inside, q diag.Query,
) (_ diag.Obstacle, general bool) {
	const restart = "restart the container, or run: dnet repair"
	if !q.From.IsValid() {
		return diag.Obstacle{What: "the container has no route to it", Fix: restart}, true
	}

	// Without it, the host's conntrack still tells something.
	space, _ := survey.Look(ctx, oc.packet.container.NamespacePath())
	route, _ := space.Way(q.To.Addr())
	hop := cmp.Or(route.Gateway, q.To.Addr())
	if slices.ContainsFunc(space.Neighbors, func(n survey.Neighbor) bool {
		return n.Address == hop && (n.State == "INCOMPLETE" || n.State == "FAILED")
	}) {
		return diag.Obstacle{
			What: fmt.Sprintf("the container's next hop %s does not answer ARP or neighbour discovery on %s", hop,
				route.Link),
			Fix: "check the container's routes, and the bridge or the switch port behind that interface",
		}, true
	}

	switch to, replied, err := survey.ReplyTo(ctx, e.HostNamespace(), q.From, q.To); {
	case err != nil || oc.packet.inLink == "":
		return diag.Obstacle{
			What: "the query leaves the container, and no reply comes",
			Fix:  "check the routers and firewalls on its way",
		}, false
	case !to.IsValid():
		return diag.Obstacle{
			What: fmt.Sprintf("the query leaves the container, but the host does not forward it from link %q, "+
				"or does not track it, which NAT needs", oc.packet.inLink),
			Fix: "look for a rule that drops it or says notrack, and for a tc filter: nft list ruleset",
		}, false
	case replied:
		return diag.Obstacle{
			What: "the reply reaches the host, which does not forward it to the container",
			Fix:  "check the uplink's rp_filter, and the forward chains: nft list ruleset",
		}, false
	case to == q.From.Addr() && oc.Bridges[oc.packet.inLink] == nil:
		return diag.Obstacle{
			What: fmt.Sprintf("packets leave the host without NAT, from %s: "+
				"Docker's masquerading rule for bridge %q is missing, as after a flush of the ruleset", to,
				oc.packet.inLink),
			Fix: "restart Docker, which writes its rules again: systemctl restart docker",
		}, true
	case to == q.From.Addr():
		return diag.Obstacle{
			What: fmt.Sprintf("packets leave the host without NAT, from %s, and no reply comes", to),
			Fix:  "route that subnet to this host, or let the network masquerade",
		}, false
	default:
		return diag.Obstacle{
			What: fmt.Sprintf("the query leaves the host from %s, and no reply comes", to),
			Fix:  "check that this address is the host's, and the firewalls on the way",
		}, false
	}
}

// checkGatewayARP reports whether the router that gets the packet from the host answers ARP, or cannot be asked.
func (oc outboundCheck) checkGatewayARP(e engine.Inside) bool {
	route := oc.trace.routeTaken
	if !route.Gateway.IsValid() || slices.ContainsFunc(oc.Machine.Host.Neighbors, func(n survey.Neighbor) bool {
		return n.Address == route.Gateway && n.State == "PERMANENT"
	}) {
		return true
	}

	mac, err := survey.Claimant(e.HostNamespace(), route.Link, oc.HostAddress(route.Link, false), route.Gateway, nil,
		diag.ProbeTime)
	if err != nil || !mac.IsZero() {
		return true
	}

	what := fmt.Sprintf("its gateway %s does not answer ARP on link %q", route.Gateway, route.Link)
	oc.trace.drop(diag.PlaceHost, what, "check that router, the link, and the gateway's address: ip route")
	return false
}

// confirmOutbound looks for evidence that a packet which no rule stops does leave the host, and that replies come back.
func (oc outboundCheck) confirmOutbound(ctx context.Context, o diag.Options) {
	e := o.Engine.Inside()
	if oc.trace.outcome.end != leftHost || oc.SharedOnly {
		return
	}
	if !oc.checkGatewayARP(e) {
		oc.trace.outcome.end = stopped
		return
	}

	if oc.packet.from != placeContainer {
		return
	}

	traces := make(map[netip.Addr]*walk)
	var servers []netip.Addr
	for _, server := range oc.OutsideServers(o) {
		t := newQueryWalk(oc.Scene, o, oc.packet.container, server)
		traces[server] = t
		if oc.packet.matchesFamily(server) && t.exitKey(e.View()) != "" && t.inside().checkSender(ctx) {
			t.sendPacket()
		}
		// A query must be allowed, and take the same path as the packet.
		if t.trace.outcome.end == leftHost && t.packet.inLink == oc.packet.inLink &&
			t.trace.routeTaken.Link == oc.trace.routeTaken.Link {
			servers = append(servers, server)
		}
	}

	server := diag.FirstAnswering(ctx, e, servers)
	if !server.IsValid() {
		return
	}

	q := diag.QueryServers(ctx, oc.packet.container.NamespacePath(), server)[0]
	if q.Answered() {
		oc.trace.addStep(oc.packet.describeSender(),
			fmt.Sprintf("the host's name server %s answers it by the same route", server), "", pass)
		return
	}

	cause, general := traces[server].outbound().locateQueryLoss(ctx, e, q)
	what := fmt.Sprintf("the name server %s answers the host, but not this container: %s", server, cause.What)
	if general {
		oc.trace.outcome.end = stopped
		oc.trace.drop(oc.packet.describeSender(), what, cause.Fix)
	} else {
		oc.trace.doubt(oc.packet.describeSender(), what, cause.Fix)
	}
}
