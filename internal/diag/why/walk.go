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
	s := &snapshot{
		Scene:           scene,
		options:         o,
		remoteEndpoints: func(string) []*cluster.RemoteEndpoint { return nil },
	}

	return &walk{state: state{snapshot: s, packet: &p, trace: new(trace)}}
}

// sendPacket follows the packet from its sender until it arrives, is dropped or leaves the host. No real packet is
// sent.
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

// sendFromContainer follows the packet out of the sending container, along the route that checkSender has found.
// It sets the packet's source address, and the host link on which the packet arrives.
func (w *walk) sendFromContainer() {
	if w.packet.senderNamespace.Local(w.packet.destination) || w.sandboxAt(w.packet.destination) == w.packet.container {
		w.packet.source = w.packet.destination
		w.trace.receiver = w.packet.container
		what := fmt.Sprintf("%s is the container itself: the packet does not leave it", w.packet.destination)
		w.trace.arrive(w.packet.describeSender(), what)
		return
	}

	ep, hop := w.packet.exit, w.packet.senderRoute.Gateway
	if ep == nil {
		w.sendWithoutNetworkRoute()
		return
	}

	w.packet.source = cmp.Or(w.packet.source, w.packet.senderRoute.Source, addressLike(ep, w.packet.destination))
	if link := w.macvlanLink(ep); link.Name != "" {
		w.sendThroughParent(ep, link, hop) // macvlan and ipvlan networks have no policies
		return
	}

	if !w.policies().checkEgress() {
		return
	}
	if !hop.IsValid() { // the route has no gateway
		w.sendWithinNetwork(ep)
		return
	}

	what := fmt.Sprintf("sends from %s through its interface %q on network %q to the gateway %s",
		w.packet.source, cmp.Or(w.packet.senderRoute.Link, ep.Interface), w.NetworkName(ep.NetworkID), hop)
	w.trace.note(w.packet.describeSender(), what)
	if !w.Machine.Host.Local(hop) {
		w.trace.exitHost(w.packet.describeSender(),
			fmt.Sprintf("the gateway %s is not this host: the rest of the path depends on it", hop))
		return
	}

	w.packet.inLink = w.bridgeOf(ep)
	w.enterHostStack()
}

// sendWithoutNetworkRoute handles a destination to which none of the sender's dnet networks has a route. The packet
// leaves through the runtime's own bridge if the container is on one, and is dropped otherwise.
func (w *walk) sendWithoutNetworkRoute() {
	if !w.checkRuntimeBridge(w.packet.container) {
		return
	}
	if w.packet.senderRoute.Link != "" && w.tryRuntimeBridge() {
		return
	}

	sb := w.packet.container
	cause, advice := w.whyNoRoute(), w.packet.adviseRoutedNetwork()
	switch {
	case w.intendedExit(w.packet.destination) != nil || slices.ContainsFunc(sb.Runtime.Uplink.Addresses(), w.packet.isDestinationFamily):
		cause = "its networks give it one, which has been deleted or is overruled"
		advice = "restart the container, or run dnet repair; first " + adviseContainerRoutes(sb.Called())
	case w.packet.destination.Is6() && slices.ContainsFunc(w.Members[sb.ID], w.LacksGateway6):
		// The container has IPv6, but Docker's gateway bridge, which provides its default route, has none.
		cause, advice = w.GatewayWithoutIPv6(sb)
	}
	what := fmt.Sprintf("it has no route to %s: %s", w.packet.destination, cause)
	w.trace.drop(w.packet.describeSender(), what, advice)
}

// tryRuntimeBridge traces the packet along the default route that Docker gives a container on one of Docker's own
// bridges. It reports whether there is such a route, and if so makes the container's address on that bridge the
// packet's source.
func (w *walk) tryRuntimeBridge() bool {
	for _, address := range w.packet.container.Runtime.Uplink.Addresses() {
		route, found := w.Machine.Host.Way(address)
		if !found || !w.packet.isDestinationFamily(address) {
			continue
		}

		w.packet.source = address
		w.packet.inLink = route.Link
		what := fmt.Sprintf("sends from %s through its runtime's bridge %q, for which the runtime provides NAT",
			address, route.Link)
		w.trace.note(w.packet.describeSender(), what)

		// Egress policies are enforced on Docker's gateway bridge, but not on its other bridges.
		onGatewayBridge := w.packet.container.Runtime.Uplink.Gateway != ""
		if !onGatewayBridge || w.policies().checkEgress() {
			w.enterHostStack()
		}
		return true
	}
	return false
}

// whyNoRoute returns the reason why the sending container has no default route in the destination's IP family.
func (w *walk) whyNoRoute() string {
	if len(w.Members[w.packet.container.ID]) == 0 {
		return "it is not connected to any network"
	}
	if diag.HasOnlyInternalNetworks(w.options.Engine.View(), w.packet.container) {
		return "it is on internal networks only, which have no default route"
	}
	if w.packet.destination.Is6() {
		return "none of its networks has a gateway for IPv6"
	}
	return "none of its networks has a gateway for IPv4"
}

// sendWithinNetwork follows a packet from the sender's endpoint ep to a destination in the same subnet: the host, a
// container on another host, or a local container. It sets trace.bridgeCrossing for the notes on the fast path and,
// for a container on another host, trace.remote and trace.senderEndpoint.
func (w *walk) sendWithinNetwork(ep *cnm.Endpoint) {
	bridge := w.bridgeOf(ep)
	network := w.describeNetwork(ep.NetworkID)
	what := fmt.Sprintf("%s is on its own %s: it sends from %s through its interface %q",
		w.packet.destination, network, w.packet.source, cmp.Or(w.packet.senderRoute.Link, ep.Interface))
	w.trace.note(w.packet.describeSender(), what)

	if bridge != "" && w.Machine.Host.Local(w.packet.destination) {
		w.packet.inLink = bridge
		w.enterHostStack()
		return
	}
	if !w.firewall().checkBridge(bridge) {
		return
	}

	if bridge != "" {
		w.trace.bridgeCrossing = &bridgeCrossing{
			from:        ep,
			source:      w.packet.source,
			destination: w.packet.destination,
			step:        len(w.trace.steps),
		}
	}

	receiver := w.Holder(w.packet.destination)
	tunnelEnd := w.tunnelTo(ep.NetworkID, w.packet.destination)
	// Both a forwarding entry and the cluster's record of the remote endpoint (PlaceOf) must exist.
	onOtherHost := receiver == nil && tunnelEnd.IsValid() &&
		diag.PlaceOf(w.options.Engine, ep.NetworkID, w.packet.destination) != nil
	if onOtherHost {
		// The arrival is provisional: tracePath checks trace.remote with the other host.
		w.trace.arrive(network, w.describeTunnel(tunnelEnd))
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

	if receiver == nil || receiver.NetworkID != ep.NetworkID {
		w.dropAtUnusedAddress(ep.NetworkID)
		return
	}
	w.crossBridge(ep, receiver)
}

// crossBridge follows a packet from endpoint ep to another local endpoint of its network, unless they are isolated.
func (w *walk) crossBridge(ep, receiver *cnm.Endpoint) {
	bridge := w.bridgeOf(ep)
	network := w.describeNetwork(ep.NetworkID)

	// A network isolates its containers either by a firewall rule, which spares published ports, or by the kernel's
	// isolation of bridge ports.
	if isolate, found := w.LinkIntent(netstate.Isolate, w.PortOf(receiver).Name, forIPv4); found {
		w.trace.dropByRule(network, "its containers can reach only each other's published ports", isolate.String(),
			cmp.Or(w.advisePublishedPort(), "connect both to another network"))
		return
	}

	if w.PortOf(ep).Isolated && w.PortOf(receiver).Isolated {
		// The bridge itself drops the frame. The step names the firewall rule that stands for the same setting.
		rule := netstate.Intent{Kind: netstate.Separate, Link: bridge}
		w.trace.dropByRule(network,
			"its containers are isolated from each other (com.docker.network.bridge.enable_icc is false)",
			rule.String(),
			adviceEnableICC)
		return
	}

	rule := ""
	if allow, ok := w.findAllowRule(bridge, bridge); ok {
		rule = allow.String()
	}
	if w.Networks[ep.NetworkID] != nil && bridge != "" {
		w.trace.addStep(network, "its containers can reach each other over the bridge, on all ports", rule, pass)
	}
	w.reachEndpoint(receiver, sender{address: w.packet.source, neighbour: true})
}

// sendFromHost follows a packet that a host process sends. If the user gave no source address, it picks one as the
// kernel would.
func (w *walk) sendFromHost() {
	if w.Machine.Host.Local(w.packet.destination) {
		w.packet.source = cmp.Or(w.packet.source, w.packet.destination)
		w.enterHostStack()
		return
	}

	route, found := w.hostRoute()
	if w.dropIfUnreachableOverlay(route.Link) { // first, because it says more than "no route"
		return
	}
	if !found {
		w.dropUnrouted()
		return
	}

	if !w.packet.source.IsValid() {
		w.packet.source = w.HostAddress(route.Link, w.packet.destination.Is6())
	}
	w.enterHostStack()
}

// sendFromOutside follows a packet that another machine sends. If the source address is known, the packet is assumed to
// arrive on the link of the host's route back to that address.
func (w *walk) sendFromOutside() {
	if ep := w.Holder(w.packet.destination); ep != nil {
		if link := w.macvlanLink(ep); link.Name != "" {
			w.receiveThroughParent(ep, link)
			return
		}
	}

	w.packet.inLink = diag.OtherLink // the placeholder for an unknown external link
	what := "sends to the host"
	if w.packet.source.IsValid() {
		if returnRoute, found := w.Machine.Host.Way(w.packet.source); found {
			w.packet.inLink = returnRoute.Link
			w.doubtReversePath(returnRoute)
		}
		what = fmt.Sprintf("%s sends to the host, arriving on link %q", w.packet.source, w.packet.inLink)
	}

	w.trace.note(diag.PlaceOutside, what)
	w.enterHostStack()
}

// enterHostStack follows a packet that has reached the host's IP stack, or that the host itself sends. The packet is
// routed on, translated for a published port, or delivered to a host process.
func (w *walk) enterHostStack() {
	if !w.packet.isSentByHost() && w.packet.destination.IsLoopback() {
		rule := ""
		if loopback, ok := w.findLoopbackRule(w.packet.inLink); ok && w.packet.destination.Is4() {
			rule = loopback.String()
		}
		w.trace.dropByRule(diag.PlaceHost, "only the host itself can reach its loopback", rule,
			"use an address that is reachable from the source: dnet why FROM host:PORT")
		return
	}

	if w.packet.from == placeContainer && !w.packet.isSentByHost() && w.packet.source.IsValid() {
		// The host must route the replies back to the container.
		w.trace.routesToCheck = append(w.trace.routesToCheck, w.packet.source)
	}
	if !w.firewall().checkConnectionLimit(w.packet.inLink) {
		return
	}

	w.saveStateBeforeNAT()
	if !w.firewall().checkHostBeforeDNAT() || !w.checkFloatingAddress() {
		return
	}
	if !w.Machine.Host.Local(w.packet.destination) {
		w.routePacket()
		return
	}

	if w.packet.viaDockerPort { // checkHostBeforeDNAT has met Docker's DNAT rule
		w.followDockerPort(viaDNAT)
		return
	}
	if w.serviceAt != nil && w.tryServicePort() { // serviceAt is nil in the walk of a DNS query
		return
	}

	if publish, ok := w.findDNATRule(); ok {
		w.applyDNAT(publish)
		w.routePacket()
		return
	}
	w.deliverToHost()
}

// saveStateBeforeNAT saves the packet's source and output link, which later steps need as they were before NAT.
func (w *walk) saveStateBeforeNAT() {
	w.packet.sourceBeforeSNAT = w.packet.source
	w.packet.outLinkBeforeDNAT = ""
	if !w.Machine.Host.Local(w.packet.destination) {
		route, _ := w.Machine.Host.Way(w.packet.destination) // without a route, Link is empty
		w.packet.outLinkBeforeDNAT = cmp.Or(route.Link, diag.OtherLink)
	}
}

// applyDNAT rewrites the packet's destination by a published port's rule, and records the policies that guard the port.
func (w *walk) applyDNAT(publish netstate.Intent) {
	w.policies().inheritForBinding(w.findBinding(viaDNAT))
	w.policies().inheritForBinding(w.findBinding(viaProxy)) // a port may have both DNAT and a proxy

	offset := w.packet.port - publish.Port
	before := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	w.packet.destination = publish.Target
	w.packet.port = publish.TargetPort + offset
	w.packet.afterDNAT = true

	what := fmt.Sprintf("%s is a published port: the destination becomes %s",
		before, netip.AddrPortFrom(w.packet.destination, w.packet.port))
	w.trace.addStep(diag.PlaceHost, what, publish.String(), translate)
}

// findDNATRule returns the DNAT rule that matches the packet. A rule for a single port takes precedence over one for a
// range. After that, a rule for the exact host address takes precedence over a wildcard.
func (w *walk) findDNATRule() (netstate.Intent, bool) {
	if !w.packet.isSentByHost() && w.packet.source.IsValid() && w.packet.source.IsLinkLocalUnicast() {
		// The host does not forward from a link-local source; only the userland proxy can serve it.
		return netstate.Intent{}, false
	}
	if w.packet.destination.Is6() && w.packet.destination.IsLoopback() {
		return netstate.Intent{}, false // Linux routes nothing from ::1 to another link
	}

	precedence := []dnatRuleShape{
		{singlePort: true, exactAddress: true},
		{singlePort: true, exactAddress: false},
		{singlePort: false, exactAddress: true},
		{singlePort: false, exactAddress: false},
	}
	for _, shape := range precedence {
		matches := func(rule netstate.Intent) bool { return w.matchesDNATRule(rule, shape) }
		if rule, found := w.Intent(matches); found {
			return rule, true
		}
	}
	return netstate.Intent{}, false
}

// dnatRuleShape says how specific a DNAT rule is: for one port or a range, and for one host address or all.
type dnatRuleShape struct{ singlePort, exactAddress bool }

// matchesDNATRule reports whether a rule is a DNAT rule of the given shape that applies to the packet.
func (w *walk) matchesDNATRule(rule netstate.Intent, shape dnatRuleShape) bool {
	if rule.Kind != netstate.Publish || !w.packet.matchesPorts(rule) {
		return false
	}
	singlePort := rule.Port == rule.PortEnd
	if singlePort != shape.singlePort || rule.Is6() != w.packet.destination.Is6() {
		return false
	}
	if w.packet.destination.IsLoopback() && !w.reachedByLoopback(rule.Target) {
		return false
	}

	if shape.exactAddress {
		return rule.Host == w.packet.destination
	}
	return rule.Wildcard()
}

// checkAccessSandbox checks a packet that is sent through an access sandbox, which connects the host or a WireGuard
// peer to container networks. Such a sandbox forwards only to its own networks. For any other destination,
// checkAccessSandbox records a drop. It reports whether the trace continues.
func (w *walk) checkAccessSandbox() bool {
	if w.packet.from != placeContainer || !isAccessSandbox(w.packet.container) {
		return true
	}

	// The host's address on a network lies within that network's subnet, so rule it out first.
	toHostAddress := slices.ContainsFunc(w.Records.Networks, func(n *cnm.Network) bool {
		return slices.Contains(n.HostAddresses(), w.packet.destination)
	})
	if toHostAddress {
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

// describeTunnel says how a frame gets to the destination container. tunnelEnd is the tunnel's address and port on that
// container's host.
func (w *walk) describeTunnel(tunnelEnd netip.AddrPort) string {
	host := tunnelEnd.Addr().String()
	if c, found := w.containerAt(w.packet.destination); found && w.hostName(c.host) != "" {
		host = fmt.Sprintf("host %q", w.hostName(c.host))
	}

	port := strconv.Itoa(int(tunnelEnd.Port()))
	encryption := ""
	if netstate.EncryptedHosts().Contains(tunnelEnd.Addr()) {
		route, _ := w.Machine.Host.Way(tunnelEnd.Addr())
		port = fmt.Sprintf("%d or %d", cluster.OtherPort, cluster.EncryptedPort)
		encryption = fmt.Sprintf(" encrypted by the link %q,", route.Link)
	}

	return fmt.Sprintf("the address belongs to a container on another host: "+
		"the frame is tunnelled to %s,%s over UDP port %s, which firewalls on the path must allow", host, encryption,
		port)
}
