package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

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
// client may get any of them. It adds a step for each fault found. If test connections have failed, it traces only the
// failed addresses.
func (an annotator) traceOtherAddresses(ctx context.Context, q question, failed []attempt) {
	const most = 4
	var addresses []netip.Addr
	for _, address := range an.trace.otherAddresses {
		if len(failed) == 0 || slices.ContainsFunc(failed, func(a attempt) bool { return a.to.Addr() == address }) {
			addresses = append(addresses, address)
		}
	}

	isFault := func(s httpapi.Step) bool {
		return s.Verdict == drop || strings.HasPrefix(s.What, noProcess) || strings.HasPrefix(s.What, fullQueue)
	}
	q.Connect = new(false)

	for _, address := range addresses[:min(len(addresses), most)] {
		if len(failed) == 0 && an.trace.outcome.String() != httpapi.OutcomeArrives {
			return
		}

		q.To = address.String()
		other, err := explain(ctx, an.options, q)
		i := slices.IndexFunc(other.Steps, isFault)
		if err != nil || i < 0 {
			continue
		}

		what := fmt.Sprintf("the name also has the address %s, which fails: %s", address, other.Steps[i].What)
		if an.trace.firstBackend.IsValid() {
			what = fmt.Sprintf("the backend at %s fails: %s", address, other.Steps[i].What)
		}
		if len(failed) == 0 {
			what = "cannot tell: " + what
		}

		an.trace.note(other.Steps[i].Where, what)
		an.trace.outcome.weaken(doubtful)
		an.trace.advice = cmp.Or(other.Next, adviceListContainers)
	}
}

func (an annotator) noteIdleTimeout() {
	if an.trace.outcome.passes() && an.packet.protocol == netstate.TCP {
		for _, c := range diag.ShortTimeouts(an.options.Engine, an.packet.container) {
			an.trace.note(an.packet.describeSender(), c.Message)
		}
	}
}

// doubtSharedMAC adds a step if either end of a packet on an overlay network shares its MAC address with another
// container.
func (an annotator) doubtSharedMAC(v *cnm.View) {
	if an.trace.bridgeCrossing == nil {
		return
	}

	id := an.trace.bridgeCrossing.from.NetworkID
	names := make(map[netstate.MAC][]string)
	ends := []netstate.MAC{an.trace.bridgeCrossing.from.MAC}
	twice := diag.HeldTwice(v, id)
	shared := make(map[netstate.MAC]netip.Addr)
	add := func(mac netstate.MAC, name string, addresses []netip.Addr) {
		names[mac] = append(names[mac], diag.Plain(name))
		if i := slices.IndexFunc(addresses, func(a netip.Addr) bool { return twice[a] }); i >= 0 {
			shared[mac] = addresses[i]
		}
		if slices.Contains(addresses, an.trace.bridgeCrossing.destination) {
			ends = append(ends, mac)
		}
	}

	for _, ep := range v.EndpointsOf(id) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			add(ep.MAC, sb.Called(), cnm.Addresses(ep))
		}
	}

	for _, other := range cnm.RemotesOf(v, id).All() {
		add(other.MAC, cmp.Or(cnm.RemoteName(other), other.Name), other.Addresses)
	}

	for _, mac := range slices.Compact(ends) {
		both := names[mac]
		if len(both) < 2 || mac.IsZero() {
			continue
		}

		if shared[mac].IsValid() { // the MAC address follows from it
			what := fmt.Sprintf("%q and %q both have the address %s, so either may get the other's packets",
				both[0], both[1], shared[mac])
			an.trace.doubt(an.describeNetwork(id), what,
				"this says which one to restart: dnet doctor")
		} else {
			what := fmt.Sprintf("%q and %q share the MAC address %s, so either may get the other's frames",
				both[0], both[1], mac)
			an.trace.doubt(an.describeNetwork(id), what, diag.FixSharedMAC)
		}
	}
}

// doubtSourceRule warns if source-based routing may divert a connection from the host to a published port at its own
// address. That address is also the connection's source. After DNAT, a routing rule for that source selects a table
// that usually lacks the routes to containers and tunnels.
func (an annotator) doubtSourceRule(dialed netip.Addr) {
	relayed := an.packet.servicePacket != nil && an.packet.servicePacket.Address.Is4() && dialed.Is6()
	if relayed { // the userland proxy makes such a connection
		dialed = an.packet.servicePacket.Address
	}

	sentByHost := an.packet.from == diag.PlaceHost || relayed
	toPublishedPort := an.packet.servicePacket != nil || an.trace.receiver != nil
	if !sentByHost || !an.trace.outcome.passes() || !toPublishedPort || !an.Machine.Host.Local(dialed) {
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
// intended.
func (an annotator) noteProjects(name string, first netip.Addr) {
	var all []container
	for _, address := range append([]netip.Addr{first}, an.trace.otherAddresses...) {
		if c, known := an.containerAt(address); known {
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

// explainGatewayAddress adds to the trace of a connection from an overlay network to an address on the default gateway
// network. Such an address usually comes from a program that announces the address of its default route to its peers.
func (an annotator) explainGatewayAddress() {
	if an.packet.container == nil || !an.packet.destination.IsValid() || !an.isForGatewayNetwork() {
		return
	}

	i := slices.IndexFunc(an.Members[an.packet.container.ID], func(ep *cnm.Endpoint) bool {
		n := an.Networks[ep.NetworkID]
		return ep.SeeksGateway && n != nil && n.TunnelID != 0 && !n.Dynamic
	})
	if i < 0 || an.packet.container.Access.Kind != "" {
		return
	}

	name := an.NetworkName(an.Members[an.packet.container.ID][i].NetworkID)
	verdict := ""
	if an.trace.outcome.passes() && an.trace.receiver == nil {
		// The address is on Docker's bridge, but no known container has it.
		an.trace.outcome.end = stopped
		verdict = drop
	}

	an.trace.addStep(fmt.Sprintf("network %q", name),
		fmt.Sprintf("%s is on this host's gateway network, which only leads outside: "+
			"each host gives out the same addresses there, "+
			"and peers cannot use them; a program that announces the address of its default route needs the option %s",
			an.packet.destination, cnm.OptOneInterface), "", verdict)

	if !an.trace.outcome.passes() && an.advisePublishedPort() == "" {
		an.trace.advice = "connect by name; or re-create the network with one interface: " +
			shellcmd.Line("dnet network create --driver overlay --opt one_interface=true", name)
	}
}

// isForGatewayNetwork reports whether the destination is a container's address on dnet's or Docker's gateway network.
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
