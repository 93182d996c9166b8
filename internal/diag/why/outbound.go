package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// outboundCheck tests whether packets really leave the host, and whether replies come back.
type outboundCheck struct{ state }

// locateQueryLoss uses the container's neighbour table and the host's conntrack table to find how far an unanswered DNS
// query got, when no rule explains the loss. affectsAll is true if the cause affects other destinations too.
func (oc outboundCheck) locateQueryLoss(
	ctx context.Context, e *engine.Engine, query diag.Query,
) (_ diag.Obstacle, affectsAll bool) {
	if !query.From.IsValid() {
		return diag.Obstacle{What: "no query could be sent: " + query.Err.Error(), Fix: adviseContainerRoutes(oc.packet.container.Called())}, false
	}

	// If the namespace cannot be read, no neighbour matches, and conntrack decides below.
	namespace, _ := survey.Look(ctx, oc.packet.container.NamespacePath())
	route := oc.packet.senderRoute
	hop := cmp.Or(route.Gateway, query.To.Addr())
	hopIsSilent := slices.ContainsFunc(namespace.Neighbors, func(n survey.Neighbor) bool {
		return n.Address == hop && (n.State == "INCOMPLETE" || n.State == "FAILED")
	})
	if hopIsSilent {
		return diag.Obstacle{
			What: fmt.Sprintf("the container's next hop %s does not answer ARP or neighbour discovery on %s", hop,
				route.Link),
			Fix: "check the container's routes, and the bridge or the switch port behind that interface",
		}, true
	}

	// replyAddress is where conntrack expects the reply: the query's source after any SNAT.
	replyAddress, replied, err := survey.ReplyTo(ctx, e.HostNamespace(), query.From, query.To)
	bypassesHost := oc.packet.inLink == "" // as on a macvlan network
	tracked := replyAddress.IsValid()
	lacksSNAT := replyAddress == query.From.Addr()
	fromDockerBridge := oc.Bridges[oc.packet.inLink] == nil // Bridges has only dnet's own

	switch {
	case err != nil || bypassesHost:
		return diag.Obstacle{
			What: "no reply comes, and how far the query gets is not measured",
			Fix:  "check the routers and firewalls on its way",
		}, false
	case !tracked:
		return diag.Obstacle{
			What: fmt.Sprintf("the host has no conntrack entry for the query: it does not arrive on link %q, "+
				"is not forwarded, or is not tracked, which NAT needs", oc.packet.inLink),
			Fix: "look for a rule that drops it or says notrack, and for a tc filter: nft list ruleset",
		}, false
	case replied:
		return diag.Obstacle{
			What: "the reply reaches the host, but not the container's socket",
			Fix:  "check the uplink's rp_filter, and the forward chains: nft list ruleset",
		}, false
	case lacksSNAT && fromDockerBridge:
		return diag.Obstacle{
			What: fmt.Sprintf("packets leave the host without NAT, from %s: "+
				"no masquerading rule of Docker's applies to bridge %q, as after a flush of the ruleset", replyAddress,
				oc.packet.inLink),
			Fix: "restart Docker, which writes its rules again: systemctl restart docker",
		}, true
	case lacksSNAT:
		return diag.Obstacle{
			What: fmt.Sprintf("packets leave the host without NAT, from %s, and no reply comes", replyAddress),
			Fix:  "route that subnet to this host, or let the network masquerade",
		}, false
	default:
		return diag.Obstacle{
			What: fmt.Sprintf("the query leaves the host from %s, and no reply comes", replyAddress),
			Fix:  "check that this address is the host's, and the firewalls on the way",
		}, false
	}
}

// checkGatewayARP sends ARP requests to the gateway of the host's route. If none is answered, it records a drop and
// returns false. It returns true if the test is needless or impossible.
func (oc outboundCheck) checkGatewayARP(e *engine.Engine) bool {
	route := oc.trace.routeTaken
	hasStaticEntry := slices.ContainsFunc(oc.Machine.Host.Neighbors, func(n survey.Neighbor) bool {
		return n.Address == route.Gateway && n.State == "PERMANENT"
	})
	if !route.Gateway.IsValid() || hasStaticEntry {
		return true
	}

	source := oc.HostAddress(route.Link, forIPv4)
	mac, err := survey.Claimant(e.HostNamespace(), route.Link, source, route.Gateway, nil, diag.ProbeTime)
	if err != nil || !mac.IsZero() { // no ARP request could be sent, or the gateway has answered
		return true
	}

	what := fmt.Sprintf("its gateway %s does not answer ARP on link %q", route.Gateway, route.Link)
	oc.trace.drop(diag.PlaceHost, what, "check that router, the link, and the gateway's address: ip route")
	return false
}

// confirmOutbound tests the path of a packet that leaves the host, without contacting its destination. The host's
// gateway must answer ARP. A sending container must also get a reply from an outside name server that answers the host.
// A failed test stops the packet, or makes the outcome doubtful if its cause may spare other destinations.
func (oc outboundCheck) confirmOutbound(ctx context.Context, o diag.Options) {
	e := o.Engine
	if oc.trace.outcome.end != leftHost {
		return
	}
	if oc.forWorker {
		oc.trace.doubt(diag.PlaceHost, "the way out is not tested for a worker's question", "ask on that host, or on an administrator host")
		return
	}
	if !oc.checkGatewayARP(e) {
		oc.trace.outcome.end = stopped
		return
	}

	if oc.packet.from != placeContainer {
		return
	}

	servers, walks := oc.serversOnSamePath(ctx, o)
	server := diag.FirstAnswering(ctx, e, servers)
	if !server.IsValid() { // no server answers the host, so the container's query would prove nothing
		return
	}

	query := diag.QueryServers(ctx, oc.packet.container.NamespacePath(), server)[0]
	if query.Answered() {
		oc.trace.pass(oc.packet.describeSender(),
			fmt.Sprintf("the host's name server %s answers it by the same route", server))
		return
	}

	cause, affectsAll := walks[server].outbound().locateQueryLoss(ctx, e, query)
	what := fmt.Sprintf("the name server %s answers the host, but not this container: %s", server, cause.What)
	if affectsAll {
		oc.trace.outcome.end = stopped
		oc.trace.drop(oc.packet.describeSender(), what, cause.Fix)
	} else {
		oc.trace.doubt(oc.packet.describeSender(), what, cause.Fix)
	}
}

// serversOnSamePath returns the outside name servers that the sending container may query over the same host links as
// the traced packet takes. It also returns the simulated query to each server.
func (oc outboundCheck) serversOnSamePath(ctx context.Context, o diag.Options) ([]netip.Addr, map[netip.Addr]*walk) {
	var servers []netip.Addr
	walks := make(map[netip.Addr]*walk)
	for _, server := range oc.OutsideServers(o) {
		w := newQueryWalk(oc.Scene, o, oc.packet.container, server)
		walks[server] = w
		if !oc.packet.matchesFamily(server) || w.mayBeCutOffOnPurpose(o.Engine.View()) {
			continue
		}
		if !w.containers().checkSender(ctx) { // the container's own firewall or VPN takes the query
			continue
		}

		w.sendPacket()
		sameLinks := w.packet.inLink == oc.packet.inLink && w.trace.routeTaken.Link == oc.trace.routeTaken.Link
		if w.trace.outcome.end == leftHost && sameLinks {
			servers = append(servers, server)
		}
	}
	return servers, walks
}
