package why

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// noteLongDatagrams adds a step if the path may lose UDP datagrams that exceed its MTU. The user gives no packet size,
// so the trace's outcome still assumes a small datagram.
func (an annotator) noteLongDatagrams(e *engine.Engine) {
	if an.packet.protocol != netstate.UDP || !an.trace.outcome.passes() {
		return
	}

	published := an.packet.servicePacket
	// Own lists the ready backends on this host.
	hasRemoteBackends := published != nil && diag.ReadyBackends(published.service) > len(published.service.Own)

	var mtu int // stays zero if no limit is known
	var consequence string
	switch {
	case hasRemoteBackends:
		mtu, consequence = an.datagramLimitToService(e)
	case an.trace.outcome.end == leftHost:
		mtu, consequence = an.datagramLimitToOutside(e)
	}

	headers := 28 // IP and UDP
	if an.packet.destination.Is6() {
		headers = 48
	}
	if mtu > headers {
		what := fmt.Sprintf("a datagram with more than %d bytes of data is too long for this path (MTU %d): %s",
			mtu-headers, mtu, consequence)
		an.trace.note(diag.PlaceHost, what)
	}
}

const lostToOwnBackend = "with one_interface, it is lost on its way back to a backend on the sender's host"

// hostAt returns the ID of the other host that has an address, or "".
func hostAt(e *engine.Engine, address netip.Addr) string {
	peers := diag.ClusterStateOf(e).Peers
	i := slices.IndexFunc(peers, func(p agent.Peer) bool { return address.IsValid() && p.Address == address })
	if i >= 0 {
		return peers[i].ID
	}
	return ""
}

// datagramLimitToService returns the path MTU to a published service's backends on other hosts, and a clause that says
// what happens to larger datagrams.
func (an annotator) datagramLimitToService(e *engine.Engine) (mtu int, consequence string) {
	original := an.packet.servicePacket
	gatewayMTU := overlay.GatewayMTU(e.View(), original.service.Network) // zero if the network's gateway sets no limit
	encrypted := e.Plan(original.service.Network).Encrypted
	limitedByGateway := gatewayMTU != 0 && original.Address.Is4()
	mtu = overlay.IngressMTU(e.View().Self())

	senderHost := hostAt(e, original.Source)
	senderHasBackend := senderHost != "" && original.service.Ready[senderHost] > 0
	switch {
	case !encrypted && e.Self().Address.Is6():
		return mtu, "it is lost between hosts that use IPv6 without encryption"
	case limitedByGateway && an.packet.from == placeContainer:
		return gatewayMTU,
			"with one_interface, a reply of that length from another host is lost; use the service's name"
	case limitedByGateway && senderHasBackend:
		return gatewayMTU, lostToOwnBackend
	}
	return mtu, "it needs fragments on its way to another host, and may be lost where those or ICMP errors are dropped"
}

// datagramLimitToOutside returns the path MTU for a packet that leaves the host, and a clause that says what happens to
// larger datagrams. The MTU is zero if no loss is known.
func (an annotator) datagramLimitToOutside(e *engine.Engine) (mtu int, consequence string) {
	outMTU := an.mtuOf(an.trace.routeTaken.Link)
	service, published := an.serviceAt(an.packet.protocol, an.packet.port, an.packet.destination)
	hasLocalBackend := published && len(service.Own) > 0
	fromHostByIPv4 := an.packet.from == diag.PlaceHost && an.packet.destination.Is4()

	switch {
	case fromHostByIPv4 && hasLocalBackend && hostAt(e, an.packet.destination) != "":
		// The destination is another cluster host, which may send the datagram back to the backend here.
		return overlay.GatewayMTU(e.View(), service.Network), lostToOwnBackend
	case an.packet.from != placeContainer:
		return 0, ""
	case an.packet.destination.Is6() && an.hasBridgeNetfilter():
		return min(outMTU, an.mtuOf(an.packet.inLink)),
			"with br_netfilter, its fragments are lost if a later link is narrower than the host's"
	case an.mtuOf(an.packet.inLink) > outMTU:
		return outMTU,
			"the container's link is wider, so it is lost unless the sender allows fragments, " +
				"or sends it again after the ICMP error"
	}
	return 0, ""
}
