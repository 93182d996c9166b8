package why

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// deliverToHost handles a packet addressed to the host itself, which the userland proxy or a host process receives.
func (w *walk) deliverToHost() {
	if w.packet.protocol == diag.AnyICMP {
		if w.firewall().checkHostAfterDNAT(w.packet.inLink, "") {
			w.trace.arrive(diag.PlaceHost, fmt.Sprintf("%s is the host's own address", w.packet.destination))
		}
		return
	}
	if b, ep := w.findBinding(true); b != nil {
		w.followUserlandProxy(b, ep)
		return
	}

	at := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	if b, ep := w.findBinding(false); b != nil {
		what := fmt.Sprintf("%s is published for endpoint %q, but is not reachable on this path: nothing answers",
			at, ep.Name)
		w.trace.drop(diag.PlaceHost, what,
			"list the addresses on which it is published: "+shellcmd.Line("dnet port",
				w.Sandboxes[ep.SandboxID].Called()))
		return
	}

	if !slices.ContainsFunc(w.Machine.Sockets, w.packet.socketMatcher(at)) {
		w.dropAtClosedPort(at)
		return
	}
	if !w.firewall().checkHostAfterDNAT(w.packet.inLink, "") || !w.policies().checkProxyFilter() ||
		w.tryRuntimeProxy() {
		return
	}
	w.trace.arrive(diag.PlaceHost, fmt.Sprintf("a host process listens on %s; it sees %s", at, w.packet.sourceText()))
}

// followUserlandProxy follows a connection that the userland proxy relays to a container.
func (w *walk) followUserlandProxy(b *cnm.PortBinding, ep *cnm.Endpoint) {
	if !w.firewall().checkHostAfterDNAT(w.packet.inLink, "") {
		return
	}

	target := netip.AddrPortFrom(b.IP, b.Port+(w.packet.port-b.HostPort))
	what := fmt.Sprintf("the userland proxy accepts it and relays it to %s from the host's address", target)
	w.trace.addStep(diag.PlaceHost, what, "", translate)
	w.policies().inheritForBinding(b, ep)

	if !w.packet.source.IsLoopback() {
		w.packet.proxyClient = &sender{address: w.packet.source}
	}

	w.packet.source = w.HostAddress(w.bridgeOf(ep), b.IP.Is6())
	w.packet.inLink = ""
	w.packet.destination = target.Addr()
	w.packet.port = target.Port()
	w.routePacket()
}

// dropAtClosedPort ends the trace at a host port on which no process listens.
func (w *walk) dropAtClosedPort(at netip.AddrPort) {
	w.trace.outcome.end = closedHostPort
	if w.dropIfPublishedDifferently() {
		return
	}

	if len(w.unusableNetworks) > 0 {
		w.trace.drop(diag.PlaceHost,
			fmt.Sprintf("nothing listens on %s; this host cannot use these networks, "+
				"and does not serve their published ports: %s", at, strings.Join(w.unusableNetworks, ", ")),
			"find the cause: dnet doctor")
		return
	}

	what := fmt.Sprintf("%s is a host address, but the port is not published and no process listens on it", at)
	if other, found := w.packet.findSocketOnPort(w.Machine.Sockets, w.packet.port); found {
		what += fmt.Sprintf("; the port is bound only on %s", other)
	}

	w.trace.drop(diag.PlaceHost, what,
		fmt.Sprintf("list the host's listening sockets: ss %s; or publish a container port on it: "+
			"dnet run --publish %d:PORT", w.packet.listenerFlags(), w.packet.port))
}

// routePacket decides by which link the packet leaves the host.
func (w *walk) routePacket() {
	route, found := w.hostRoute()
	w.trace.routeTaken = route
	if w.dropIfUnreachableOverlay(route.Link) || !w.checkRuntimeBridge(w.receiverOnRuntimeBridge()) {
		return
	}
	if !found {
		w.dropUnrouted()
		return
	}

	ep := w.Holder(w.packet.destination)
	if ep != nil && w.macvlanLink(ep).Name != "" {
		if why := w.whyParentBlocks(ep, route.Link); why != "" {
			w.trace.drop(diag.PlaceHost, why, adviseContainerSource(w.NetworkName(ep.NetworkID)))
			return
		}
	} else if ep != nil && w.bridgeOf(ep) != route.Link {
		advice := adviseContainerSource(w.NetworkName(ep.NetworkID))
		if w.describeMissingAddress() == "" {
			advice = "check the network's bridge and routes: dnet doctor"
		}
		what := fmt.Sprintf("its route to %s goes through link %q, not to network %q%s",
			w.packet.destination, route.Link, w.NetworkName(ep.NetworkID), w.describeMissingAddress())
		w.trace.drop(diag.PlaceHost, what, advice)
		return
	}

	if !w.dropIfOnForeignBridge(route) {
		w.filterAndSend(route.Link)
	}
}

// filterAndSend follows a packet through the host's firewall to a link.
func (w *walk) filterAndSend(out string) {
	if w.packet.inLink != "" &&
		(!w.firewall().checkIPForwarding(w.packet.inLink, out) || !w.firewall().checkForwardRules(out)) {
		return
	}
	if w.packet.inLink != "" && w.packet.servicePacket != nil && !w.firewall().checkDockerRules() {
		return
	}
	if w.firewall().checkHostAfterDNAT(w.packet.inLink, out) {
		w.sendOnLink(out)
	}
}

// dropIfUnreachableOverlay reports whether the packet's destination is in an overlay network and cannot be reached
// through the given link. If so, it records the packet as dropped.
func (w *walk) dropIfUnreachableOverlay(link string) bool {
	n, inside := w.networkContaining(w.packet.destination)
	if ep := w.Holder(w.packet.destination); !inside || n.TunnelID == 0 || (ep != nil && w.bridgeOf(ep) == link) {
		return false
	}
	if n.OneInterface() {
		w.dropAtOneInterfaceNetwork(n)
		return true
	}

	what := fmt.Sprintf("%s is an address of network %q, which only its own containers can reach",
		w.packet.destination, n.Name)
	w.trace.drop(diag.PlaceHost, what,
		adviseContainerSource(n.Name)+"; or enable host access: "+shellcmd.Line("dnet network update --host-access",
			n.Name))
	return true
}

// describeMissingAddress returns an explanation to append to the "no route" message if the host has no address on the
// destination container's network. Otherwise it returns "".
func (w *walk) describeMissingAddress() string {
	ep := w.Holder(w.packet.destination)
	if ep == nil {
		return ""
	}
	n := w.Networks[ep.NetworkID]
	if n != nil && !w.HostAddress(diag.BridgeOf(w.Records, n).Name, w.packet.destination.Is6()).IsValid() {
		return fmt.Sprintf(": it has no address on network %q", n.Name)
	}
	return ""
}

// sendOnLink traces a packet that the host sends out of the given link, and applies any masquerading.
func (w *walk) sendOnLink(out string) {
	from := sender{address: w.packet.source}
	w.applySNAT(out)
	if w.packet.inLink == out && w.hasBridgeNetfilter() {
		// A bridged hairpin packet is masqueraded after the policy check, so policies see its original source.
		from.neighbour = true
	} else {
		from.address = w.packet.source
	}

	ep := w.Holder(w.packet.destination)
	if w.Bridges[out] != nil || w.receiverOnRuntimeBridge() != nil {
		w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.destination)
	}
	if ep != nil {
		w.reachEndpoint(ep, from)
		return
	}

	if n := w.Bridges[out]; n != nil {
		w.dropAtUnusedAddress(n.ID)
		return
	}

	if sb := w.receiverOnRuntimeBridge(); sb != nil {
		if w.policies().checkRuntimeBridgeIngress(from) {
			w.trace.receiver = sb
			w.trace.arrive(fmt.Sprintf("container %q", sb.Called()),
				fmt.Sprintf("it is reached at %s, through its runtime's bridge %q", w.packet.destination, out))
		}
		return
	}

	what := fmt.Sprintf("it leaves the host through link %q; the destination sees %s", out, w.packet.sourceText())
	if w.packet.container != nil && slices.Contains(w.packet.container.Runtime.Uplink.Addresses(), w.packet.source) {
		what = fmt.Sprintf("it leaves the host through link %q, with the source that its runtime's NAT gives it", out)
	} else if _, hidden := w.networkContaining(w.packet.source); hidden {
		what += ", and needs a return route through this host"
	}
	w.trace.exitHost(diag.PlaceHost, what)
}

// reachEndpoint records that the traced packet arrives at the container of endpoint ep, if that container's ingress
// policies allow the packet.
func (w *walk) reachEndpoint(ep *cnm.Endpoint, from sender) {
	if !w.policies().checkIngress(ep, from) {
		return
	}
	w.trace.receiver = w.Sandboxes[ep.SandboxID]
	at := w.packet.destination.String()
	if w.packet.port != 0 {
		at = netip.AddrPortFrom(w.packet.destination, w.packet.port).String()
	}
	what := fmt.Sprintf("it is reached at %s, and sees %s", at, w.packet.sourceText())
	w.trace.arrive(fmt.Sprintf("container %q", w.trace.receiver.Called()), what)
}

// applySNAT applies source NAT to the traced packet, as our postrouting rules would.
func (w *walk) applySNAT(out string) {
	if !w.packet.source.IsValid() {
		return
	}

	change := func(to netip.Addr, what string, i netstate.Intent) {
		if to.IsValid() && to != w.packet.source {
			w.trace.addStep(diag.PlaceHost,
				fmt.Sprintf("%s: the source becomes %s instead of %s", what, to, w.packet.source),
				i.String(), translate)
			w.packet.source = to
		}
	}
	ipv6 := w.packet.source.Is6()
	if i, ok := w.LinkIntent(netstate.Loopback, out, false); ok && w.packet.source.Is4() &&
		w.packet.source.IsLoopback() {
		change(w.HostAddress(out, ipv6), "it comes from the host's loopback", i)
		return
	}

	if w.needsHairpinNAT(out) {
		to := w.HostAddress(out, ipv6)
		w.trace.addStep(diag.PlaceHost,
			fmt.Sprintf("it returns to its runtime's bridge (hairpin NAT): the source becomes %s instead of %s",
				to, w.packet.source), "", translate)
		w.packet.source = to
		return
	}

	own, isOwn := w.Intent(func(i netstate.Intent) bool {
		return i.Kind == netstate.Hairpin && i.Link == out && i.Prefix.Contains(w.packet.source)
	})
	if isOwn && w.packet.afterDNAT {
		change(w.HostAddress(out, ipv6),
			"it returns to its source network, so replies must pass through the host (hairpin NAT)", own)
	}

	if isOwn {
		return
	}

	masquerade, ok := w.Intent(func(i netstate.Intent) bool {
		return i.Kind == netstate.Masquerade && i.Prefix.Contains(w.packet.source)
	})
	if !ok {
		return
	}
	if masquerade.Source.IsValid() {
		change(masquerade.Source, "the network uses SNAT with a fixed address", masquerade)
		return
	}
	change(w.HostAddress(out, ipv6), "the network is masqueraded", masquerade)
}

// dropIfPublishedDifferently ends the trace if a container publishes the packet's port, but for another protocol or
// address.
func (w *walk) dropIfPublishedDifferently() bool {
	for _, sb := range w.Records.Sandboxes {
		var same []cnm.PortBinding
		for _, b := range w.PublishedBy(sb) {
			if b.HostPorts().Contains(w.packet.port) {
				same = append(same, b)
			}
		}
		if len(same) == 0 || w.isHidden(sb.ID) {
			continue
		}

		only := "for " + netstate.Protocol(same[0].Protocol).String()
		i := slices.IndexFunc(same, func(b cnm.PortBinding) bool {
			return netstate.Protocol(b.Protocol) == w.packet.protocol
		})
		if i >= 0 {
			only = "on " + netip.AddrPortFrom(same[i].HostIP, w.packet.port).String()
		}

		if publisher, _ := w.findRuntimePublisher(); publisher == nil {
			what := fmt.Sprintf("no process listens on %s, and container %q publishes that port only %s",
				netip.AddrPortFrom(w.packet.destination, w.packet.port), sb.Called(), only)
			w.trace.drop(diag.PlaceHost, what,
				fmt.Sprintf("publish the port for %s on that address, or on all", w.packet.protocol))
			return true
		}
	}
	return false
}

// dropAtOneInterfaceNetwork ends the trace of a packet that the host routes to a network with one_interface, at an
// address that none of its own containers has.
func (w *walk) dropAtOneInterfaceNetwork(n *cnm.Network) {
	what := fmt.Sprintf("%s is an address of network %q, on which each host reaches only its own containers",
		w.packet.destination, n.Name)
	w.trace.drop(diag.PlaceHost, what,
		adviseContainerSource(n.Name)+"; or publish the port")
}
