package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// walk routes the first packet of a connection through this host, step by step. It evaluates our firewall rules
// (netstate.Intent) as the firewall backends do; docs/guides/firewall.md describes the rules.
type walk struct{ state }

func newWalk(scene *diag.Scene, o diag.Options, p packet) *walk {
	return &walk{state: state{snapshot: &snapshot{Scene: scene, options: o}, packet: &p, trace: new(trace)}}
}

func (w *walk) sendPacket() {
	switch w.packet.from {
	case placeContainer:
		w.sendFromContainer()
	case diag.PlaceHost:
		w.sendFromHost()
	default:
		w.sendFromOutside()
	}
}

func (w *walk) sendFromContainer() {
	if w.packet.destination.IsLoopback() || w.hasAddress(w.packet.container, w.packet.destination) {
		w.packet.source = w.packet.destination
		w.trace.receiver = w.packet.container
		what := fmt.Sprintf("%s is the container itself: the packet does not leave it", w.packet.destination)
		w.trace.arrive(w.packet.describeSender(), what)
		return
	}

	ep, hop, found := w.senderRoute(w.packet.destination)
	if !found && (!w.checkRuntimeBridge(w.packet.container) || w.tryRuntimeBridge()) {
		return
	}

	if !found {
		cause := w.whyNoRoute()
		cure := w.packet.adviseRoutedNetwork()
		if w.packet.destination.Is6() && slices.ContainsFunc(w.Members[w.packet.container.ID], w.LacksGateway6) {
			cause, cure = w.GatewayWithoutIPv6(w.packet.container)
		}
		w.trace.drop(w.packet.describeSender(), fmt.Sprintf("it has no route to %s: %s", w.packet.destination, cause),
			cure)
		return
	}

	for _, own := range diag.AddressesOf(ep) {
		if !w.packet.source.IsValid() && own.Addr().Is4() == w.packet.destination.Is4() {
			w.packet.source = own.Addr()
		}
	}
	if link := w.macvlanLink(ep); link.Name != "" {
		w.sendThroughParent(ep, link, hop)
		return
	}

	if !w.policies().checkEgress() {
		return
	}
	if !hop.IsValid() {
		w.sendWithinNetwork(ep)
		return
	}

	what := fmt.Sprintf("sends from %s through its interface %q on network %q to the gateway %s",
		w.packet.source, w.packet.interfaceOf(ep), w.NetworkName(ep.NetworkID), hop)
	w.trace.note(w.packet.describeSender(), what)
	if !w.Machine.Host.Local(hop) {
		w.trace.exitHost(w.packet.describeSender(),
			fmt.Sprintf("the gateway %s is not this host: the rest of the path depends on it", hop))
		return
	}

	w.packet.inLink = w.bridgeOf(ep)
	w.enterHostStack()
}

// tryRuntimeBridge traces the packet along the default route that Docker gives a container on one of Docker's own
// bridges. It reports whether there is such a route.
func (w *walk) tryRuntimeBridge() bool {
	for _, own := range w.packet.container.Runtime.Uplink.Addresses() {
		if route, found := w.Machine.Host.Way(own); found && own.Is4() == w.packet.destination.Is4() {
			w.packet.source = own
			w.packet.inLink = route.Link
			what := fmt.Sprintf("sends from %s through its runtime's bridge %q, for which the runtime provides NAT",
				own, route.Link)
			w.trace.note(w.packet.describeSender(), what)
			if w.packet.container.Runtime.Uplink.Gateway == "" || w.policies().checkEgress() {
				w.enterHostStack()
			}
			return true
		}
	}
	return false
}

func (w *walk) whyNoRoute() string {
	members := w.Members[w.packet.container.ID]
	if len(members) == 0 {
		return "it is not connected to any network"
	}

	family := "IPv4"
	internal := true
	if w.packet.destination.Is6() {
		family = "IPv6"
	}

	for _, ep := range members {
		n := w.Networks[ep.NetworkID]
		internal = internal && n != nil && n.Internal
	}
	if internal {
		return "it is on internal networks only, which have no default route"
	}
	return "none of its networks has a gateway for " + family
}

// sendWithinNetwork follows a packet to a destination on the sender's own network.
func (w *walk) sendWithinNetwork(ep *cnm.Endpoint) {
	n := w.Networks[ep.NetworkID]
	bridge := w.bridgeOf(ep)
	network := w.describeNetwork(ep.NetworkID)
	what := fmt.Sprintf("%s is on its own %s: it sends from %s through its interface %q",
		w.packet.destination, network, w.packet.source, w.packet.interfaceOf(ep))
	w.trace.note(w.packet.describeSender(), what)

	if bridge != "" && w.Machine.Host.Local(w.packet.destination) {
		w.packet.inLink = bridge
		w.enterHostStack()
		return
	}
	if !w.firewall().checkBridge(bridge) {
		return
	}

	to := w.Holder(w.packet.destination)
	if bridge != "" {
		w.trace.bridgeCrossing = &bridgeCrossing{
			from:        ep,
			source:      w.packet.source,
			destination: w.packet.destination,
			step:        len(w.trace.steps),
		}
	}

	host := w.tunnelTo(ep.NetworkID, w.packet.destination)
	if to == nil && host.IsValid() && diag.PlaceOf(w.options.Engine, ep.NetworkID, w.packet.destination) != nil {
		w.trace.arrive(network, w.describeTunnel(host))
		w.trace.remote = &diag.RemotePacket{
			Network:  ep.NetworkID,
			Address:  w.packet.destination,
			Source:   w.packet.source,
			Port:     w.packet.port,
			Protocol: w.packet.protocol,
		}
		w.trace.senderEndpoint = ep
		return
	}

	if to == nil || to.NetworkID != ep.NetworkID {
		w.dropAtUnusedAddress(ep.NetworkID)
		return
	}
	if isolate, is := w.LinkIntent(netstate.Isolate, w.PortOf(to).Name, false); is {
		w.trace.dropByRule(network, "its containers can reach only each other's published ports", isolate.String(),
			cmp.Or(w.advisePublishedPort(), "connect both to another network"))
		return
	}

	if w.PortOf(ep).Isolated && w.PortOf(to).Isolated {
		rule := netstate.Intent{Kind: netstate.Separate, Link: bridge}
		w.trace.dropByRule(network,
			"its containers are isolated from each other (com.docker.network.bridge.enable_icc is false)",
			rule.String(),
			adviceEnableICC)
		return
	}

	rule := ""
	if i, ok := w.findAllowRule(bridge, bridge); ok {
		rule = i.String()
	}
	if n != nil && bridge != "" {
		w.trace.addStep(network, "its containers can reach each other over the bridge, on all ports", rule, pass)
	}
	w.reachEndpoint(to, sender{address: w.packet.source, neighbour: true})
}

func (w *walk) sendFromHost() {
	local := w.Machine.Host.Local(w.packet.destination)
	switch {
	case local && !w.packet.source.IsValid():
		w.packet.source = w.packet.destination
	case !local:
		route, found := w.hostRoute()
		if w.dropIfUnreachableOverlay(route.Link) {
			return
		}
		if !found {
			w.dropUnrouted()
			return
		}
		if !w.packet.source.IsValid() {
			w.packet.source = w.HostAddress(route.Link, w.packet.destination.Is6())
		}
	}
	w.enterHostStack()
}

func (w *walk) sendFromOutside() {
	if ep := w.Holder(w.packet.destination); ep != nil {
		if link := w.macvlanLink(ep); link.Name != "" {
			w.receiveThroughParent(ep, link)
			return
		}
	}

	w.packet.inLink = diag.OtherLink
	target := w.packet.destination
	if w.packet.source.IsValid() {
		target = w.packet.source
	}
	if route, found := w.Machine.Host.Way(target); found && w.packet.source.IsValid() {
		w.packet.inLink = route.Link
		w.doubtReversePath(route)
	}

	what := "sends to the host"
	if w.packet.source.IsValid() {
		what = fmt.Sprintf("%s sends to the host, arriving on link %q", w.packet.source, w.packet.inLink)
	}

	w.trace.note(diag.PlaceOutside, what)
	w.enterHostStack()
}

// enterHostStack follows a packet that has reached the host's IP stack, or that the host itself sends.
func (w *walk) enterHostStack() {
	if w.packet.inLink != "" && w.packet.destination.IsLoopback() {
		rule := ""
		if i, ok := w.LinkIntent(netstate.Loopback, w.packet.inLink, false); ok && w.packet.destination.Is4() {
			rule = i.String()
		}
		w.trace.dropByRule(diag.PlaceHost, "only the host itself can reach its loopback", rule,
			"use an address that is reachable from the source: dnet why FROM host:PORT")
		return
	}

	if w.packet.from == placeContainer && w.packet.inLink != "" && w.packet.source.IsValid() {
		w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.source)
	}
	if !w.firewall().checkConnectionLimit(w.packet.inLink) || !w.firewall().checkHostBeforeDNAT() ||
		!w.checkFloatingAddress() {
		return
	}
	if !w.Machine.Host.Local(w.packet.destination) {
		w.routePacket()
		return
	}

	if w.packet.viaDockerPort {
		w.followDockerPort(false)
		return
	}
	if w.serviceAt != nil && w.tryServicePort() {
		return
	}

	if publish, ok := w.findDNATRule(); ok {
		w.policies().inheritForBinding(w.findBinding(false))
		w.policies().inheritForBinding(w.findBinding(true)) // a port may have both DNAT and a proxy
		offset := w.packet.port - publish.Port
		before := netip.AddrPortFrom(w.packet.destination, w.packet.port)
		w.packet.destination = publish.Target
		w.packet.port = publish.TargetPort + offset
		w.packet.afterDNAT = true
		what := fmt.Sprintf("%s is a published port: the destination becomes %s",
			before, netip.AddrPortFrom(w.packet.destination, w.packet.port))
		w.trace.addStep(diag.PlaceHost, what, publish.String(), translate)
		w.routePacket()
		return
	}
	w.deliverToHost()
}

// findDNATRule returns the DNAT rule that matches the packet. A rule for the exact host address takes precedence over a
// wildcard.
func (w *walk) findDNATRule() (netstate.Intent, bool) {
	if w.packet.inLink != "" && w.packet.source.IsValid() && w.packet.source.IsLinkLocalUnicast() {
		// The host does not forward from a link-local source; only the userland proxy can serve it.
		return netstate.Intent{}, false
	}
	if w.packet.destination.Is6() && w.packet.destination.IsLoopback() {
		return netstate.Intent{}, false // Linux routes nothing from ::1 to another link
	}

	fits := func(single, exact bool) func(netstate.Intent) bool {
		return func(i netstate.Intent) bool {
			if i.Kind != netstate.Publish || i.Protocol != w.packet.protocol || w.packet.port < i.Port ||
				w.packet.port > i.PortEnd {
				return false
			}
			if (i.Port == i.PortEnd) != single || i.Is6() != w.packet.destination.Is6() {
				return false
			}
			if w.packet.destination.IsLoopback() && !w.reachedByLoopback(i.Target) {
				return false
			}
			return (exact && i.Host == w.packet.destination) || (!exact && i.Wildcard())
		}
	}

	for _, route := range []struct{ single, exact bool }{{true, true}, {true, false}, {false, true}, {false, false}} {
		if i, ok := w.Intent(fits(route.single, route.exact)); ok {
			return i, true
		}
	}
	return netstate.Intent{}, false
}

// checkAccessSandbox checks a packet that is sent through an access sandbox, which connects the host or a WireGuard
// peer to container networks. Such a sandbox forwards only to its own networks. For any other destination,
// checkAccessSandbox records a drop. It reports whether the trace continues.
func (w *walk) checkAccessSandbox() bool {
	if w.packet.from != placeContainer || w.packet.container.Access.Kind == "" {
		return true
	}

	if slices.ContainsFunc(w.Records.Networks, func(n *cnm.Network) bool {
		return slices.Contains(n.HostAddresses(), w.packet.destination)
	}) {
		what := fmt.Sprintf("it forwards to containers and VIPs, and %s is the host's own address",
			w.packet.destination)
		w.trace.drop(w.packet.describeSender(), what, "")
		return false
	}

	if w.inNetworksOf(w.packet.container, w.packet.destination) {
		return true
	}

	what := fmt.Sprintf("it forwards only to its own networks, and %s is in none of them", w.packet.destination)
	w.trace.drop(w.packet.describeSender(), what, "see the networks of each peer: dnet peer ls")
	return false
}

// describeTunnel says how a frame gets to the destination container. end is the tunnel's address and port on that
// container's host.
func (w *walk) describeTunnel(end netip.AddrPort) string {
	host := end.Addr().String()
	port := strconv.Itoa(int(end.Port()))
	encryption := ""
	if c, known := w.containerAt(w.packet.destination); known && w.hostName(c.host) != "" {
		host = fmt.Sprintf("host %q", w.hostName(c.host))
	}
	if netstate.EncryptedHosts().Contains(end.Addr()) {
		route, _ := w.Machine.Host.Way(end.Addr())
		port = fmt.Sprintf("%d or %d", cluster.OtherPort, cluster.EncryptedPort)
		encryption = fmt.Sprintf(" encrypted by the link %q,", route.Link)
	}

	return fmt.Sprintf("the address belongs to a container on another host: "+
		"the frame is tunnelled to %s,%s over UDP port %s, which firewalls on the path must allow", host, encryption,
		port)
}
