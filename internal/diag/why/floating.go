package why

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
)

// checkFloatingAddress traces a packet to a floating address, an address that moves between hosts. It reports whether
// the trace continues on this host. The result is true if this host holds the address, and the packet is ICMP or is for
// a published service. It is also true if the destination is not a floating address.
func (w *walk) checkFloatingAddress() bool {
	i := slices.IndexFunc(w.floating, func(f engine.FloatingAddress) bool { return f.Address == w.packet.destination })
	if i < 0 {
		return true
	}

	floating := w.floating[i]
	where := fmt.Sprintf("floating address %s", w.packet.destination)
	// Every host that is configured with a routed floating address accepts packets for it, but the router sends outside
	// clients only to the host that currently holds it.
	configuredHere := w.Machine.Host.Local(w.packet.destination)
	answersOwnClient := floating.Routed && configuredHere && w.packet.from != diag.PlaceOutside
	heldHere := configuredHere && (!floating.Routed || floating.HostID == w.hostID)

	if floating.HostID == "" && !answersOwnClient {
		w.stopWithoutHolder(where, floating)
		return false
	}

	holder := fmt.Sprintf("host %q holds it", diag.Plain(floating.Host))
	if answersOwnClient {
		holder = "each host that names it answers its own clients"
	}

	service, published := w.serviceAt(w.packet.protocol, w.packet.port, w.packet.destination)
	service.Closed = false // Closed describes this host, but another host may hold the floating address
	const fromHostProcess = false
	portIsServed := published && service.Serves(w.packet.destination, fromHostProcess)

	switch {
	case w.packet.protocol != diag.AnyICMP && !portIsServed:
		what := fmt.Sprintf("%s, and no service publishes port %d there", holder, w.packet.port)
		w.trace.drop(where, what, "list the published ports: dnet service ls --balanced")
	case answersOwnClient:
		w.trace.pass(where, holder)
		return true
	case floatingProblem(floating) != "":
		w.trace.markUntraceable(where, holder+", but "+diag.Plain(floatingProblem(floating)), "dnet doctor")
	case heldHere:
		w.trace.pass(where, holder+", which is this host")
		return true
	case published && diag.ReadyBackends(service) == 0:
		w.dropWithoutBackend(where, fmt.Sprintf("%s for service %q", holder, service.Service), service)
	default:
		// Another host holds the address.
		w.trace.outcome.certainty = untraceable
		w.trace.advice = fmt.Sprintf("follow it on host %q, with outside as the source", diag.Plain(floating.Host))
		w.trace.note(where, holder+", whose firewall this command does not check")
	}
	return false
}

// stopWithoutHolder ends the trace at a floating address that no host holds.
func (w *walk) stopWithoutHolder(where string, floating engine.FloatingAddress) {
	problem := diag.Plain(floating.Problem)
	if floating.Routed {
		w.trace.markUntraceable(where, "no host holds it, so the router may send it anywhere: "+problem, "dnet doctor")
	} else {
		w.trace.drop(where, "no host holds it: "+problem, "dnet doctor")
	}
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
