package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// BlockedServers checks whether the host blocks a container's queries to all the given name servers. If so, it returns
// the obstacle for the first server, and otherwise the zero Obstacle.
func BlockedServers(s *diag.Scene, o diag.Options, sb *cnm.Sandbox, servers []netip.Addr) (first diag.Obstacle) {
	for _, server := range servers {
		w := newQueryWalk(s, o, sb, server)
		_, onDnetNetwork := w.networkContaining(server)
		isOutside := !onDnetNetwork && server.IsGlobalUnicast()
		meantToReach := isOutside && w.exitKey(o.Engine.View()) != ""
		if meantToReach {
			w.sendPacket()
		}

		// A closed host port proves nothing: this walk does not know the ports that services publish.
		obstacle := w.trace.firstObstacle()
		if obstacle.What == "" || w.trace.outcome.noListener() {
			return diag.Obstacle{}
		}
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

// exitKey returns a key that is equal for containers whose packets to the destination leave the host in the same way:
// by the same network or runtime bridge. It returns "" if the sender may be cut off on purpose, as by an internal
// network or an egress policy.
func (w *walk) exitKey(v *cnm.View) string {
	sb := w.packet.container
	isInfrastructure := isAccessSandbox(sb) || sb.Ingress
	if isInfrastructure || !cnm.IsConfigured(sb) || hasEgressPolicy(v, sb) {
		return ""
	}

	if ep, _, found := w.senderRoute(w.packet.destination); found {
		if n := w.Networks[ep.NetworkID]; n == nil || n.Internal {
			return ""
		}
		return fmt.Sprint(sb.Namespace.Kind, " ", ep.NetworkID)
	}

	for _, address := range sb.Runtime.Uplink.Addresses() {
		route, _ := w.Machine.Host.Way(address)
		if address.Is4() == w.packet.destination.Is4() {
			return "runtime " + route.Link
		}
	}
	return ""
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
	if w.trace.outcome.end == leftHost && !w.outbound().checkGatewayARP(o.Engine.Inside()) {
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
		w.outbound().checkGatewayARP(o.Engine.Inside()) // records a drop if the gateway is silent
	}
	if w.trace.outcome.noListener() { // the query gets through, to a closed port
		return diag.Obstacle{}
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
	e := o.Engine.Inside()
	if !w.inside().checkSender(ctx) || w.trace.outcome.certainty != certain {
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
		w.checkKernelRoutes(ctx, e)
	}
	if cause = w.trace.firstObstacle(); cause.What != "" {
		return cause, false
	}

	cause, affectsAll := w.outbound().locateQueryLoss(ctx, e, query)
	bypassesHost := w.packet.inLink == ""
	return cause, !affectsAll && bypassesHost
}
