package why

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file handles an outside client's packet for an address that is on no interface of this host. Such a packet usually never
// comes here, so this host's rules say nothing about it.

// isForAnotherMachine reports whether an outside client sends the packet to an address that belongs neither to this host, nor to a
// container network, nor to a floating service.
func (w *walk) isForAnotherMachine() bool {
	destination := w.packet.destination
	if w.packet.from != diag.PlaceOutside || !destination.IsGlobalUnicast() || w.Machine.Host.Local(destination) {
		return false
	}

	_, onNetwork := w.networkContaining(destination)
	isDestination := func(f engine.FloatingAddress) bool { return f.Address == destination }
	return !onNetwork && w.receiverOnRuntimeBridge() == nil &&
		!slices.ContainsFunc(w.options.Engine.FloatingAddresses(), isDestination)
}

// translateOwnPublicAddress rewrites the destination if it is the address at which the cluster reaches this host through 1:1 NAT.
func (w *walk) translateOwnPublicAddress() {
	e := w.options.Engine
	if e.Shared == nil || !w.isForAnotherMachine() || e.Agent.Local.Record().Address != w.packet.destination {
		return
	}

	what := fmt.Sprintf("%s is this host's public address, which a NAT in front of it translates to %s",
		w.packet.destination, e.Self().Address)
	w.trace.translate(diag.PlaceOutside, what)
	w.packet.destination = e.Self().Address
}

// findDestinationHost returns the other host of the cluster to which an outside client sends the packet, if there is exactly one.
func (w *walk) findDestinationHost(ctx context.Context) (_ agent.Peer, found bool) {
	if w.SharedOnly || !w.isForAnotherMachine() { // a question is passed on only once
		return agent.Peer{}, false
	}

	e := w.options.Engine
	hosts := slices.DeleteFunc(diag.ClusterStateOf(e).Peers, func(p agent.Peer) bool { return p.Address != w.packet.destination })
	if len(hosts) == 0 {
		hosts = diag.Locate(ctx, e, diag.Sought{Address: w.packet.destination})
	}
	if len(hosts) != 1 {
		return agent.Peer{}, false
	}
	return hosts[0], true
}

// traceOnDestinationHost has the host with the destination address trace an outside client's packet. If that host cannot be asked,
// the answer says where to ask. out has the fields that repeat the question.
func (w *walk) traceOnDestinationHost(ctx context.Context, q question, host agent.Peer, out httpapi.Explanation) httpapi.Explanation {
	name := diag.Plain(host.Name)
	where := fmt.Sprintf("host %q", name)

	forwarded := q.Question
	forwarded.Host = host.ID
	forwarded.Connect = new(q.Connect == nil || *q.Connect) // the test from outside is on by default

	answer, err := w.askDestinationHost(ctx, q, forwarded)
	if err != nil {
		what := fmt.Sprintf("it has the address %s, but did not trace the packet: %s", w.packet.destination, diag.Plain(err.Error()))
		w.trace.markUntraceable(where, what, fmt.Sprintf("on %s, run: %s", where, shellcmd.Line("dnet why", q.From, w.packet.asked)))
		if diag.HostState(w.options.Engine, host.ID).Off() {
			w.trace.advice = diag.FixHostOff
		}
		return w.trace.explain(out)
	}

	w.trace.note(where, fmt.Sprintf("it has the address %s, and reports the following steps", w.packet.destination))
	answer.To = out.To
	answer.Address = out.Address
	return w.relay(q, host.ID, answer)
}

func (w *walk) askDestinationHost(ctx context.Context, q question, forwarded httpapi.Question) (httpapi.Explanation, error) {
	switch {
	case !w.canForward(q):
		return httpapi.Explanation{}, errors.New("only an administrator host can ask it")
	case diag.HostState(w.options.Engine, forwarded.Host).Off():
		return httpapi.Explanation{}, errors.New("it is off, or cut off from this host")
	}
	return q.forward(ctx, forwarded)
}

// doubtUnknownDestination qualifies the trace of an outside client's packet for an address that no host is known to have. The trace
// takes this host for a router. It is far more likely that the address leads to a host through a provider's NAT or load balancer.
func (w *walk) doubtUnknownDestination(from string, dialed netip.Addr) {
	_, isPublic := cnm.PublicAddress(dialed)
	if !isPublic && w.options.Engine.Shared == nil {
		return
	}

	what := fmt.Sprintf("no host is known to have the address %s; these steps apply only if this host routes for it", dialed)
	target := targetText(diag.PlaceHost, w.packet.port, w.packet.protocol)
	w.trace.markUntraceable(diag.PlaceOutside, what,
		"on the host that the address leads to, run: "+shellcmd.Line("dnet why", from, target))
}

// namePublishingHosts adds a step if an outside client has reached a port that this host does not publish, but others do.
func (w *walk) namePublishingHosts(ctx context.Context) {
	if w.packet.from != diag.PlaceOutside || w.trace.outcome.end != closedHostPort {
		return
	}
	hosts := diag.Locate(ctx, w.options.Engine, diag.Sought{Protocol: w.packet.protocol, Port: w.packet.port})
	if len(hosts) == 0 {
		return
	}

	const most = 3
	var names []string
	for _, host := range hosts[:min(len(hosts), most)] {
		name := fmt.Sprintf("host %q", diag.Plain(host.Name))
		if host.Address.IsValid() {
			name += fmt.Sprintf(" (%s)", host.Address)
		}
		names = append(names, name)
	}
	if len(hosts) > most {
		names = append(names, fmt.Sprintf("%d more", len(hosts)-most))
	}

	w.trace.note("cluster", fmt.Sprintf("port %s is published on %s", w.packet.portText(), strings.Join(names, ", ")))
	w.trace.advice = "send the clients to " + names[0] + ", or publish the port for a service on all hosts"
}
