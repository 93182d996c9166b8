package diag

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file measures outbound connectivity. The host's name server is the only machine outside the cluster that is known to expect packets
// from here. If it answers the host but not a container, the fault lies between the two, whatever it is.

const (
	// perExit and maxExits limit the containers whose outbound connectivity doctor tests.
	perExit, maxExits = 4, 16
	fixDefaultRoute   = "if the host should reach the outside, restore its default route: ip route add default via GATEWAY"
)

// anywhere returns an IPv4 address that only a default route covers (RFC 5737). Nothing is sent to it.
func anywhere() netip.Addr { return netip.AddrFrom4([4]byte{203, 0, 113, 251}) }

// routesAnywhere asks the kernel for an IPv4 default route, which a VPN has in a table of its own.
func (o Options) routesAnywhere() bool {
	way, err := survey.RouteOf(o.Engine.HostNamespace(), "", netip.Addr{}, anywhere())
	return err == nil && way.Link != ""
}

func (x *examination) hasDefaultRoute() bool {
	return x.defaultLink(false) != "" || x.options.routesAnywhere() || (x.defaultLink(true) != "" && !x.underlay.address.Is4())
}

// queryWalk prepares the trace of a DNS query from a container, or from the host if sb is nil.
func queryWalk(s *scene, o Options, sb *cnm.Sandbox, server netip.Addr) *walk {
	w := &walk{scene: s, options: o, egress: o.Engine.Inside().Egress, from: placeHost, protocol: netstate.UDP, destination: server, port: dnsPort}
	if sb != nil {
		w.from, w.container = placeContainer, sb
	}
	return w
}

// stoppedBy returns the step of a trace that drops the packet, if there is one.
func (w *walk) stoppedBy() obstacle {
	if i := slices.IndexFunc(w.steps, func(s httpapi.Step) bool { return s.Verdict == drop }); i >= 0 {
		return obstacle{w.steps[i].Where + ": " + w.steps[i].What, w.next}
	}
	return obstacle{}
}

// exit names the kind of the sender, and the network or bridge by which it leaves. It is empty if the sender is not meant to reach
// the destination, or may not be.
func (w *walk) exit(v *cnm.View) string {
	sb := w.container
	if sb.Access.Kind != "" || sb.Ingress || sb.NamespacePath() == "" || cnm.EgressOf(v, sb).Selected() {
		return ""
	}
	if ep, _, found := w.wayOut(w.destination); found {
		if n := w.networks[ep.NetworkID]; n == nil || n.Internal {
			return ""
		}
		return fmt.Sprint(sb.Namespace.Kind, " ", ep.NetworkID)
	}
	for _, own := range sb.Runtime.Uplink.Addresses() {
		way, _ := w.machine.Host.Way(own)
		if own.Is4() == w.destination.Is4() {
			return "runtime " + way.Link
		}
	}
	return ""
}

// outsideServers returns those of the host's name servers that are on other machines, IPv4 first.
func (s *scene) outsideServers(o Options) []netip.Addr {
	servers, _ := o.nameServers() // the check resolv-conf reports the error
	slices.SortStableFunc(servers, func(a, b netip.Addr) int { return cmp.Compare(a.BitLen(), b.BitLen()) })
	return slices.DeleteFunc(servers, func(a netip.Addr) bool {
		way, _ := s.machine.Host.Way(a)
		return !a.IsGlobalUnicast() || s.machine.Host.Local(a) || s.bridges[way.Link] != nil || s.holder(a) != nil
	})
}

// answering returns the first of the servers that answers the host, or zero.
func answering(ctx context.Context, e engine.Inside, servers []netip.Addr) netip.Addr {
	all := queryServers(ctx, e.HostNamespace(), servers...)
	if i := slices.IndexFunc(all, query.answered); i >= 0 {
		return servers[i]
	}
	return netip.Addr{}
}

// sampleExits groups the containers by their exit towards a destination, and returns a few of each group.
func (x *examination) sampleExits(to netip.Addr) (out [][]*cnm.Sandbox) {
	var exits []string
	for _, sb := range x.records.Sandboxes {
		exit := exitOf(x.scene, x.options, sb, to)
		switch i := slices.Index(exits, exit); {
		case exit != "" && i < 0:
			exits, out = append(exits, exit), append(out, []*cnm.Sandbox{sb})
		case i >= 0 && len(out[i]) < perExit:
			out[i] = append(out[i], sb)
		}
	}
	return out
}

// checkOutbound tests the host's gateway, and queries the host's name server from containers.
func (x *examination) checkOutbound(ctx context.Context, e engine.Inside) (out []complaint) {
	server := answering(ctx, e, x.outsideServers(x.options))
	exits := x.sampleExits(cmp.Or(server, anywhere()))
	if len(exits) == 0 {
		return nil
	}
	if found := silentGateway(x.scene, x.options); found.what != "" {
		out = append(out, warn(found.fix, "containers do not reach the outside: %s", found.what))
	}
	if len(exits) > maxExits {
		exits, out = exits[:maxExits], append(out, unchecked("outbound connectivity of %d further networks", len(exits)-maxExits))
	}
	found := make([][]complaint, len(exits))
	var group sync.WaitGroup
	for i, containers := range exits {
		group.Go(func() {
			for j := 0; j < len(containers) && found[i] == nil; j++ {
				found[i] = x.tryOutbound(ctx, containers[j], server)
			}
		})
	}
	group.Wait()
	if out = append(out, slices.Concat(found...)...); len(out) == 0 {
		out = x.checkChosenServers(e)
	}
	if !server.IsValid() {
		out = append(out, unchecked("no name server on another machine answers the host, so containers have sent no packet"))
	}
	return out
}

// tryOutbound returns the finding about one container. If server is zero, it looks only at the container's bridge.
func (x *examination) tryOutbound(ctx context.Context, sb *cnm.Sandbox, server netip.Addr) []complaint {
	if found := brokenBridge(x.scene, sb, cmp.Or(server, anywhere())); found.what != "" {
		return []complaint{warn(found.fix, "container %q has no outbound connectivity: %s", sb.Called(), found.what)}
	}
	if !server.IsValid() {
		return nil
	}
	cause, harmless := lostQuery(ctx, x.scene, x.options, sb, server)
	if cause.what == "" {
		return nil
	}
	say := warn
	if harmless {
		say = inform
	}
	return []complaint{say(cause.fix, "the name server %s answers the host, but not container %q: %s", server, sb.Called(), cause.what)}
}

// exitOf returns a key that is the same for containers whose packets to a destination leave the host in the same way. It is empty if
// the container is not meant to reach the destination.
func exitOf(s *scene, o Options, sb *cnm.Sandbox, to netip.Addr) string {
	return queryWalk(s, o, sb, to).exit(o.Engine.View())
}

// silentGateway returns an obstacle if the gateway of the host's default route does not answer ARP.
func silentGateway(s *scene, o Options) obstacle {
	w := queryWalk(s, o, nil, anywhere())
	w.fromHost()
	if w.leaves && !w.findsGateway(o.Engine.Inside()) {
		return w.stoppedBy()
	}
	return obstacle{}
}

// blockedOnHost returns the route, firewall rule or gateway that stops the host's own query to a name server, if any does.
func blockedOnHost(s *scene, o Options, server netip.Addr) obstacle {
	w := queryWalk(s, o, nil, server)
	w.fromHost()
	if w.leaves {
		w.findsGateway(o.Engine.Inside())
	}
	if w.noListener {
		return obstacle{}
	}
	return w.stoppedBy()
}

// brokenBridge returns an obstacle if the runtime's bridge by which a container reaches a destination is down.
func brokenBridge(s *scene, sb *cnm.Sandbox, to netip.Addr) obstacle {
	w := &walk{scene: s, destination: to}
	w.onItsBridge(sb)
	return w.stoppedBy()
}

// lostQuery queries a name server from a container, and returns the cause if no reply comes. The loss is harmless if the container
// may be on another segment than the host, as on a macvlan network.
func lostQuery(ctx context.Context, s *scene, o Options, sb *cnm.Sandbox, server netip.Addr) (cause obstacle, harmless bool) {
	w, e := queryWalk(s, o, sb, server), o.Engine.Inside()
	if !w.leavesSender(ctx) || w.undecided { // the container's own firewall or VPN is intended
		return obstacle{}, false
	}
	q := queryServers(ctx, sb.NamespacePath(), server)[0]
	if q.answered() || e.View().Sandbox(sb.ID) == nil {
		return obstacle{}, false
	}
	w.start()
	if w.arrived {
		w.followsRoutes(ctx, e)
	}
	if cause = w.stoppedBy(); cause.what != "" {
		return cause, false
	}
	cause, certain := w.whereItStops(ctx, e, q)
	return cause, !certain && w.in == ""
}

// whereItStops reads from the kernel how far a container's unanswered query got, when no rule explains the loss. The cause is
// certain if it applies to other destinations too.
func (w *walk) whereItStops(ctx context.Context, e engine.Inside, q query) (_ obstacle, certain bool) {
	const restart = "restart the container, or run: dnet repair"
	if !q.from.IsValid() {
		return obstacle{"the container has no route to it", restart}, true
	}
	space, _ := survey.Look(ctx, w.container.NamespacePath()) // without it, the host's conntrack still tells something
	way, _ := space.Way(q.to.Addr())
	hop := cmp.Or(way.Gateway, q.to.Addr())
	if slices.ContainsFunc(space.Neighbors, func(n survey.Neighbor) bool {
		return n.Address == hop && (n.State == "INCOMPLETE" || n.State == "FAILED")
	}) {
		return obstacle{
			fmt.Sprintf("the container's next hop %s does not answer ARP or neighbour discovery on %s", hop, way.Link),
			"check the container's routes, and the bridge or the switch port behind that interface",
		}, true
	}
	switch to, replied, err := survey.ReplyTo(ctx, e.HostNamespace(), q.from, q.to); {
	case err != nil || w.in == "":
		return obstacle{"the query leaves the container, and no reply comes", "check the routers and firewalls on its way"}, false
	case !to.IsValid():
		return obstacle{
			fmt.Sprintf("the query leaves the container, but the host does not forward it from link %q, or does not track it, which NAT needs", w.in),
			"look for a rule that drops it or says notrack, and for a tc filter: nft list ruleset",
		}, false
	case replied:
		return obstacle{"the reply reaches the host, which does not forward it to the container", "check the uplink's rp_filter, and the forward chains: nft list ruleset"}, false
	case to == q.from.Addr() && w.bridges[w.in] == nil:
		return obstacle{
			fmt.Sprintf("packets leave the host without NAT, from %s: Docker's masquerading rule for bridge %q is missing, as after a flush of the ruleset", to, w.in),
			"restart Docker, which writes its rules again: systemctl restart docker",
		}, true
	case to == q.from.Addr():
		return obstacle{fmt.Sprintf("packets leave the host without NAT, from %s, and no reply comes", to), "route that subnet to this host, or let the network masquerade"}, false
	default:
		return obstacle{fmt.Sprintf("the query leaves the host from %s, and no reply comes", to), "check that this address is the host's, and the firewalls on the way"}, false
	}
}

// checkDefaultRoute reports a host whose containers have a gateway, but which has none itself. A site without internet is no fault,
// so that is a warning only if all other hosts have one.
func (x *examination) checkDefaultRoute() []complaint {
	if x.options.Engine == nil || x.hasDefaultRoute() || len(x.sampleExits(anywhere())) == 0 {
		return nil
	}
	const message = "the host has no default route, so its containers reach only the networks that it has a route to"
	if len(x.cluster.peers) == 0 || slices.ContainsFunc(x.cluster.peers, func(p agent.Peer) bool { return !x.cluster.inquiries[p.ID].Routed }) {
		return []complaint{inform(fixDefaultRoute, message)}
	}
	return []complaint{warn(fixDefaultRoute, message+"; all other hosts have one")}
}

// findsGateway reports whether the router that gets the packet from the host answers ARP, or cannot be asked.
func (w *walk) findsGateway(e engine.Inside) bool {
	way := w.wayTaken
	if !way.Gateway.IsValid() || slices.ContainsFunc(w.machine.Host.Neighbors, func(n survey.Neighbor) bool { return n.Address == way.Gateway && n.State == "PERMANENT" }) {
		return true
	}
	if mac, err := survey.Claimant(e.HostNamespace(), way.Link, w.hostAddress(way.Link, false), way.Gateway, nil, probeTime); err != nil || !mac.IsZero() {
		return true
	}
	w.drop(placeHost, fmt.Sprintf("its gateway %s does not answer ARP on link %q", way.Gateway, way.Link), "", "check that router, the link, and the gateway's address: ip route")
	return false
}

// confirmOutbound looks for evidence that a packet which no rule stops does leave the host, and that replies come back.
func (w *walk) confirmOutbound(ctx context.Context, o Options) {
	e := o.Engine.Inside()
	if !w.leaves || !w.arrived || w.sharedOnly {
		return
	}
	if w.arrived = w.findsGateway(e); !w.arrived || w.from != placeContainer {
		return
	}
	traces := make(map[netip.Addr]*walk)
	servers := slices.DeleteFunc(w.outsideServers(o), func(server netip.Addr) bool { // a query must share the packet's way, and be allowed
		t := queryWalk(w.scene, o, w.container, server)
		traces[server] = t
		if w.fits(server) && t.exit(e.View()) != "" && t.leavesSender(ctx) {
			t.start()
		}
		return !t.leaves || t.in != w.in || t.wayTaken.Link != w.wayTaken.Link
	})
	server := answering(ctx, e, servers)
	if !server.IsValid() {
		return
	}
	q := queryServers(ctx, w.container.NamespacePath(), server)[0]
	if q.answered() {
		w.step(w.place(), fmt.Sprintf("the host's name server %s answers it by the same route", server), "", pass)
		return
	}
	cause, certain := traces[server].whereItStops(ctx, e, q)
	what := fmt.Sprintf("the name server %s answers the host, but not this container: %s", server, cause.what)
	w.arrived = !certain
	if certain {
		w.drop(w.place(), what, "", cause.fix)
	} else {
		w.doubt(w.place(), what, cause.fix)
	}
}
