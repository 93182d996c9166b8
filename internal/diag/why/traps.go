package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file detects faults that tracing a connection's first packet would miss, such as routing rules and duplicate MAC
// addresses.

// annotator adds the causes and doubts that do not follow from the first packet's path.
type annotator struct{ state }

// traceOtherAddresses repeats the trace for a few of the name's other addresses, or the VIP's other backends, since a
// client may get any of them. Each fault found adds a step, makes the outcome doubtful and replaces the advice. If
// test connections have failed, it traces only the failed addresses.
func (an annotator) traceOtherAddresses(ctx context.Context, q question, failed []attempt) {
	const maxTraces = 4
	testsFailed := len(failed) > 0
	var addresses []netip.Addr
	for _, address := range an.trace.otherAddresses {
		addressFailed := slices.ContainsFunc(failed, func(a attempt) bool { return a.to.Addr() == address })
		if !testsFailed || addressFailed {
			addresses = append(addresses, address)
		}
	}

	q.isRepeated = true
	q.Connect = new(false) // no further test connections

	for _, address := range addresses[:min(len(addresses), maxTraces)] {
		if !testsFailed && an.trace.outcome.String() != httpapi.OutcomeArrives {
			return // one fault is enough, whether of the first address or of an earlier round
		}

		q.To = address.String()
		other, err := explain(ctx, an.options, q)
		if err != nil { // for example, another host has asked, and must not learn about that address
			continue
		}
		i := slices.IndexFunc(other.Steps, isFault)
		if i < 0 {
			continue
		}

		what := fmt.Sprintf("the name also has the address %s, which fails: %s", address, other.Steps[i].What)
		if an.trace.firstBackend.IsValid() {
			what = fmt.Sprintf("the backend at %s fails: %s", address, other.Steps[i].What)
		}
		if !testsFailed { // no test connection confirms the fault
			what = "cannot tell: " + what
		}

		an.trace.note(other.Steps[i].Where, what)
		an.trace.outcome.weaken()
		an.trace.advice = cmp.Or(other.Next, adviceListContainers)
	}
}

// noteIdleTimeout adds a step for each short conntrack timeout, on the host or in the sender, that may cut an idle TCP
// connection.
func (an annotator) noteIdleTimeout() {
	if an.trace.outcome.passes() && an.packet.protocol == netstate.TCP {
		for _, timeout := range diag.ShortTimeouts(an.options.Engine, an.packet.container) {
			an.trace.note(an.packet.describeSender(), timeout.Message)
		}
	}
}

// doubtSharedMAC adds a step if either end of a packet on an overlay network shares its MAC address with another
// container.
func (an annotator) doubtSharedMAC(v *cnm.View) {
	crossing := an.trace.bridgeCrossing
	if crossing == nil {
		return
	}

	networkID := crossing.from.NetworkID
	isDuplicateIP := diag.HeldTwice(v, networkID)
	namesByMAC := make(map[netstate.MAC][]string)
	duplicateIPByMAC := make(map[netstate.MAC]netip.Addr)
	packetMACs := []netstate.MAC{crossing.from.MAC} // the sender's, and then the receiver's
	for _, nic := range interfacesOn(v, networkID) {
		namesByMAC[nic.mac] = append(namesByMAC[nic.mac], diag.Plain(nic.container))
		if i := slices.IndexFunc(nic.addresses, func(a netip.Addr) bool { return isDuplicateIP[a] }); i >= 0 {
			duplicateIPByMAC[nic.mac] = nic.addresses[i]
		}
		if slices.Contains(nic.addresses, crossing.destination) {
			packetMACs = append(packetMACs, nic.mac)
		}
	}

	for _, mac := range slices.Compact(packetMACs) {
		names := namesByMAC[mac]
		if len(names) < 2 || mac.IsZero() {
			continue
		}

		if ip := duplicateIPByMAC[mac]; ip.IsValid() { // the root cause: the MAC address is derived from the IP address
			what := fmt.Sprintf("%q and %q both have the address %s, so either may get the other's packets",
				names[0], names[1], ip)
			an.trace.doubt(an.describeNetwork(networkID), what, "this says which one to restart: dnet doctor")
		} else {
			what := fmt.Sprintf("%q and %q share the MAC address %s, so either may get the other's frames",
				names[0], names[1], mac)
			an.trace.doubt(an.describeNetwork(networkID), what, diag.FixSharedMAC)
		}
	}
}

// containerInterface is a container's interface on one network.
type containerInterface struct {
	container string
	mac       netstate.MAC
	addresses []netip.Addr
}

// interfacesOn returns the interfaces on a network, first those of this host's containers and then the remote ones.
func interfacesOn(v *cnm.View, networkID string) []containerInterface {
	var all []containerInterface
	for _, ep := range v.EndpointsOf(networkID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			all = append(all, containerInterface{container: sb.Called(), mac: ep.MAC, addresses: cnm.Addresses(ep)})
		}
	}
	for _, remote := range cnm.RemotesOf(v, networkID).All() {
		name := cmp.Or(cnm.RemoteName(remote), remote.Name)
		all = append(all, containerInterface{container: name, mac: remote.MAC, addresses: remote.Addresses})
	}
	return all
}

// doubtSourceRule warns if source-based routing may divert a connection from the host to a published port at its own
// address. That address is also the connection's source. After DNAT, a routing rule for that source selects a table
// that usually lacks the routes to containers and tunnels. dialed is the destination before DNAT.
func (an annotator) doubtSourceRule(dialed netip.Addr) {
	// The userland proxy relays an IPv6 client by connecting to the host's own IPv4 address.
	relayed := an.packet.isForServicePort() && an.packet.servicePacket.Address.Is4() && dialed.Is6()
	if relayed {
		dialed = an.packet.servicePacket.Address
	}

	sentByHost := an.packet.from == diag.PlaceHost || relayed
	toContainerOrService := an.packet.isForServicePort() || an.trace.receiver != nil
	toPublishedPort := toContainerOrService && an.Machine.Host.Local(dialed)
	if !sentByHost || !toPublishedPort || !an.trace.outcome.passes() {
		return
	}

	if slices.ContainsFunc(an.Machine.Host.RoutedSources, func(p netip.Prefix) bool { return p.Contains(dialed) }) {
		family := "-4"
		if dialed.Is6() {
			family = "-6"
		}
		what := fmt.Sprintf("a routing rule for the source %s may send it out of an uplink", dialed)
		an.trace.doubt(diag.PlaceHost, what,
			"connect to another address of this host, or let the main table's routes win: ip "+family+
				" rule add pref 100 lookup main suppress_prefixlength 0")
	}
}

// doubtUnread adds a step for each part of the host that could not be read. An unread rule might drop the packet.
func (an annotator) doubtUnread() {
	for _, err := range an.Machine.Errors {
		an.trace.doubt(diag.PlaceHost, err.Error(), "find the cause: dnet doctor")
	}
}

// noteProjects adds a step if the destination's name leads to containers of several Compose projects, which is rarely
// intended. It also gives advice, unless the trace has some.
func (an annotator) noteProjects(name string, tracedAddress netip.Addr) {
	var all []container
	for _, address := range append([]netip.Addr{tracedAddress}, an.trace.otherAddresses...) {
		if c, found := an.containerAt(address); found {
			all = append(all, c)
		}
	}

	if len(projectsOf(all)) > 1 {
		what := fmt.Sprintf("%q belongs to several projects, and a client may get any of its containers: %s",
			name, an.describeAll(all))
		an.trace.note(an.packet.describeSender(), what)
		an.trace.advice = cmp.Or(an.trace.advice,
			"give the service an alias that only one project has, and connect to that")
	}
}

// explainGatewayAddress adds a step if a container on an overlay connects to an address on the default gateway network,
// which exists on each host only to give overlay containers a route to the outside. Such an address usually comes from
// a program that announces the address of its default route to its peers.
//
// If no known container has the address, it also marks the packet as stopped. For a stopped packet it replaces the
// advice, unless the port is published.
func (an annotator) explainGatewayAddress() {
	if an.packet.container == nil || !an.packet.destination.IsValid() || !an.isForGatewayNetwork() {
		return
	}

	endpoints := an.Members[an.packet.container.ID]
	isOverlayWithoutGateway := func(ep *cnm.Endpoint) bool {
		n := an.Networks[ep.NetworkID]
		return ep.SeeksGateway && n != nil && isDnetOverlay(n)
	}
	i := slices.IndexFunc(endpoints, isOverlayWithoutGateway)
	if i < 0 || isAccessSandbox(an.packet.container) {
		return
	}

	overlayName := an.NetworkName(endpoints[i].NetworkID)
	verdict := noVerdict
	if an.trace.outcome.passes() && an.trace.receiver == nil {
		// The address is on Docker's bridge, but no known container has it.
		an.trace.outcome.end = stopped
		verdict = drop
	}

	an.trace.addStep(fmt.Sprintf("network %q", overlayName),
		fmt.Sprintf("%s is on this host's gateway network, which only leads outside: "+
			"each host gives out the same addresses there, "+
			"and peers cannot use them; a program that announces the address of its default route needs the option %s",
			an.packet.destination, cnm.OptOneInterface), "", verdict)

	portIsPublished := an.advisePublishedPort() != "" // then the trace has better advice already
	if !an.trace.outcome.passes() && !portIsPublished {
		an.trace.advice = "connect by name; or re-create the network with one interface: " +
			shellcmd.Line("dnet network create --driver overlay --opt one_interface=true", overlayName)
	}
}

// isForGatewayNetwork reports whether the sender has directly addressed a container on dnet's or Docker's gateway
// network, rather than a published port or the host.
func (an annotator) isForGatewayNetwork() bool {
	if an.packet.afterDNAT || an.packet.viaDockerPort || an.Machine.Host.Local(an.packet.destination) {
		return false
	}
	if n, found := an.networkContaining(an.packet.destination); found {
		return n.IsGateway()
	}
	route, found := an.Machine.Host.Way(an.packet.destination)
	return found && route.Link == cnm.GatewayNetwork
}
