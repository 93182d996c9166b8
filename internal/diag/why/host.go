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
		if w.firewall().checkHostInput() {
			w.trace.arrive(diag.PlaceHost, fmt.Sprintf("%s is the host's own address", w.packet.destination))
		}
		return
	}
	if binding, ep := w.findBinding(viaProxy); binding != nil {
		w.followUserlandProxy(binding, ep)
		return
	}

	target := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	if binding, ep := w.findBinding(viaDNAT); binding != nil { // its DNAT rule has not matched the packet
		what := fmt.Sprintf("%s is published for endpoint %q, but is not reachable on this path: nothing answers",
			target, ep.Name)
		w.trace.drop(diag.PlaceHost, what,
			"list the addresses on which it is published: "+
				shellcmd.Line("dnet port", w.Sandboxes[ep.SandboxID].Called()))
		return
	}

	if !slices.ContainsFunc(w.Machine.Sockets, w.packet.socketMatcher(target)) {
		w.dropAtClosedPort(target)
		return
	}
	if !w.firewall().checkHostInput() || !w.policies().checkProxyFilter() {
		return
	}
	if w.tryRuntimeProxy() {
		return
	}
	w.trace.arrive(diag.PlaceHost,
		fmt.Sprintf("a host process listens on %s; it sees %s", target, w.packet.sourceText()))
}

// followUserlandProxy follows a connection that the userland proxy relays to a container. From here on, the
// packet describes the proxy's own connection, and packet.proxyClient has the original client.
func (w *walk) followUserlandProxy(binding *cnm.PortBinding, ep *cnm.Endpoint) {
	if !w.firewall().checkHostInput() {
		return
	}

	target := netip.AddrPortFrom(binding.IP, binding.Port+(w.packet.port-binding.HostPort))
	what := fmt.Sprintf("the userland proxy accepts it and relays it to %s from the host's address", target)
	w.trace.translate(diag.PlaceHost, what)
	w.policies().inheritForBinding(binding, ep)

	// Policies judge the original client, not the proxy. A loopback client is the exception: it counts as the bridge's
	// address, which becomes the source below.
	if !w.packet.source.IsLoopback() {
		w.packet.proxyClient = &sender{address: w.packet.source}
	}

	w.packet.source = w.HostAddress(w.bridgeOf(ep), binding.IP.Is6())
	w.packet.inLink = "" // the proxy is a host process
	w.packet.destination = target.Addr()
	w.packet.port = target.Port()
	w.routePacket()
}

// dropAtClosedPort ends the trace at a host port on which no process listens.
func (w *walk) dropAtClosedPort(target netip.AddrPort) {
	w.trace.outcome.end = closedHostPort
	if w.dropIfPublishedDifferently() {
		return
	}

	if len(w.unusableNetworks) > 0 {
		w.trace.drop(diag.PlaceHost,
			fmt.Sprintf("nothing listens on %s; this host cannot use these networks, "+
				"and does not serve their published ports: %s", target, strings.Join(w.unusableNetworks, ", ")),
			"find the cause: dnet doctor")
		return
	}

	what := fmt.Sprintf("%s is a host address, but the port is not published and no process listens on it", target)
	if other, found := w.packet.findSocketOnPort(w.Machine.Sockets, w.packet.port); found {
		what += fmt.Sprintf("; the port is bound only on %s", other)
	}

	w.trace.drop(diag.PlaceHost, what,
		fmt.Sprintf("list the host's listening sockets: ss %s; or publish a container port on it: "+
			"dnet run --publish %d:PORT", w.packet.listenerFlags(), w.packet.port))
}

// routePacket looks up the host's route for the packet, and follows the packet along it. It records a drop if there is
// no route, or if the route does not lead to the destination. It saves the route in trace.routeTaken.
func (w *walk) routePacket() {
	route, found := w.hostRoute()
	w.trace.routeTaken = route

	// These causes come first, because they say more than "no route".
	if w.dropIfUnreachableOverlay(route.Link) || !w.checkRuntimeBridge(w.receiverOnRuntimeBridge()) {
		return
	}
	if !found {
		w.dropUnrouted()
		return
	}

	if w.dropIfRouteMissesContainer(route.Link) || w.dropIfOnForeignBridge(route) {
		return
	}
	w.filterAndSend(route.Link)
}

// dropIfRouteMissesContainer ends the trace if the destination is a local container that cannot be reached through the
// link out. It reports whether it did.
func (w *walk) dropIfRouteMissesContainer(out string) bool {
	ep := w.Holder(w.packet.destination)
	if ep == nil {
		return false
	}

	network := w.NetworkName(ep.NetworkID)
	if w.macvlanLink(ep).Name != "" {
		reason := w.whyParentBlocks(ep, out)
		if reason == "" {
			return false
		}
		w.trace.drop(diag.PlaceHost, reason, adviseContainerSource(network))
		return true
	}
	if w.bridgeOf(ep) == out {
		return false
	}

	missingAddress := w.describeMissingAddress()
	advice := adviseContainerSource(network)
	if missingAddress == "" { // the host is on the network, so it should have a route there
		advice = "check the network's bridge and routes: dnet doctor"
	}
	what := fmt.Sprintf("its route to %s goes through link %q, not to network %q%s",
		w.packet.destination, out, network, missingAddress)
	w.trace.drop(diag.PlaceHost, what, advice)
	return true
}

// filterAndSend runs a routed packet through the host's firewall and, if it passes, sends it on the link out.
func (w *walk) filterAndSend(out string) {
	firewall := w.firewall()
	if !w.packet.isSentByHost() { // the host forwards it
		if !firewall.checkIPForwarding(w.packet.inLink, out) || !firewall.checkForwardRules(out) {
			return
		}
		if w.packet.isForServicePort() && !firewall.checkDockerRules() {
			return
		}
	}

	if firewall.checkHostAfterDNAT(w.packet.inLink, out) {
		w.sendOnLink(out)
	}
}

// dropIfUnreachableOverlay reports whether the packet's destination is in an overlay network and cannot be reached
// through the given link. If so, it records the packet as dropped.
func (w *walk) dropIfUnreachableOverlay(link string) bool {
	n, found := w.networkContaining(w.packet.destination)
	inOverlay := found && n.TunnelID != 0
	ep := w.Holder(w.packet.destination)
	linkLeadsToContainer := ep != nil && w.bridgeOf(ep) == link
	if !inOverlay || linkLeadsToContainer {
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

// sendOnLink applies any SNAT to a packet that the host sends on the link out, and follows it to its end: a container
// on a dnet network, an unused address there, a container on a runtime's bridge, or the outside.
func (w *walk) sendOnLink(out string) {
	policySource := sender{address: w.packet.source}
	w.applySNAT(out)
	if w.packet.inLink == out && w.hasBridgeNetfilter() {
		// A bridged hairpin packet is masqueraded after the policy check, so policies see its original source.
		policySource.neighbour = true
	} else {
		policySource.address = w.packet.source
	}

	if w.Bridges[out] != nil || w.receiverOnRuntimeBridge() != nil {
		// A routing rule may divert the packet from that bridge. checkKernelRoutes asks the kernel later.
		w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.destination)
	}
	if ep := w.Holder(w.packet.destination); ep != nil {
		w.reachEndpoint(ep, policySource)
		return
	}

	if n := w.Bridges[out]; n != nil {
		w.dropAtUnusedAddress(n.ID)
		return
	}

	if sb := w.receiverOnRuntimeBridge(); sb != nil {
		if w.policies().checkRuntimeBridgeIngress(policySource) {
			w.trace.receiver = sb
			w.trace.arrive(fmt.Sprintf("container %q", sb.Called()),
				fmt.Sprintf("it is reached at %s, through its runtime's bridge %q", w.packet.destination, out))
		}
		return
	}

	w.exitThrough(out)
}

// exitThrough ends the trace where the packet leaves the host on the link out, and says which source it then has.
func (w *walk) exitThrough(out string) {
	sb := w.packet.container
	fromRuntimeBridge := sb != nil && slices.Contains(sb.Runtime.Uplink.Addresses(), w.packet.source)

	what := fmt.Sprintf("it leaves the host through link %q; the destination sees %s", out, w.packet.sourceText())
	if fromRuntimeBridge {
		what = fmt.Sprintf("it leaves the host through link %q, with the source that its runtime's NAT gives it", out)
	} else if _, hasContainerSource := w.networkContaining(w.packet.source); hasContainerSource {
		what += ", and needs a return route through this host"
	}
	w.trace.exitHost(diag.PlaceHost, what)
}

// reachEndpoint records that the traced packet arrives at the container of endpoint ep, if that container's ingress
// policies allow the packet. The container then becomes trace.receiver.
func (w *walk) reachEndpoint(ep *cnm.Endpoint, from sender) {
	if !w.policies().checkIngress(ep, from) {
		return
	}
	w.trace.receiver = w.Sandboxes[ep.SandboxID]
	target := w.packet.destination.String()
	if w.packet.port != 0 {
		target = netip.AddrPortFrom(w.packet.destination, w.packet.port).String()
	}
	what := fmt.Sprintf("it is reached at %s, and sees %s", target, w.packet.sourceText())
	w.trace.arrive(fmt.Sprintf("container %q", w.trace.receiver.Called()), what)
}

// applySNAT applies source NAT to a packet that leaves on the link out, as our postrouting rules would. The first case
// that matches wins: a loopback source, hairpin NAT on a runtime's bridge or on ours, and the network's masquerading.
func (w *walk) applySNAT(out string) {
	if !w.packet.source.IsValid() { // an unspecified outside client, which none of the cases matches
		return
	}

	rewriteSource := func(to netip.Addr, what string, rule netstate.Intent) {
		if to.IsValid() && to != w.packet.source {
			w.trace.addStep(diag.PlaceHost,
				fmt.Sprintf("%s: the source becomes %s instead of %s", what, to, w.packet.source),
				rule.String(), translate)
			w.packet.source = to
		}
	}
	linkAddress := w.HostAddress(out, w.packet.source.Is6())

	fromLoopback := w.packet.source.Is4() && w.packet.source.IsLoopback()
	if rule, ok := w.findLoopbackRule(out); ok && fromLoopback {
		rewriteSource(linkAddress, "it comes from the host's loopback", rule)
		return
	}

	if w.needsHairpinNAT(out) {
		w.trace.translate(diag.PlaceHost,
			fmt.Sprintf("it returns to its runtime's bridge (hairpin NAT): the source becomes %s instead of %s",
				linkAddress, w.packet.source))
		w.packet.source = linkAddress
		return
	}

	hairpin, returnsToSourceNetwork := w.Intent(func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Hairpin && rule.Link == out && rule.Prefix.Contains(w.packet.source)
	})
	if returnsToSourceNetwork {
		if w.packet.afterDNAT { // other traffic that stays on the bridge keeps its source
			rewriteSource(linkAddress,
				"it returns to its source network, so replies must pass through the host (hairpin NAT)", hairpin)
		}
		return
	}

	masquerade, ok := w.Intent(func(rule netstate.Intent) bool {
		return rule.Kind == netstate.Masquerade && rule.Prefix.Contains(w.packet.source)
	})
	if !ok {
		return
	}
	if masquerade.Source.IsValid() {
		rewriteSource(masquerade.Source, "the network uses SNAT with a fixed address", masquerade)
		return
	}
	rewriteSource(linkAddress, "the network is masqueraded", masquerade)
}

// dropIfPublishedDifferently ends the trace if a container publishes the packet's port, but for another protocol or
// address. It reports whether it did.
func (w *walk) dropIfPublishedDifferently() bool {
	if publisher, _ := w.findRuntimePublisher(); publisher != nil {
		return false // the port is published for this very protocol and address
	}

	for _, sb := range w.Records.Sandboxes {
		var samePort []cnm.PortBinding
		for _, b := range w.PublishedBy(sb) {
			if b.HostPorts().Contains(w.packet.port) {
				samePort = append(samePort, b)
			}
		}
		if len(samePort) == 0 || w.isHidden(sb.ID) {
			continue
		}

		// If a binding has the right protocol, its address must be the wrong one.
		restriction := "for " + netstate.Protocol(samePort[0].Protocol).String()
		i := slices.IndexFunc(samePort, func(b cnm.PortBinding) bool {
			return netstate.Protocol(b.Protocol) == w.packet.protocol
		})
		if i >= 0 {
			restriction = "on " + netip.AddrPortFrom(samePort[i].HostIP, w.packet.port).String()
		}

		what := fmt.Sprintf("no process listens on %s, and container %q publishes that port only %s",
			netip.AddrPortFrom(w.packet.destination, w.packet.port), sb.Called(), restriction)
		w.trace.drop(diag.PlaceHost, what,
			fmt.Sprintf("publish the port for %s on that address, or on all", w.packet.protocol))
		return true
	}
	return false
}

// dropAtOneInterfaceNetwork ends the trace of a packet that the host routes to an overlay with the option
// one_interface. On such a network the host reaches only its local containers, and the destination is none of them.
func (w *walk) dropAtOneInterfaceNetwork(n *cnm.Network) {
	what := fmt.Sprintf("%s is an address of network %q, on which each host reaches only its own containers",
		w.packet.destination, n.Name)
	w.trace.drop(diag.PlaceHost, what,
		adviseContainerSource(n.Name)+"; or enable host access: "+shellcmd.Line("dnet network update --host-access", n.Name))
}
