package why

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
)

// isolationOf reports whether the mode of a macvlan or ipvlan link isolates it from other links on the same parent. The
// first result is true in private mode, where the links cannot communicate at all. The second is true in VEPA mode,
// where they communicate only through an external switch.
func isolationOf(l netstate.Link) (private, vepa bool) {
	mode := l.Mode
	if l.Kind == netstate.IPvlan {
		mode = l.Flag
	}
	return mode == netstate.ModePrivate, mode == netstate.ModeVEPA
}

func describeParent(l netstate.Link) string {
	return fmt.Sprintf("the host's link %q (%s, mode %s)", l.Parent, l.Kind, l.Mode)
}

// sendThroughParent follows a packet sent through a macvlan or ipvlan interface. Such packets bypass the host's IP
// stack and firewall. gateway is that of the sender's route, if the route has one.
func (w *walk) sendThroughParent(ep *cnm.Endpoint, link netstate.Link, gateway netip.Addr) {
	w.trace.note(w.packet.describeSender(),
		fmt.Sprintf("sends from %s through its interface %q on network %q, attached to %s",
			w.packet.source, cmp.Or(w.packet.senderRoute.Link, ep.Interface), w.NetworkName(ep.NetworkID), describeParent(link)))
	nextHop := w.packet.destination
	n := w.Networks[ep.NetworkID]
	if gateway.IsValid() && !gateway.IsUnspecified() { // an unspecified gateway means an on-link route
		nextHop = gateway
	}

	network := w.describeNetwork(ep.NetworkID)
	receiver := w.Holder(nextHop)
	toLocalSibling := receiver != nil && receiver.NetworkID == ep.NetworkID && nextHop == w.packet.destination
	switch {
	case toLocalSibling:
		private, vepa := isolationOf(link)
		if private {
			w.trace.drop(network, "its containers are isolated from each other (mode private)",
				"re-create the network in bridge mode")
			return
		}
		if vepa {
			w.trace.note(network,
				"its containers reach each other only through an external switch, "+
					"which must support hairpin forwarding (mode vepa)")
		}
		w.reachEndpoint(receiver, sender{address: w.packet.source})
	case w.Machine.Host.Local(nextHop):
		// The packet reaches the host through the shim link if the host answers the neighbour request for the next hop
		// on that link. For IPv4, Linux answers ARP for all of its addresses on any link (arp_ignore). For IPv6, it
		// answers only for the link's own addresses.
		if shim := w.shimOf(n); shim != "" && (nextHop.Is4() || diag.LinkWith(w.Machine.Host, nextHop) == shim) {
			w.packet.inLink = shim
			w.enterHostStack()
			return
		}
		what := fmt.Sprintf("%s is a host address, and containers cannot reach the host through their parent interface",
			nextHop)
		w.trace.drop(network, what,
			"also connect the container to a bridge network, "+
				"or create a macvlan network with -o com.docker.network.macvlan.host_shim=true")
	case n != nil && n.Internal:
		w.trace.drop(network, fmt.Sprintf("it is internal, and no known container has the address %s", nextHop),
			adviceListContainers)
	default:
		w.trace.exitHost(diag.PlaceOutside,
			fmt.Sprintf("it leaves the host through link %q for %s, bypassing the host's firewall; "+
				"the destination sees %s%s", link.Parent, nextHop, w.packet.sourceText(), describeL3Route(link)))
	}
}

// describeL3Route returns a note for an ipvlan link in an L3 mode, and "" for any other link. The note says that other
// machines need a route to the network. They need the route because L3 modes do not answer ARP.
func describeL3Route(l netstate.Link) string {
	if l.Mode != netstate.ModeL3 && l.Mode != netstate.ModeL3S {
		return ""
	}
	return fmt.Sprintf("; in mode %s other machines need a route to the network via the host's address", l.Mode)
}

// receiveThroughParent follows a packet from outside to a macvlan or ipvlan container. It arrives directly through the
// parent link, bypassing the host's IP stack.
func (w *walk) receiveThroughParent(ep *cnm.Endpoint, link netstate.Link) {
	if n := w.Networks[ep.NetworkID]; n != nil && n.Internal {
		what := fmt.Sprintf("network %q is internal: it has no external link", n.Name)
		w.trace.drop(diag.PlaceOutside, what, adviseContainerSource(n.Name))
		return
	}
	w.trace.note(diag.PlaceOutside,
		fmt.Sprintf("any machine on the segment of %s can reach network %q, bypassing the host's firewall%s",
			describeParent(link), w.NetworkName(ep.NetworkID), describeL3Route(link)))
	w.reachEndpoint(ep, sender{address: w.packet.source})
}

// whyParentBlocks returns the reason why the host cannot reach a macvlan or ipvlan container, or "" if it can. outLink
// is the link of the host's route to the container, and must be the network's shim link.
func (w *walk) whyParentBlocks(ep *cnm.Endpoint, outLink string) string {
	link := w.macvlanLink(ep)
	n := w.Networks[ep.NetworkID]
	throughShim := n != nil && w.shimOf(n) == outLink
	if link.Name == "" || throughShim {
		return ""
	}
	return fmt.Sprintf("its route to %s goes through link %q, "+
		"and the host cannot reach containers through their parent interface; "+
		"for macvlan, use the option com.docker.network.macvlan.host_shim", w.packet.destination, outLink)
}
