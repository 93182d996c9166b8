package diag

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/engine"
)

// checkFloating reports which host has each floating address, or why none has.
func (x *examination) checkFloating() (out []complaint) {
	for _, a := range x.floating {
		if a.HostID == "" {
			out = append(out, wrong("choose an address that no other machine has, and start a host on its segment", "no host holds the floating address %s: %s", a.Address, plain(a.Problem)))
		} else {
			out = append(out, inform("", "host %q holds the floating address %s", plain(a.Host), a.Address))
		}
	}
	return out
}

// heldHere returns the floating addresses that are currently assigned to this host.
func (x *examination) heldHere() (out []netip.Addr) {
	for _, a := range x.floating {
		if x.machine.Host.Local(a.Address) {
			out = append(out, a.Address)
		}
	}
	return out
}

// floating adds the metrics of floating addresses.
func (s *sample) floating() {
	e := s.options.Engine
	for _, a := range e.FloatingAddresses() {
		s.put(metricFloating, digit(a.HostID == e.ID()), a.Address.String(), a.Host)
	}
}

// toFloating traces a packet to a floating address, an address that moves between hosts. It reports whether the trace
// continues on this host. The result is true if this host holds the address, and the packet is ICMP or is for a
// published service. It is also true if the destination is not a floating address.
func (w *walk) toFloating() bool {
	i := slices.IndexFunc(w.floating, func(a engine.FloatingAddress) bool { return a.Address == w.destination })
	if i < 0 {
		return true
	}
	a, place := w.floating[i], fmt.Sprintf("floating address %s", w.destination)
	if a.HostID == "" {
		w.drop(place, "no host holds it: "+plain(a.Problem), "", "dnet doctor")
		return false
	}
	holder := fmt.Sprintf("host %q holds it", plain(a.Host))
	answer, published := w.service(w.protocol, w.port, w.destination)
	answer.Closed = false // Closed describes this host, but another host may hold the floating address
	switch {
	case w.protocol != anyICMP && (!published || !answer.Serves(w.destination, false)):
		w.drop(place, fmt.Sprintf("%s, and no service publishes port %d there", holder, w.port), "", "list the published ports: dnet service ls --balanced")
	case w.machine.Host.Local(w.destination):
		w.step(place, holder+", which is this host", "", pass)
		return true
	case published && backends(answer) == 0:
		w.dropWithoutBackend(place, fmt.Sprintf("%s for service %q", holder, answer.Service), answer)
	default:
		w.unknown, w.next = true, fmt.Sprintf("follow it on host %q, with outside as the source", plain(a.Host))
		w.step(place, holder+", whose firewall this command does not check", "", "")
	}
	return false
}
