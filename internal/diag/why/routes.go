package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// hostRoute returns the host's route for the packet, and whether there is one. For a local sender's packet to the
// outside it asks the kernel, which also knows the routing rules, the other tables and the blackholes. Otherwise it
// uses the snapshot of the main table.
func (w *walk) hostRoute() (survey.Route, bool) {
	mainRoute, found := w.Machine.Host.Way(w.packet.destination)
	_, onDnetNetwork := w.networkContaining(w.packet.destination)
	toContainer := onDnetNetwork || w.receiverOnRuntimeBridge() != nil
	toOutside := !toContainer && w.packet.destination.IsGlobalUnicast()
	if !toOutside || w.packet.from == diag.PlaceOutside {
		return mainRoute, found
	}
	if inLink, _ := w.Machine.Host.Link(w.packet.inLink); inLink.NoForwarding {
		// The kernel would find no route, and so hide the real cause, which checkIPForwarding reports.
		return mainRoute, found
	}

	source := w.packet.source
	if w.packet.isSentByHost() {
		source = netip.Addr{} // let the kernel choose
	}

	kernelRoute, err := survey.RouteOf(w.options.Engine.HostNamespace(), w.packet.inLink, source, w.packet.destination)
	if err == nil {
		return kernelRoute, kernelRoute.Link != "" // Link is empty if the kernel would discard the packet
	}
	return mainRoute, found
}

// dropUnrouted ends the trace because the host has no route for the packet.
func (w *walk) dropUnrouted() {
	what := fmt.Sprintf("it has no route to %s%s", w.packet.destination, w.describeMissingAddress())
	advice := w.packet.adviseHostRoutes()
	if _, inMainTable := w.Machine.Host.Way(w.packet.destination); inMainTable {
		what += ": a routing rule or a blackhole route discards the packet"
		advice = "check the host's rules and routes: ip rule; ip route show table all"
	}
	w.trace.drop(diag.PlaceHost, what, advice)
}

// checkRuntimeBridge reports whether the runtime's own bridge for a container, such as docker0, is up, has an
// address in the container's subnet, and has the container's port. If not, it ends the trace. It returns true if sb is nil.
func (w *walk) checkRuntimeBridge(sb *cnm.Sandbox) bool {
	if sb == nil {
		return true
	}

	address := sb.Runtime.Uplink.IPv4
	if w.packet.destination.Is6() {
		address = sb.Runtime.Uplink.IPv6
	}

	servesAddress := func(link survey.Link) bool {
		inSubnet := slices.ContainsFunc(link.Addresses, func(p netip.Prefix) bool { return p.Contains(address) })
		return link.Up && link.Kind == string(netstate.Bridge) && inSubnet
	}
	// Without an address of the packet's IP family there, the container does not use the bridge.
	if !address.IsValid() {
		return true
	}
	if slices.ContainsFunc(w.Machine.Host.Links, servesAddress) {
		broken := w.BrokenBridgePort(sb)
		if broken.What != "" {
			w.trace.drop(diag.PlaceHost, broken.What, broken.Fix)
		}
		return broken.What == ""
	}

	bridge := "Docker's bridge"
	hostVeth := sb.Runtime.Uplink.Gateway
	if port, _ := w.Machine.Host.Link(hostVeth); port.Master != "" {
		bridge += fmt.Sprintf(" %q", port.Master)
	}

	what := fmt.Sprintf("%s is down or has lost its address, so there is no route to the container's address %s",
		bridge, address)
	w.trace.drop(diag.PlaceHost, what,
		"restart Docker, and keep network managers away from its bridges: systemctl restart docker")
	return false
}

// dropIfOnForeignBridge ends the trace if the packet is routed to another program's bridge whose subnet covers the
// destination, but nothing on that bridge answers ARP for the address. It reports whether it did.
func (w *walk) dropIfOnForeignBridge(route survey.Route) bool {
	link, _ := w.Machine.Host.Link(route.Link)
	i := slices.IndexFunc(link.Addresses, func(p netip.Prefix) bool { return p.Contains(w.packet.destination) })
	inBridgeSubnet := link.Kind == string(netstate.Bridge) && i >= 0
	if !inBridgeSubnet || w.forWorker {
		return false
	}

	// Look only for a subnet that overlaps by accident. dnet's bridges, Docker's gateway bridge and the host's uplink
	// are meant to get the packet, and so is the bridge of a known container or of a DNAT target.
	isExpectedLink := w.Bridges[link.Name] != nil || link.Name == cnm.GatewayNetwork ||
		link.Name == w.DefaultLink(forIPv4)
	toKnownContainer := w.receiverOnRuntimeBridge() != nil || w.Holder(w.packet.destination) != nil
	if isExpectedLink || toKnownContainer || w.packet.afterDNAT {
		return false
	}

	mac, err := survey.Claimant(w.options.Engine.HostNamespace(), link.Name, link.Addresses[i].Addr(),
		w.packet.destination, nil, diag.ProbeTime)
	if err != nil || !mac.IsZero() { // no ARP request could be sent, or a machine has answered
		return false
	}

	what := fmt.Sprintf("its bridge %q has the subnet %s, and so takes the packet, but nothing there answers for %s",
		link.Name, link.Addresses[i].Masked(), w.packet.destination)
	w.trace.drop(diag.PlaceHost, what,
		"if that address is on another network, give the bridge another subnet; this lists Docker's: docker network ls")
	return true
}

// doubtReversePath adds a step if strict rp_filter would drop an outside client's packet. That happens if the packet
// arrives on the link with the destination address, while the route back to the client uses another link.
func (w *walk) doubtReversePath(returnRoute survey.Route) {
	link := diag.LinkWith(w.Machine.Host, w.packet.destination)
	asymmetric := link != "" && link != "lo" && link != returnRoute.Link
	if !asymmetric || !returnRoute.Gateway.Is4() { // rp_filter exists only for IPv4
		return
	}

	// Ask the kernel to route the packet as if it had arrived on that link. rp_filter's refusal is EXDEV.
	route, err := survey.RouteOf(w.options.Engine.HostNamespace(), link, w.packet.source, w.packet.destination)
	if errors.Is(err, syscall.EXDEV) || (err == nil && route.Link == "") {
		what := fmt.Sprintf("if it arrives on link %q, the strict rp_filter drops it, "+
			"because the route back to %s is on %q", link, w.packet.source, returnRoute.Link)
		w.trace.doubt(diag.PlaceHost, what,
			"allow asymmetric routes: sysctl -w "+shellcmd.Word("net/ipv4/conf/"+link+"/rp_filter=2"))
	}
}

// doubtHostReplyRoute adds a step if this host has no route for its replies to an outside client, or sends them by another link
// than the one with the address that the client has dialed, as it does when a VPN has the default route. The client then gets no
// reply, or one from another address. client is the zero Addr if the user has given none.
func (w *walk) doubtHostReplyRoute(client, dialed netip.Addr) {
	if w.packet.from != diag.PlaceOutside || w.trace.outcome != (outcome{end: arrived, certainty: certain}) {
		return
	}
	if w.doubtMissingReplyRoute(client, dialed) {
		return
	}

	inLink, _ := w.Machine.Host.Link(diag.LinkWith(w.Machine.Host, dialed))
	// An address on the loopback, a dummy link or a network's bridge does not tell on which link its packets arrive.
	isUplink := inLink.Name != "" && !inLink.Loop && inLink.Kind != "dummy" && w.Bridges[inLink.Name] == nil
	if !isUplink {
		return
	}

	who, advice := client.String(), fmt.Sprintf("route the replies of its connections by link %q; see the host's routes: ", inLink.Name)
	if !client.IsValid() {
		who, advice = "clients on the Internet", "for a nearer client, retry with its address; otherwise "+advice
		client = diag.AnywhereLike(dialed)
	}

	route, err := w.replyRoute(client, dialed)
	outLink, _ := w.Machine.Host.Link(route.Link)
	isNeighbour := slices.ContainsFunc(outLink.Addresses, func(p netip.Prefix) bool { return p.Contains(client) })
	if err != nil || route.Link == "" || route.Link == inLink.Name || isNeighbour { // a neighbour's packets arrive on its own link
		return
	}

	what := fmt.Sprintf("its routes send the replies to %s by link %q, as a VPN's do, and not back by link %q, which has the address %s",
		who, route.Link, inLink.Name, dialed)
	w.trace.doubt(diag.PlaceHost, what, advice+"ip rule; ip route show table all")
}

// doubtMissingReplyRoute adds a step if this host has no route to an outside client, and reports whether it did.
func (w *walk) doubtMissingReplyRoute(client, dialed netip.Addr) bool {
	if !w.Machine.Host.Local(dialed) { // the host routes for a container, which only its neighbours may expect
		return false
	}
	route, err := w.replyRoute(cmp.Or(client, diag.AnywhereLike(dialed)), dialed)
	if err != nil || route.Link != "" {
		return false
	}

	// A rule of the type unreachable fails a lookup as a missing route does, but the main table then has a route.
	if _, inMainTable := w.Machine.Host.Way(cmp.Or(client, diag.AnywhereLike(dialed))); inMainTable || route.Discard != "" {
		who := "clients on the Internet"
		if client.IsValid() {
			who = client.String()
		}
		what := fmt.Sprintf("a route or routing rule of the type %q discards the replies to %s", cmp.Or(route.Discard, "unreachable"), who)
		w.trace.doubt(diag.PlaceHost, what, "remove it, unless it is intended; see: ip rule; ip route show table all")
		return true
	}

	advice := "restore the host's default route; see: ip route"
	if dialed.Is6() {
		advice = "restore the host's IPv6 default route; forwarding turns router advertisements off, unless accept_ra is 2; see: ip -6 route"
	}

	if client.IsValid() {
		w.trace.doubt(diag.PlaceHost, fmt.Sprintf("it has no route for the replies to %s", client), advice)
	} else {
		w.trace.doubt(diag.PlaceHost, "it has no default route for the replies, so only clients on the networks that it has a route to get them",
			"for such a client, retry with its address; otherwise "+advice)
	}
	return true
}

// replyRoute asks the kernel for the route of the replies to an outside client. A container's reply is routed before NAT gives it
// the dialed address as its source, so a routing rule for that address applies only to the replies of a host process.
func (w *walk) replyRoute(client, dialed netip.Addr) (survey.Route, error) {
	namespace := w.options.Engine.HostNamespace()
	switch {
	case w.packet.afterDNAT && w.trace.routeTaken.Link != "":
		return survey.RouteOf(namespace, w.trace.routeTaken.Link, w.packet.destination, client)
	case w.packet.isForServicePort(): // the backends are on other hosts
		return survey.RouteOf(namespace, "", netip.Addr{}, client)
	}
	return survey.RouteOf(namespace, "", dialed, client)
}

// checkKernelRoutes asks the kernel whether it really routes the containers' addresses in trace.routesToCheck to their
// bridges, since the simulation knows only the main routing table. It records a drop for each route that leads
// elsewhere, and returns true if there is none.
func (w *walk) checkKernelRoutes(ctx context.Context, e *engine.Engine) bool {
	if len(w.trace.routesToCheck) == 0 {
		return true
	}
	detours, err := w.Detours(ctx, e, w.trace.routesToCheck...)
	if err != nil {
		w.trace.doubt(diag.PlaceHost, err.Error(), adviceRetry)
	}
	for _, detour := range detours {
		w.trace.drop(diag.PlaceHost, detour.String(), w.DetourAdvice(detour))
	}
	return len(detours) == 0
}
