package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// state is what the parts of one trace share. A [walk] routes the packet, and calls the other parts on its way.
type state struct {
	*snapshot
	packet *packet
	trace  *trace
}

// Each of these methods returns one part of the tracer. All parts work on the same packet and trace.

func (s state) lookup() nameLookup         { return nameLookup{state: s} }
func (s state) firewall() firewallCheck    { return firewallCheck{state: s} }
func (s state) policies() policyCheck      { return policyCheck{state: s} }
func (s state) containers() containerCheck { return containerCheck{state: s} }
func (s state) fastPath() fastPathCheck    { return fastPathCheck{state: s} }
func (s state) outbound() outboundCheck    { return outboundCheck{state: s} }
func (s state) annotate() annotator        { return annotator{state: s} }

// testClient returns the namespace and address from which to open test connections. It returns the zero client unless
// the source is this host or a local container with a usable namespace.
func (s state) testClient() client {
	switch {
	case s.packet.from == diag.PlaceHost:
		return client{
			namespace: s.options.Engine.HostNamespace(),
			address:   s.packet.source,
			where:     s.packet.describeSender(),
		}
	case s.packet.from == placeContainer && !isAccessSandbox(s.packet.container) &&
		s.packet.container.NamespacePath() != "":
		return client{
			namespace: s.packet.container.NamespacePath(),
			address:   s.packet.source,
			where:     s.packet.describeSender(),
		}
	}
	return client{}
}

// chainPacket describes the traced packet in the form needed to evaluate other programs' firewall chains. The in and
// out parameters name its input and output links; an empty name means the host itself.
func (s state) chainPacket(in, out string) survey.Packet {
	in = s.resolveInLink(in)
	isDnetLink := func(link string) bool {
		return s.Bridges[link] != nil || strings.HasPrefix(link, netstate.IngressLink)
	}

	p := survey.Packet{
		In:          in,
		Out:         out,
		IPv6:        s.packet.destination.Is6(),
		Protocol:    s.packet.protocol,
		Port:        s.packet.port,
		Source:      s.packet.source,
		Destination: s.packet.destination,
		Local:       out == "",
		Translated:  s.packet.afterDNAT,
		Service:     s.packet.afterDNAT && s.packet.isForServicePort(),
		Managed:     isDnetLink(in) || isDnetLink(out),
	}

	if p.IPv6 && p.Protocol == diag.AnyICMP {
		p.Protocol = diag.ICMPv6
	}
	return p
}

// resolveInLink returns the name of an input link. It replaces diag.OtherLink, the placeholder for an unknown external
// link, with the most likely one.
func (s state) resolveInLink(link string) string {
	if link == diag.OtherLink {
		return s.likelyExternalLink()
	}
	return link
}

// likelyExternalLink returns the link on which a client from outside most likely arrives, when its address is unknown.
// That is the link of the default route, or else a link with a host address, or else the placeholder diag.OtherLink.
func (s state) likelyExternalLink() string {
	ipv6 := s.packet.destination.Is6()
	hostAddress := s.HostAddress(anyExternalLink, ipv6)
	return cmp.Or(s.DefaultLink(ipv6), diag.LinkWith(s.Machine.Host, hostAddress), diag.OtherLink)
}

// hasBridgeNetfilter reports whether the IP firewall sees bridged packets of the packet's IP family.
func (s state) hasBridgeNetfilter() bool {
	if s.packet.destination.Is6() {
		return s.Machine.Sysctls[diag.KeyBridged6] == "1"
	}
	return s.Machine.Sysctls[diag.KeyBridged4] == "1"
}

// needsHairpinNAT reports whether a connection to a service's published port comes from the given runtime bridge, such
// as docker0, and DNAT sends it back to a backend there. The host must then masquerade it, or the backend's replies
// would bypass the host's NAT.
func (s state) needsHairpinNAT(bridge string) bool {
	sentToBackend := s.packet.isForServicePort() && s.packet.afterDNAT
	cameFromBridge := s.packet.inLink == bridge
	return sentToBackend && cameFromBridge && s.receiverOnRuntimeBridge() != nil
}

// receiverOnRuntimeBridge returns the container that has the packet's destination address on a container runtime's own
// bridge, such as docker0. It returns nil if there is no such container.
func (s state) receiverOnRuntimeBridge() *cnm.Sandbox {
	return s.runtimeBridgeSandboxAt(s.packet.destination)
}

// findRuntimePublisher returns the container for which a runtime such as Docker publishes the packet's destination
// port, and the container port to which that maps. It returns nil if there is none. The destination must be a host
// address.
func (s state) findRuntimePublisher() (*cnm.Sandbox, uint16) {
	for _, sb := range s.Records.Sandboxes {
		for _, binding := range diag.RuntimePorts(sb) {
			matchesAddress := !binding.HostIP.IsValid() || bindCovers(binding.HostIP, s.packet.destination)
			matchesPort := netstate.Protocol(binding.Protocol) == s.packet.protocol &&
				binding.HostPorts().Contains(s.packet.port)
			if matchesAddress && matchesPort && s.isConnected(sb) {
				return sb, binding.Port + s.packet.port - binding.HostPort
			}
		}
	}
	return nil, 0
}

// portMechanism is the means by which a published port's traffic gets to its container.
type portMechanism int

const (
	viaDNAT portMechanism = iota
	viaProxy
)

// mechanismOf returns viaProxy if dnet's userland proxy serves a port binding, and otherwise viaDNAT.
func mechanismOf(binding cnm.PortBinding) portMechanism {
	if binding.Proxy && !binding.Held { // Held means that another program has bound the host port
		return viaProxy
	}
	return viaDNAT
}

// findBinding returns the port binding that publishes the packet's destination address and port by the given mechanism,
// and the endpoint that owns the binding. It returns nils if there is none.
func (s state) findBinding(mechanism portMechanism) (*cnm.PortBinding, *cnm.Endpoint) {
	for _, ep := range s.Records.Endpoints {
		if ep.SandboxID == "" { // no container has joined the endpoint
			continue
		}

		for _, binding := range ep.Published {
			inRange := binding.HostPort <= s.packet.port && int(s.packet.port) < int(binding.HostPort)+binding.Count()
			matchesPort := inRange && netstate.Protocol(binding.Protocol) == s.packet.protocol
			if matchesPort && bindCovers(binding.HostIP, s.packet.destination) && mechanismOf(binding) == mechanism {
				return &binding, ep
			}
		}
	}
	return nil, nil
}

// intendedExit returns an endpoint of the sending container whose network is meant to lead to an address, or nil. Only the
// kernel knows whether the container still has that route.
func (s state) intendedExit(address netip.Addr) *cnm.Endpoint {
	if ep := s.endpointOnSubnet(s.packet.container, address); ep != nil {
		return ep
	}
	for _, ep := range s.Members[s.packet.container.ID] { // sorted by the priority of their gateways
		hasGateway := (address.Is4() && ep.Gateway4.IsValid()) || (address.Is6() && ep.Gateway6.IsValid())
		if hasGateway || slices.ContainsFunc(ep.Routes, func(r cnm.StaticRoute) bool { return r.Destination.Contains(address) }) {
			return ep
		}
	}
	return nil
}

// advisePublishedPort returns advice to connect to the published host port, if the packet is addressed directly to a
// container port that is published. Otherwise it returns "".
func (s state) advisePublishedPort() string {
	ep := s.Holder(s.packet.destination)
	if ep == nil {
		return ""
	}

	for _, binding := range ep.Published {
		inRange := binding.Port <= s.packet.port && s.packet.port <= max(binding.Port, binding.PortEnd)
		matchesPort := inRange && netstate.Protocol(binding.Protocol) == s.packet.protocol
		if !matchesPort || binding.HostIP.IsLoopback() { // only the host itself can use a loopback binding
			continue
		}

		to := diag.PlaceHost
		if binding.HostIP.IsValid() && !binding.HostIP.IsUnspecified() {
			to = binding.HostIP.String()
		}
		from := s.packet.from
		if s.packet.container != nil {
			from = s.packet.container.Called()
		}

		hostPort := binding.HostPort + s.packet.port - binding.Port
		return "the port is published; use the host's address: " +
			shellcmd.Line("dnet why", from, targetText(to, hostPort, s.packet.protocol))
	}
	return ""
}

// isSenderOn reports whether the sending container is connected to a network.
func (s state) isSenderOn(networkID string) bool {
	return slices.ContainsFunc(s.Members[s.packet.container.ID], func(ep *cnm.Endpoint) bool {
		return ep.NetworkID == networkID
	})
}

// hadName reports whether a departed container had a name, or NAME.NETWORK, on one of the sender's networks.
func (s state) hadName(d cnm.Departure, name string) bool {
	return s.isSenderOn(d.NetworkID) && containsName(d.Names, withoutNetwork(name, s.Networks[d.NetworkID]))
}

// suggestNames returns a message suffix with the names on the sender's networks that resemble a name, or "".
func (s state) suggestNames(name string) string {
	var candidates []string
	for _, ep := range s.Members[s.packet.container.ID] {
		if s.mayReveal(ep.NetworkID) {
			for _, named := range s.names(ep.NetworkID) {
				candidates = append(candidates, named.Names...)
			}
		}
	}

	slices.Sort(candidates)
	if near := spelling.Near(name, candidates); len(near) > 0 {
		return "; " + spelling.Meant(near)
	}
	return ""
}

// saveDeparture finds the matching container that most recently left a network, if any, and saves it in trace.gone,
// from which explainGone later adds a step.
func (s state) saveDeparture(matches func(cnm.Departure) bool) {
	if departure, found := s.findDeparture(matches); found {
		s.trace.gone = &departure
	}
}

// dropAtUnusedAddress ends the trace because no container on the network has the destination address. It saves the
// container that last had the address, for explainGone.
func (s state) dropAtUnusedAddress(networkID string) {
	s.trace.outcome.end = stopped
	if c, found := s.containerAt(s.packet.destination); found && c.isRemote() {
		what := fmt.Sprintf("container %s has the address %s, but this host has no forwarding entry for it", s.describeContainer(c), s.packet.destination)
		s.trace.drop(s.describeNetwork(networkID), what, "find the cause: dnet doctor")
		return
	}

	what := fmt.Sprintf("no known container has the address %s", s.packet.destination)
	s.trace.drop(s.describeNetwork(networkID), what, adviceListContainers)
	s.saveDeparture(func(d cnm.Departure) bool {
		return d.NetworkID == networkID && slices.Contains(d.Addresses, s.packet.destination)
	})
}
