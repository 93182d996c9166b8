package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// BlockedServers checks whether the host blocks a container's queries to all the given name servers. If so, it returns
// the obstacle for the first server, and otherwise the zero Obstacle. The queries are only simulated.
//
// A server counts as blocked only if the simulation drops the query on its way. A server that is not examined counts as
// reachable, and one reachable server is enough.
func BlockedServers(ctx context.Context, s *diag.Scene, o diag.Options, sb *cnm.Sandbox, servers []netip.Addr) (first diag.Obstacle) {
	for _, server := range servers {
		w := newQueryWalk(s, o, sb, server)
		_, onDnetNetwork := w.networkContaining(server)
		if onDnetNetwork || !server.IsGlobalUnicast() {
			// Only outside servers are examined: this walk does not follow VIPs, or packets to other hosts' containers.
			return diag.Obstacle{}
		}
		if w.mayBeCutOffOnPurpose(o.Engine.View()) || !w.containers().checkSender(ctx) { // then a drop is not a fault
			return diag.Obstacle{}
		}

		w.sendPacket()
		obstacle := w.trace.firstObstacle()
		if obstacle.What == "" { // nothing drops the query
			return diag.Obstacle{}
		}
		if w.trace.outcome.noListener() {
			// A closed host port proves nothing: this walk does not know the ports that services publish.
			return diag.Obstacle{}
		}

		// This server is blocked. Keep its obstacle only if it is the first.
		first = cmp.Or(first, diag.Obstacle{
			What: fmt.Sprintf("its queries do not reach its name server %s: %s", server, obstacle.What),
			Fix:  obstacle.Fix,
		})
	}
	return first
}

// newQueryWalk prepares the trace of a DNS query from a container, or from the host if sb is nil.
func newQueryWalk(s *diag.Scene, o diag.Options, sb *cnm.Sandbox, server netip.Addr) *walk {
	w := newWalk(s, o, packet{from: diag.PlaceHost, protocol: netstate.UDP, destination: server, port: diag.DNSPort})
	if sb != nil {
		w.packet.from = placeContainer
		w.packet.container = sb
	}
	return w
}

// mayBeCutOffOnPurpose reports whether the sender is not expected to reach the destination, for example because of an
// internal network or an egress policy.
func (w *walk) mayBeCutOffOnPurpose(v *cnm.View) bool { return w.exitKey(v) == "" }

// exitKey returns a key that is equal for containers whose packets to the destination leave the host in the same way:
// by the same network or runtime bridge. It returns "" if the sender may be cut off on purpose, as by an internal
// network or an egress policy.
func (w *walk) exitKey(v *cnm.View) string {
	sb := w.packet.container
	isInfrastructure := isAccessSandbox(sb) || sb.Ingress // a router, or a swarm's load balancer
	if isInfrastructure || mayLackRoutes(v, sb) || hasEgressPolicy(v, sb) {
		return ""
	}

	if ep := w.intendedExit(w.packet.destination); ep != nil {
		if n := w.Networks[ep.NetworkID]; n == nil || n.Internal {
			return ""
		}
		return fmt.Sprint(sb.Namespace.Kind, " ", ep.NetworkID)
	}

	// No dnet network has a route, which leaves the runtime's own bridge, such as docker0.
	for _, address := range sb.Runtime.Uplink.Addresses() {
		route, _ := w.Machine.Host.Way(address)
		if w.packet.isDestinationFamily(address) {
			return "runtime " + route.Link
		}
	}
	return ""
}

// mayLackRoutes reports whether Docker has yet to report a container's start. A container that has only
// Docker-managed networks is never marked as configured, so there the container's ID shows the report.
func mayLackRoutes(v *cnm.View, sb *cnm.Sandbox) bool {
	isOnOverlay := slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && n.TunnelID != 0
	})

	return !cnm.IsConfigured(sb) && (isOnOverlay || sb.Runtime.ID == "")
}

// ExitOf returns a key that is the same for containers whose packets to a destination leave the host in the same way.
// It is empty if the container is not meant to reach the destination.
func ExitOf(s *diag.Scene, o diag.Options, sb *cnm.Sandbox, to netip.Addr) string {
	return newQueryWalk(s, o, sb, to).exitKey(o.Engine.View())
}

// SilentGateway returns an obstacle if the gateway of the host's default route does not answer ARP.
func SilentGateway(s *diag.Scene, o diag.Options) diag.Obstacle {
	w := newQueryWalk(s, o, nil, diag.Anywhere())
	w.sendFromHost()
	if w.trace.outcome.end == leftHost && !w.outbound().checkGatewayARP(o.Engine) {
		return w.trace.firstObstacle()
	}
	return diag.Obstacle{}
}

// BlockedOnHost returns the route, firewall rule or gateway that stops the host's own query to a name server, if any
// does.
func BlockedOnHost(s *diag.Scene, o diag.Options, server netip.Addr) diag.Obstacle {
	w := newQueryWalk(s, o, nil, server)
	w.sendFromHost()
	if w.trace.outcome.end == leftHost {
		w.outbound().checkGatewayARP(o.Engine) // records a drop if the gateway is silent
	}
	if w.trace.outcome.noListener() { // the query gets through, to a closed port
		return diag.Obstacle{}
	}
	return w.trace.firstObstacle()
}

// BlockedPing returns the route or firewall rule, of a container or of this host, that stops the container's ping to an
// address on its own network. The ping is only simulated.
func BlockedPing(ctx context.Context, s *diag.Scene, o diag.Options, sb *cnm.Sandbox, to netip.Addr) diag.Obstacle {
	w := newWalk(s, o, packet{from: placeContainer, container: sb, protocol: diag.AnyICMP, destination: to})
	w.remoteEndpoints = o.Engine.Elsewhere
	if w.containers().checkSender(ctx) {
		w.sendPacket()
	}
	return w.trace.firstObstacle()
}

// BrokenBridge returns an obstacle if the runtime's bridge by which a container reaches a destination is down.
func BrokenBridge(s *diag.Scene, sb *cnm.Sandbox, to netip.Addr) diag.Obstacle {
	w := newWalk(s, diag.Options{}, packet{destination: to})
	w.checkRuntimeBridge(sb) // records a drop if the bridge is down
	return w.trace.firstObstacle()
}

// LostQuery queries a name server from a container, and returns the cause if no reply comes. The loss is harmless if
// the container may be on another segment than the host, as on a macvlan network.
func LostQuery(
	ctx context.Context, s *diag.Scene, o diag.Options, sb *cnm.Sandbox, server netip.Addr,
) (cause diag.Obstacle, harmless bool) {
	w := newQueryWalk(s, o, sb, server)
	e := o.Engine
	if !w.containers().checkSender(ctx) || w.trace.outcome.certainty != certain {
		// The container's own firewall or VPN is intended.
		return diag.Obstacle{}, false
	}

	query := diag.QueryServers(ctx, sb.NamespacePath(), server)[0]
	removedMeanwhile := e.View().Sandbox(sb.ID) == nil
	if query.Answered() || removedMeanwhile {
		return diag.Obstacle{}, false
	}

	// Simulate the query, to find a rule or route that drops it.
	w.sendPacket()
	if w.trace.outcome.passes() {
		w.checkKernelRoutes(ctx, e) // records a drop if the kernel routes the replies elsewhere
	}
	if cause = w.trace.firstObstacle(); cause.What != "" {
		return cause, false
	}

	cause, affectsAll := w.outbound().locateQueryLoss(ctx, e, query)
	bypassesHost := w.packet.inLink == ""
	return cause, !affectsAll && bypassesHost
}
