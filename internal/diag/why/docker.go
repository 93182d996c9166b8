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
// its port.
func (w *walk) followDockerPort(proxied bool) {
	sb, port := w.findRuntimePublisher()
	to := sb.Runtime.Uplink.IPv4
	if w.packet.destination.Is6() {
		to = cmp.Or(sb.Runtime.Uplink.IPv6, to)
	}

	what := fmt.Sprintf("Docker publishes the port for container %q", sb.Called())
	guarded := slices.ContainsFunc(w.Members[sb.ID], func(ep *cnm.Endpoint) bool {
		return len(cnm.Selecting(w.Networks[ep.NetworkID], cnm.LabelsOf(ep, sb))) > 0
	})

	switch {
	case !to.IsValid():
		w.trace.markUntraceable(diag.PlaceHost, what+", whose address on Docker's bridge is not known", adviceRetry)
		return
	case guarded && !proxied && w.packet.from != diag.PlaceOutside:
		w.trace.markUntraceable(diag.PlaceHost, what+", and its NAT decides which source the container's policies see",
			diag.ListPolicies)
		return
	}

	how := "the destination becomes"
	if proxied {
		how = "docker-proxy relays it from the host's address to"
		w.packet.inLink = ""
	}

	route, _ := w.Machine.Host.Way(to)
	if proxied || w.packet.source.IsLoopback() {
		w.packet.source = w.HostAddress(route.Link, to.Is6())
	}

	w.packet.destination = to
	w.packet.port = port
	w.packet.afterDNAT = !proxied
	w.packet.viaDockerPort = true
	w.trace.addStep(diag.PlaceHost, fmt.Sprintf("%s: %s %s", what, how, netip.AddrPortFrom(to, port)), "", translate)
	w.routePacket()
}

// tryRuntimeProxy reports whether the process listening on the host port is probably a runtime's proxy, such as
// docker-proxy. If so, it follows the packet to a known container, or else marks the outcome as unknown. A runtime that
// publishes a port with IPv4 DNAT uses such a proxy to serve loopback and IPv6 clients.
func (w *walk) tryRuntimeProxy() bool {
	if sb, _ := w.findRuntimePublisher(); sb != nil {
		w.followDockerPort(true)
		return true
	}

	outside := survey.Packet{
		In:          diag.OtherLink,
		Protocol:    w.packet.protocol,
		Port:        w.packet.port,
		Destination: w.HostAddress("", false),
		Local:       true,
	}
	if !slices.ContainsFunc(w.Machine.Chains, func(c survey.Chain) bool {
		verdict, _ := c.Trace(outside)
		return c.NAT && c.Hook == "prerouting" && diag.CoversFamily(c.Family, outside.Destination) &&
			verdict == survey.Diverted
	}) {
		return false
	}

	w.trace.markUntraceable(diag.PlaceHost,
		"the process that listens may be a proxy such as docker-proxy, whose own connection is not followed: "+
			"another program publishes the port",
		"to follow that connection: dnet why host CONTAINER-ADDRESS:PORT")
	return true
}
