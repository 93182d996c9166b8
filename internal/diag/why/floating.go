package why

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/diag"
)

// checkFloatingAddress traces a packet to a floating address, an address that moves between hosts. It reports whether
// the trace continues on this host. The result is true if this host holds the address, and the packet is ICMP or is for
// a published service. It is also true if the destination is not a floating address.
func (w *walk) checkFloatingAddress() bool {
	i := slices.IndexFunc(w.floating, func(a engine.FloatingAddress) bool { return a.Address == w.packet.destination })
	if i < 0 {
		return true
	}

	a := w.floating[i]
	place := fmt.Sprintf("floating address %s", w.packet.destination)
	// Every host that is configured with a routed floating address accepts packets for it, but the router sends outside
	// clients only to the host that currently holds it.
	here := w.Machine.Host.Local(w.packet.destination)
	direct := a.Routed && here && w.packet.from != diag.PlaceOutside
	holder := fmt.Sprintf("host %q holds it", diag.Plain(a.Host))

	switch {
	case direct:
		holder = "each host that names it answers its own clients"
	case a.HostID == "" && a.Routed:
		w.trace.markUntraceable(place, "no host holds it, so the router may send it anywhere: "+diag.Plain(a.Problem),
			"dnet doctor")
		return false
	case a.HostID == "":
		w.trace.drop(place, "no host holds it: "+diag.Plain(a.Problem), "dnet doctor")
		return false
	case a.Routed:
		here = here && a.HostID == w.hostID
	}

	answer, published := w.serviceAt(w.packet.protocol, w.packet.port, w.packet.destination)
	answer.Closed = false // Closed describes this host, but another host may hold the floating address
	switch {
	case w.packet.protocol != diag.AnyICMP && (!published || !answer.Serves(w.packet.destination, false)):
		what := fmt.Sprintf("%s, and no service publishes port %d there", holder, w.packet.port)
		w.trace.drop(place, what, "list the published ports: dnet service ls --balanced")
	case direct:
		w.trace.addStep(place, holder, "", pass)
		return true
	case floatingProblem(a) != "":
		w.trace.markUntraceable(place, holder+", but "+diag.Plain(floatingProblem(a)), "dnet doctor")
	case here:
		w.trace.addStep(place, holder+", which is this host", "", pass)
		return true
	case published && diag.ReadyBackends(answer) == 0:
		w.dropWithoutBackend(place, fmt.Sprintf("%s for service %q", holder, answer.Service), answer)
	default:
		w.trace.outcome.certainty = untraceable
		w.trace.advice = fmt.Sprintf("follow it on host %q, with outside as the source", diag.Plain(a.Host))
		w.trace.note(place, holder+", whose firewall this command does not check")
	}
	return false
}

// floatingProblem returns why clients may fail to reach the host that holds a floating address, or "".
func floatingProblem(a engine.FloatingAddress) string {
	switch {
	case a.CommandError != "":
		return "its command fails: " + a.CommandError
	case a.Pending:
		return "its command has not finished"
	}
	return a.Fault
}
