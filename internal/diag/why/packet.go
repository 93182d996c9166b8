package why

import (
	"cmp"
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
	connectionUse   diag.ConnectionUse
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
	// proxyClient holds the original client if the userland proxy relays the connection, and is nil otherwise. Policies
	// are checked against that client instead of the packet's source.
	proxyClient *sender
	// viaDockerPort is true if Docker's NAT or proxy takes the packet to a container.
	viaDockerPort bool
	// servicePacket describes the traced packet if it is addressed to a published port of a service. Otherwise it is
	// nil.
	servicePacket *servicePacket
}

func (p *packet) describeSender() string {
	if p.from == placeContainer {
		return fmt.Sprintf("container %q", p.container.Called())
	}
	return p.from
}

// matchesFamily reports whether an address is in the same IP family as the packet's source. It returns true if the
// source is not known yet.
func (p *packet) matchesFamily(address netip.Addr) bool {
	return !p.source.IsValid() || p.source.Is4() == address.Is4()
}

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

// interfaceOf returns the name of the sender's interface, which its runtime may have changed.
func (p *packet) interfaceOf(ep *cnm.Endpoint) string {
	return cmp.Or(diag.LinkWith(p.senderNamespace, p.source), ep.Interface)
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
func (p *packet) socketMatcher(at netip.AddrPort) func(survey.Port) bool {
	return func(s survey.Port) bool {
		address := s.Address.Addr()
		same := address == at.Addr() || (address.IsUnspecified() && address.Is4() == at.Addr().Is4())
		return same && s.Protocol == p.protocol && s.Address.Port() == at.Port()
	}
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
