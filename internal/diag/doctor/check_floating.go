package doctor

import (
	"net/netip"
	"os/exec"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
)

// checkFloating reports which host holds each floating address, or why none does, and any fault that keeps clients from reaching the
// address.
func (x *examination) checkFloating() (out []complaint) {
	for _, a := range x.floating {
		unheld := "choose an address that no other machine has, and start a host on its segment"
		faulty := "check the holder's link, and let the switch pass ARP probes (sender 0.0.0.0) and IPv6 multicast between the hosts"
		if a.Routed {
			unheld = "start a host that names it under [[dnet.floating]], and that has quorum"
			faulty = "the hosts that name it need a working default route, must reach each other and the cluster store, and must leave adding the address to dnet; all hosts need this release"
		}
		if slices.ContainsFunc(x.cluster.Peers, x.onlyTunnelIsDown) { // that host may hold the address, unseen
			unheld = x.tunnelAdvice(fixTunnel)
		}
		if a.Fault != "" {
			out = append(out, x.floatingFault(a, faulty))
		}
		for _, reason := range a.Unfit {
			out = append(out, warn("repair that host's default route or its command; a failed command counts until it succeeds, or its daemon restarts",
				"floating address %s has an unfit standby: %s", a.Address, diag.Plain(reason)))
		}
		switch {
		case a.HostID == "":
			out = append(out, wrong(unheld, "no host holds the floating address %s: %s", a.Address, diag.Plain(a.Problem)))
		case a.CommandError != "":
			out = append(out, wrong("correct the command under [[dnet.floating]] on that host, or what it calls; it is retried until it succeeds",
				"host %q holds the floating address %s, but its command fails: %s", diag.Plain(a.Host), a.Address, diag.Plain(a.CommandError)))
		case a.Pending:
			out = append(out, warn("wait for it, or start that host's daemon if it is stopped",
				"host %q holds the floating address %s, but its command has not finished", diag.Plain(a.Host), a.Address))
		default:
			out = append(out, inform("", "host %q holds the floating address %s", diag.Plain(a.Host), a.Address))
		}
	}
	return append(out, x.routed...)
}

// floatingFault returns the finding for a floating address with a fault. The host that holds the address may only seem down because this
// host's tunnel to it is blocked, so the advice covers that case.
func (x *examination) floatingFault(a engine.FloatingAddress, fix string) complaint {
	found := wrong(fix, "floating address %s: %s", a.Address, diag.Plain(a.Fault))
	switch holder := x.cluster.Peer(a.HostID); {
	case a.Routed:
	case x.onlyTunnelIsDown(holder):
		found.message += "; its daemon runs, but it answers no probes through the tunnel"
		found.fix = x.tunnelAdvice(fixTunnel)
	case x.cluster.StateOf(holder).Status == httpapi.HostDown:
		found.fix = x.tunnelAdvice("if the other hosts see it down too, start its daemon or power it off")
	}
	return found
}

// routedComplaints checks the routed floating addresses in this host's configuration. It verifies that each address's command is
// installed, which a standby host would otherwise find out only during a failover.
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
		if x.Machine.Host.Local(a.Address) {
			out = append(out, a.Address)
		}
	}
	return out
}
