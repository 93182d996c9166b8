package why

import (
	"fmt"
	"net/netip"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// placeContainer is the value of packet.from if a container sends the packet.
const placeContainer = "container"

// packet is the first packet of a connection, and its sender.
type packet struct {
	from      string       // PlaceHost, PlaceOutside or placeContainer
	container *cnm.Sandbox // set if from is placeContainer
	// senderNamespace has the links and routes of the sending container. It is empty if they cannot be read.
	senderNamespace survey.Space
	// senderRoute is the kernel's route in that container, and exit the endpoint that it leads through, if any.
	senderRoute   survey.Route
	exit          *cnm.Endpoint
	connectionUse diag.ConnectionUse
	// asked is the destination and port as the user gave them, for commands that repeat the question.
	asked string

	// The following fields describe the traced packet at the current step of the trace, after any NAT so far.
	protocol            netstate.Protocol
	source, destination netip.Addr
	port                uint16
	inLink              string // the host link that it arrived on; empty if the host sent it
	afterDNAT           bool
	// outLinkBeforeDNAT is the link through which the host would route the packet to its original destination, before
	// DNAT. It is empty if that destination is one of the host's own addresses.
	outLinkBeforeDNAT string
	// sourceBeforeSNAT is the source address with which the packet reached the host, before any masquerading.
	sourceBeforeSNAT netip.Addr
	// inherited holds the destination container's endpoints on other networks, whose policies also apply to the packet.
	// It is set for a port that a sandbox or a service publishes, and is nil for a port that a single endpoint
	// publishes.
	inherited [][]*cnm.Endpoint
	// forWholeContainer is true for a port that a sandbox publishes, rather than one of its endpoints.
	forWholeContainer bool
	// proxyClient holds the original client if the userland proxy relays the connection, and is nil otherwise. Policies
	// are checked against that client instead of the packet's source.
	proxyClient *sender
	// viaDockerPort is true if Docker's NAT or proxy takes the packet to a container.
	viaDockerPort bool
	// servicePacket describes the traced packet if it is addressed to a published port of a service. Otherwise it is
	// nil.
	servicePacket *servicePacket
}

// describeSender names the sender for a step's Where field: `container "web"`, "host" or "outside".
func (p *packet) describeSender() string {
	if p.from == placeContainer {
		return fmt.Sprintf("container %q", p.container.Called())
	}
	return p.from
}

// isForServicePort reports whether the packet was addressed to a port that a service publishes on this host.
func (p *packet) isForServicePort() bool { return p.servicePacket != nil }

// isSentByHost reports whether a host process, such as a proxy, sends the packet. Such a packet has no input link.
func (p *packet) isSentByHost() bool { return p.inLink == "" }

func (p *packet) isTCPOrUDP() bool { return p.protocol == netstate.TCP || p.protocol == netstate.UDP }

// matchesPorts reports whether the packet has a firewall rule's protocol, and a port in the rule's range.
func (p *packet) matchesPorts(rule netstate.Intent) bool {
	return rule.Protocol == p.protocol && rule.Port <= p.port && p.port <= rule.PortEnd
}

// matchesFamily reports whether an address is in the same IP family as the packet's source. It returns true if the
// source is not known yet.
func (p *packet) matchesFamily(address netip.Addr) bool {
	return !p.source.IsValid() || p.source.Is4() == address.Is4()
}

func (p *packet) isDestinationFamily(address netip.Addr) bool {
	return address.Is4() == p.destination.Is4()
}

// sourceText returns the source address for a message, or a phrase in its stead if the address is not known.
func (p *packet) sourceText() string {
	if p.source.IsValid() {
		return p.source.String()
	}
	return "the sender's own address"
}

// portText returns the packet's port in policy syntax, such as "80/tcp" or "icmp".
func (p *packet) portText() string {
	if p.protocol == diag.AnyICMP {
		return "icmp"
	}
	return strconv.Itoa(int(p.port)) + "/" + p.protocol.String()
}

// findSocketOnPort returns the address of a socket with the packet's protocol and the given port. Callers use it to
// explain that the server is bound to the wrong address.
func (p *packet) findSocketOnPort(sockets []survey.Port, port uint16) (netip.AddrPort, bool) {
	for _, s := range sockets {
		if s.Protocol == p.protocol && s.Address.Port() == port {
			return s.Address, true
		}
	}
	return netip.AddrPort{}, false
}

// socketMatcher returns a predicate for the sockets that would receive the packet at an address.
func (p *packet) socketMatcher(target netip.AddrPort) func(survey.Port) bool {
	return func(socket survey.Port) bool {
		samePort := socket.Protocol == p.protocol && socket.Address.Port() == target.Port()
		return samePort && bindCovers(socket.Address.Addr(), target.Addr())
	}
}

// bindCovers reports whether a port that is bound to an address receives packets for destination: the address is either
// the destination itself or the wildcard of its IP family.
func bindCovers(bound, destination netip.Addr) bool {
	return bound == destination || (bound.IsUnspecified() && bound.Is4() == destination.Is4())
}

// listenerFlags returns the ss(8) flags that list the listening sockets of the packet's protocol, with their processes.
func (p *packet) listenerFlags() string {
	if p.protocol == netstate.UDP {
		return "-lnup"
	}
	return "-lntp"
}

// forwardingSysctl returns the sysctl that enables forwarding for the packet's IP family.
func (p *packet) forwardingSysctl() string {
	if p.destination.Is6() {
		return diag.KeyForward6
	}
	return diag.KeyForward4
}

// adviseRoutedNetwork returns advice for a sender that has no route to the destination.
func (p *packet) adviseRoutedNetwork() string {
	name := "CONTAINER"
	if p.container != nil {
		name = p.container.Called()
	}
	return "connect it to a network with a route to the destination: " + connectCommand("NETWORK", name)
}

func (p *packet) adviseHostRoutes() string {
	return "check the host's routes: ip route get " + p.destination.String()
}

// adviseAfterDenial returns the advice for a client that policies do not allow through a userland proxy.
func (p *packet) adviseAfterDenial() string {
	if !p.source.IsValid() {
		return "retry with the source address: " + shellcmd.Line("dnet why ADDRESS", p.asked)
	}
	return diag.ListPolicies
}
