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
	"github.com/docker/libnetwork/internal/util/netconfig"
	"github.com/docker/libnetwork/internal/util/shellcmd"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// state is what the parts of one trace share. A [walk] routes the packet, and calls the other parts on its way.
type state struct {
	*snapshot
	packet *packet
	trace  *trace
}

func (s state) lookup() nameLookup      { return nameLookup{state: s} }
func (s state) firewall() firewallCheck { return firewallCheck{state: s} }
func (s state) policies() policyCheck   { return policyCheck{state: s} }
func (s state) inside() containerCheck  { return containerCheck{state: s} }
func (s state) fastPath() fastPathCheck { return fastPathCheck{state: s} }
func (s state) outbound() outboundCheck { return outboundCheck{state: s} }
func (s state) annotate() annotator     { return annotator{state: s} }

// testClient returns the namespace and address from which to open test connections. It returns the zero client unless
// the source is this host or a local container with a usable namespace.
func (s state) testClient() client {
	switch {
	case s.packet.from == diag.PlaceHost:
		return client{namespace: s.options.Engine.HostNamespace(), address: s.packet.source,
			where: s.packet.describeSender()}
	case s.packet.from == placeContainer && s.packet.container.Access.Kind == "" &&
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
	if in == diag.OtherLink {
		in = s.likelyExternalLink()
	}

	managed := func(link string) bool { return s.Bridges[link] != nil || strings.HasPrefix(link, netstate.IngressLink) }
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
		Service:     s.packet.afterDNAT && s.packet.servicePacket != nil,
		Managed:     managed(in) || managed(out),
	}

	if p.IPv6 && p.Protocol == diag.AnyICMP {
		p.Protocol = diag.ICMPv6
	}
	return p
}

// likelyExternalLink returns the link on which a client from outside most likely arrives, when its address is unknown.
func (s state) likelyExternalLink() string {
	ipv6 := s.packet.destination.Is6()
	return cmp.Or(s.DefaultLink(ipv6), diag.LinkWith(s.Machine.Host, s.HostAddress("", ipv6)), diag.OtherLink)
}

// hasBridgeNetfilter reports whether the IP firewall sees bridged packets of the packet's IP family.
func (s state) hasBridgeNetfilter() bool {
	if s.packet.destination.Is6() {
		return s.Machine.Sysctls[diag.KeyBridged6] == "1"
	}
	return s.Machine.Sysctls[diag.KeyBridged4] == "1"
}

// needsHairpinNAT reports whether a packet for a published service is routed back to the runtime's bridge that it came
// from.
func (s state) needsHairpinNAT(bridge string) bool {
	return s.packet.servicePacket != nil && s.packet.afterDNAT && s.packet.inLink == bridge &&
		s.receiverOnRuntimeBridge() != nil
}

// receiverOnRuntimeBridge returns the container that has the packet's destination address on a container runtime's own
// bridge, such as docker0. It returns nil if there is no such container.
func (s state) receiverOnRuntimeBridge() *cnm.Sandbox {
	return s.runtimeBridgeSandboxAt(s.packet.destination)
}

// findRuntimePublisher returns the container whose runtime publishes the packet's destination port, or nil if there is
// none, and the container's own port. The destination must be a host address.
func (s state) findRuntimePublisher() (*cnm.Sandbox, uint16) {
	for _, sb := range s.Records.Sandboxes {
		for _, b := range diag.RuntimePorts(sb) {
			at := !b.HostIP.IsValid() || (b.HostIP.IsUnspecified() && b.HostIP.Is4() == s.packet.destination.Is4()) ||
				b.HostIP == s.packet.destination
			if at && netstate.Protocol(b.Protocol) == s.packet.protocol && b.HostPorts().Contains(s.packet.port) &&
				len(s.Members[sb.ID]) > 0 {
				return sb, b.Port + s.packet.port - b.HostPort
			}
		}
	}
	return nil, 0
}

// findBinding returns the port binding that matches the packet's destination on the host, and the endpoint that owns
// the binding. It returns nils if there is none. If proxied is true, it searches only the bindings served by the
// userland proxy; otherwise it searches only the others.
func (s state) findBinding(proxied bool) (*cnm.PortBinding, *cnm.Endpoint) {
	for _, ep := range s.Records.Endpoints {
		for _, b := range ep.Published {
			at := b.HostIP == s.packet.destination ||
				(b.HostIP.IsValid() && b.HostIP.IsUnspecified() && b.HostIP.Is4() == s.packet.destination.Is4())
			in := b.HostPort <= s.packet.port && int(s.packet.port) < int(b.HostPort)+b.Count()
			if at && in && netstate.Protocol(b.Protocol) == s.packet.protocol && (b.Proxy && !b.Held) == proxied &&
				ep.SandboxID != "" {
				return &b, ep
			}
		}
	}
	return nil, nil
}

// senderRoute looks up an address in the sending container's routes. It returns the outgoing endpoint and the next hop,
// which is zero for an on-link destination.
func (s state) senderRoute(address netip.Addr) (ep *cnm.Endpoint, hop netip.Addr, found bool) {
	best := -1
	var bestMetric uint32
	try := func(by *cnm.Endpoint, to netip.Prefix, via netip.Addr, metric uint32) {
		better := to.Bits() > best || (to.Bits() == best && metric < bestMetric)
		if to.Contains(address) && better {
			best = to.Bits()
			bestMetric = metric
			ep = by
			hop = via
			found = true
		}
	}

	// The container's own subnets come first, because no static route replaces them.
	members := s.Members[s.packet.container.ID]
	for _, member := range members {
		for _, own := range diag.AddressesOf(member) {
			try(member, own.Masked(), netip.Addr{}, 0)
		}
	}

	for _, member := range members {
		for _, r := range member.Routes {
			try(member, r.Destination, r.NextHop, netconfig.Metric(r))
		}
		// The endpoints are sorted by priority, so the first with a gateway provides the default route.
		for _, gateway := range []netip.Addr{member.Gateway4, member.Gateway6} {
			if gateway.IsValid() && gateway.Is4() == address.Is4() {
				try(member, netip.PrefixFrom(gateway, 0).Masked(), gateway, 0)
			}
		}
	}
	return ep, hop, found
}

// advisePublishedPort returns advice to connect to the published host port, if the packet is addressed directly to a
// container port that is published. Otherwise it returns "".
func (s state) advisePublishedPort() string {
	ep := s.Holder(s.packet.destination)
	if ep == nil {
		return ""
	}

	for _, b := range ep.Published {
		last := max(b.Port, b.PortEnd)
		if netstate.Protocol(b.Protocol) != s.packet.protocol || s.packet.port < b.Port || s.packet.port > last ||
			b.HostIP.IsLoopback() {
			continue
		}

		to := diag.PlaceHost
		from := s.packet.from
		if b.HostIP.IsValid() && !b.HostIP.IsUnspecified() {
			to = b.HostIP.String()
		}
		if s.packet.container != nil {
			from = s.packet.container.Called()
		}

		return "the port is published; use the host's address: " +
			shellcmd.Line("dnet why", from, targetText(to, b.HostPort+s.packet.port-b.Port, s.packet.protocol))
	}
	return ""
}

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
	var known []string
	for _, ep := range s.Members[s.packet.container.ID] {
		if !s.SharedOnly || s.onClusterNetwork(ep) {
			for _, one := range s.names(ep.NetworkID) {
				known = append(known, one.Names...)
			}
		}
	}

	slices.Sort(known)
	if near := spelling.Near(name, known); len(near) > 0 {
		return "; " + spelling.Meant(near)
	}
	return ""
}

// saveDeparture finds the matching container that most recently left a network, and saves it for explainGone. It
// reports whether there is one.
func (s state) saveDeparture(matches func(cnm.Departure) bool) bool {
	d, found := s.findDeparture(matches)
	if found {
		s.trace.gone = &d
	}
	return found
}

// dropAtUnusedAddress ends the trace at an address of a network that no container has.
func (s state) dropAtUnusedAddress(networkID string) {
	what := fmt.Sprintf("no known container has the address %s", s.packet.destination)
	s.trace.drop(s.describeNetwork(networkID), what, adviceListContainers)
	s.trace.outcome.end = stopped
	s.saveDeparture(func(d cnm.Departure) bool {
		return d.NetworkID == networkID && slices.Contains(d.Addresses, s.packet.destination)
	})
}
