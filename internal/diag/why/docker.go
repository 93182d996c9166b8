package why

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// followDockerPort follows the packet through Docker's NAT, or through docker-proxy, to the container that publishes
// its port, and rewrites the packet's addresses as Docker does. findRuntimePublisher must have found that container.
func (w *walk) followDockerPort(mechanism portMechanism) {
	proxied := mechanism == viaProxy
	sb, port := w.findRuntimePublisher()
	containerIP := sb.Runtime.Uplink.IPv4
	if w.packet.destination.Is6() {
		containerIP = cmp.Or(sb.Runtime.Uplink.IPv6, containerIP) // docker-proxy can relay IPv6 to IPv4
	}

	what := fmt.Sprintf("Docker publishes the port for container %q", sb.Called())
	hasPolicies := sb.Closed.Ingress || slices.ContainsFunc(w.Members[sb.ID], func(ep *cnm.Endpoint) bool {
		return len(cnm.Selecting(w.Networks[ep.NetworkID], cnm.LabelsOf(ep, sb))) > 0
	})

	switch {
	case !containerIP.IsValid():
		w.trace.markUntraceable(diag.PlaceHost, what+", whose address on Docker's bridge is not known", adviceRetry)
		return
	case hasPolicies && !proxied && w.packet.from != diag.PlaceOutside:
		w.trace.markUntraceable(diag.PlaceHost, what+", and its NAT decides which source the container's policies see",
			diag.ListPolicies)
		return
	}

	how := "the destination becomes"
	if proxied {
		how = "docker-proxy relays it from the host's address to"
		w.packet.inLink = "" // the proxy is a host process
	}

	// The container sees the host's address on Docker's bridge: the proxy connects from it, and NAT replaces a loopback
	// source with it.
	route, _ := w.Machine.Host.Way(containerIP)
	if proxied || w.packet.source.IsLoopback() {
		w.packet.source = w.HostAddress(route.Link, containerIP.Is6())
	}

	w.packet.destination = containerIP
	w.packet.port = port
	w.packet.afterDNAT = !proxied
	w.packet.viaDockerPort = true
	w.trace.translate(diag.PlaceHost, fmt.Sprintf("%s: %s %s", what, how, netip.AddrPortFrom(containerIP, port)))
	w.routePacket()
}

// tryRuntimeProxy reports whether the process listening on the host port is probably a runtime's proxy, such as
// docker-proxy. If so, it follows the packet to a known container, or else marks the outcome as unknown. A runtime that
// publishes a port with IPv4 DNAT uses such a proxy to serve loopback and IPv6 clients.
func (w *walk) tryRuntimeProxy() bool {
	if sb, _ := w.findRuntimePublisher(); sb != nil {
		w.followDockerPort(viaProxy)
		return true
	}

	// Would another program's DNAT take an outside IPv4 client's packet for this port?
	probe := survey.Packet{
		In:          diag.OtherLink,
		Protocol:    w.packet.protocol,
		Port:        w.packet.port,
		Destination: w.HostAddress(anyExternalLink, forIPv4),
		Local:       true,
	}
	hasForeignDNAT := slices.ContainsFunc(w.Machine.Chains, func(c survey.Chain) bool {
		verdict, _ := c.Trace(probe)
		isDNATChain := c.NAT && c.Hook == "prerouting"
		return isDNATChain && diag.CoversFamily(c.Family, probe.Destination) && verdict == survey.Diverted
	})
	if !hasForeignDNAT {
		return false
	}

	w.trace.markUntraceable(diag.PlaceHost,
		"the process that listens may be a proxy such as docker-proxy, whose own connection is not followed: "+
			"another program publishes the port",
		"to follow that connection: dnet why host CONTAINER-ADDRESS:PORT")
	return true
}
