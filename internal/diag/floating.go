package diag

import (
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
)

// checkFloating reports which host has each floating address, or why none has, and what keeps it from being served.
func (x *examination) checkFloating() (out []complaint) {
	for _, a := range x.floating {
		unheld := "choose an address that no other machine has, and start a host on its segment"
		faulty := "check the holder's link, and let the switch pass ARP probes (sender 0.0.0.0) and IPv6 multicast between the hosts"
		if a.Routed {
			unheld = "start a host that names it under [[dnet.floating]], and that has quorum"
			faulty = "the hosts that name it need a working default route, must reach each other and the cluster store, and must leave adding the address to dnet; all hosts need this release"
		}
		if slices.ContainsFunc(x.cluster.peers, x.onlyTunnelIsDown) { // that host may hold the address, unseen
			unheld = x.tunnelAdvice(fixTunnel)
		}
		if a.Fault != "" {
			out = append(out, x.floatingFault(a, faulty))
		}
		for _, reason := range a.Unfit {
			out = append(out, warn("repair that host's default route or its command; a failed command counts until it succeeds, or its daemon restarts",
				"floating address %s has an unfit standby: %s", a.Address, plain(reason)))
		}
		switch {
		case a.HostID == "":
			out = append(out, wrong(unheld, "no host holds the floating address %s: %s", a.Address, plain(a.Problem)))
		case a.CommandError != "":
			out = append(out, wrong("correct the command under [[dnet.floating]] on that host, or what it calls; it is retried until it succeeds",
				"host %q holds the floating address %s, but its command fails: %s", plain(a.Host), a.Address, plain(a.CommandError)))
		case a.Pending:
			out = append(out, warn("wait for it, or start that host's daemon if it is stopped",
				"host %q holds the floating address %s, but its command has not finished", plain(a.Host), a.Address))
		default:
			out = append(out, inform("", "host %q holds the floating address %s", plain(a.Host), a.Address))
		}
	}
	return append(out, x.routed...)
}

// floatingFault reports an address's fault. A holder that seems down may serve its clients well, while this host's own
// tunnels are blocked.
func (x *examination) floatingFault(a engine.FloatingAddress, fix string) complaint {
	found := wrong(fix, "floating address %s: %s", a.Address, plain(a.Fault))
	i := slices.IndexFunc(x.cluster.peers, withID(a.HostID))
	if i < 0 || a.Routed {
		return found
	}
	switch holder := x.cluster.peers[i]; {
	case x.onlyTunnelIsDown(holder):
		found.message += "; its daemon runs, so only the tunnel to it is blocked"
		found.fix = x.tunnelAdvice(fixTunnel)
	case x.cluster.stateOf(holder).Status == httpapi.HostDown:
		found.fix = x.tunnelAdvice("if the other hosts see it down too, start its daemon or power it off")
	}
	return found
}

// routedComplaints checks this host's routed addresses. A standby would otherwise find a missing program only in a failover.
func routedComplaints(named []engine.RoutedAddress, used []engine.FloatingAddress) (out []complaint) {
	for _, r := range named {
		if _, err := exec.LookPath(r.Command[0]); err != nil {
			out = append(out, wrong("install the program and make it executable, or correct its path under [[dnet.floating]]",
				"this host cannot run its command for the floating address %s: %v", r.Address, err))
		}
		if !slices.ContainsFunc(used, func(a engine.FloatingAddress) bool { return a.Address == r.Address }) {
			out = append(out, inform("publish a service there with --floating", "this host names the floating address %s, which no service uses", r.Address))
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
		if a.Routed {
			reason, _, _ := strings.Cut(plain(a.CommandError), ": ") // the command's output would make a new series at each attempt
			s.put(metricRouteFails, digit(a.CommandError != ""), a.Address.String(), a.Host, reason)
		}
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
	// Every host that names a routed address answers at it, but the router sends outside clients only to the holder.
	here := w.machine.Host.Local(w.destination)
	direct := a.Routed && here && w.from != placeOutside
	holder := fmt.Sprintf("host %q holds it", plain(a.Host))
	switch {
	case direct:
		holder = "each host that names it answers its own clients"
	case a.HostID == "" && a.Routed:
		w.loseSight(place, "no host holds it, so the router may send it anywhere: "+plain(a.Problem), "dnet doctor")
		return false
	case a.HostID == "":
		w.drop(place, "no host holds it: "+plain(a.Problem), "", "dnet doctor")
		return false
	case a.Routed:
		here = here && a.HostID == w.hostID
	}
	answer, published := w.service(w.protocol, w.port, w.destination)
	answer.Closed = false // Closed describes this host, but another host may hold the floating address
	switch {
	case w.protocol != anyICMP && (!published || !answer.Serves(w.destination, false)):
		w.drop(place, fmt.Sprintf("%s, and no service publishes port %d there", holder, w.port), "", "list the published ports: dnet service ls --balanced")
	case direct:
		w.step(place, holder, "", pass)
		return true
	case trouble(a) != "":
		w.loseSight(place, holder+", but "+plain(trouble(a)), "dnet doctor")
	case here:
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

// trouble returns why clients may not get to the holder of a floating address, or "".
func trouble(a engine.FloatingAddress) string {
	switch {
	case a.CommandError != "":
		return "its command fails: " + a.CommandError
	case a.Pending:
		return "its command has not finished"
	}
	return a.Fault
}
