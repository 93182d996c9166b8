// Package why traces the first packet of a connection, and says why it does or does not arrive.
//
// The trace is a simulation: methods change a [packet] as the kernel would, and record each step in a [trace]. A method
// that records steps and returns a bool tells by its name what true means:
//   - checkX: the packet passes, and the trace continues.
//   - dropIfX, stopIfX: the method has ended the trace.
//   - tryX: the case applies, and the method has handled it.
//
// A runtime bridge is a bridge that the container runtime manages itself, such as docker0. A container's interface on
// it is described by Sandbox.Runtime.Uplink.
//
// These lookups of [diag.Scene] occur throughout:
//   - Holder(address) is the endpoint of the local container that has the address, or nil.
//   - Members[sandboxID] lists a container's endpoints, and Bridges[link] is the dnet network that has that bridge.
//   - Intent and LinkIntent find one of dnet's own firewall rules.
//   - Machine.Host.Way(address) is the route in the host's main table.
//   - SharedOnly is true if the question comes from another host; see [AnswerShared].
package why

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

// Verdicts that a step of a packet trace can have.
const (
	pass      = "pass"
	translate = "translate"
	drop      = "drop"
	noVerdict = ""
)

// Forward sends a question to the cluster host whose ID is q.Host, and returns that host's answer.
type Forward = func(ctx context.Context, q httpapi.Question) (httpapi.Explanation, error)

// Answer traces a packet and reports whether it arrives, and why. It ignores q.Host.
//
// The source is a container (by name, alias, Compose service, ID or ID prefix), an address, "host" or "outside".
// "outside" stands for a machine that routes packets for containers to this host, over a link that no network trusts.
// If the source is a container on another host, or an outside client sends to another host's address, Answer passes the
// question to forward, which may be nil. For a Compose service, it does so for a replica on each host.
//
// Besides the test connections that q.Connect selects, Answer sends only these packets:
//   - For a container on another host: pings, or else a probe through the tunnel, and a request to that host's daemon.
//     If the tunnel is silent, a connection to that host's join port.
//   - For a name that dnet does not have: an empty datagram that tests the sender's own firewall, and queries to its
//     name servers.
//   - For a container's name: a query to the server that the sender asks first.
//   - For a packet that leaves the host: an ARP request for the gateway, and a query to the host's name server.
//
// An unknown source is a NotFound error, and an ambiguous name is Invalid. An unknown destination is reported in the
// explanation.
func Answer(ctx context.Context, o diag.Options, q httpapi.Question, forward Forward) (httpapi.Explanation, error) {
	return explain(ctx, o, question{Question: q, forward: forward})
}

// Explain is Answer for a source on this host, with the default for test connections.
func Explain(
	ctx context.Context, o diag.Options, from, to string, port int, protocol string,
) (httpapi.Explanation, error) {
	return Answer(ctx, o, httpapi.Question{From: from, To: to, Port: port, Protocol: protocol}, nil)
}

// question holds the parameters of Answer. sharedOnly is true for AnswerShared.
type question struct {
	httpapi.Question
	forward    Forward
	sharedOnly bool
	// fromWorker is true if a worker has asked, which may not make this host send test packets.
	fromWorker bool
	// isRepeated is true for the trace of one of the destination's further addresses.
	isRepeated bool
}

// walkForQuestion takes a snapshot of this host, and returns a walk whose packet has the question's protocol and port.
// The source and destination are not resolved yet.
func walkForQuestion(ctx context.Context, o diag.Options, q question, protocol netstate.Protocol) (*walk, error) {
	e := o.Engine
	records := e.Records()
	machine, err := o.SurveyPath(ctx)
	if err != nil {
		return nil, err
	}

	scene := diag.NewScene(records, machine, o.Engine.Statistics().Firewall)
	w := newWalk(scene, o, packet{
		protocol: protocol,
		port:     uint16(q.Port),
		asked:    targetText(q.To, uint16(q.Port), protocol),
	})
	w.names = e.View().Names
	w.remoteEndpoints = e.Elsewhere
	w.unusableNetworks = diag.RefusedNetworks(e)
	w.SharedOnly, w.forWorker = q.sharedOnly, q.fromWorker
	return w, nil
}

// explain answers a question, and prepares the result for display: it shortens IDs, and adds the question to any error
// but errLocalOnly.
func explain(ctx context.Context, o diag.Options, q question) (httpapi.Explanation, error) {
	out, err := answer(ctx, o, q)
	if errors.Is(err, errLocalOnly) {
		return out, err
	}
	for i := range out.Steps {
		step := &out.Steps[i]
		step.Where = cnm.ShortenIDs(step.Where)
		step.What = cnm.ShortenIDs(step.What)
	}
	out.Next = cnm.ShortenIDs(out.Next)
	return out, cnm.Wrap(fmt.Sprintf("explain the path from %q to %q", q.From, q.To), err)
}

// answer resolves the question's source and destination, traces the packet, and opens test connections if asked to.
func answer(ctx context.Context, o diag.Options, q question) (httpapi.Explanation, error) {
	protocolName, protocol, err := parseProtocolAndPort(q.Port, q.Protocol)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	w, err := walkForQuestion(ctx, o, q, protocol)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	source, err := w.lookup().resolveSource(ctx, q.From)
	if err != nil {
		return httpapi.Explanation{}, err
	}
	if source.isRemote() {
		out, err := w.traceOnSourceHost(ctx, q, source)
		return w.traceOtherReplicas(ctx, q, out), err
	}

	if w.packet.from == placeContainer {
		w.packet.connectionUse = diag.ConnectionUseOf(ctx, o.Engine)
	}

	// Choose the client now, because the trace rewrites the packet's source.
	test := connectionTest{state: w.state, from: w.testClient()}
	w.annotate().doubtUnread()
	w.lookup().applyHostAccess(q.To)
	resolved, err := w.lookup().resolveDestination(ctx, q.To)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	out := httpapi.Explanation{From: q.From, To: q.To, Port: q.Port, Protocol: protocolName}
	if resolved {
		out.Address = w.packet.destination.String()
		w.translateOwnPublicAddress()
		if host, found := w.findDestinationHost(ctx); found {
			return w.traceOnDestinationHost(ctx, q, host, out), nil
		}
	}
	out, err = w.traceHere(ctx, q, test, out)
	return w.traceOtherReplicas(ctx, q, out), err
}

// traceHere is the part of answer that follows the packet through this host. out has the fields that repeat the question. Its
// Address is empty if the destination has not resolved.
func (w *walk) traceHere(ctx context.Context, q question, test connectionTest, out httpapi.Explanation) (httpapi.Explanation, error) {
	resolved := out.Address != ""
	dialed := netip.AddrPortFrom(w.packet.destination, w.packet.port) // before any DNAT
	if resolved {
		isTransit := w.isForAnotherMachine()
		// The test from outside is on by default, unlike the source's own test connections below.
		testFromOutside := (q.Connect == nil && !q.sharedOnly) || (q.Connect != nil && *q.Connect)
		w.tracePath(ctx, w.options, testFromOutside)
		if isTransit {
			w.doubtUnknownDestination(q.From, dialed.Addr())
		}
	}

	w.annotate().explainGatewayAddress()
	if w.isDestinationHidden() {
		return httpapi.Explanation{}, errLocalOnly
	}

	w.namePublishingHosts(ctx)
	w.explainInternalPort(ctx)
	w.annotate().explainGone(ctx, q.To)
	w.annotate().explainUnready(ctx)
	if resolved {
		var attempts []attempt
		if q.Connect != nil && *q.Connect {
			attempts = test.connectAll(ctx, dialed)
		}
		out.Tried = len(attempts)
		out.Failed = len(failedAttempts(attempts))
		w.annotate().traceOtherAddresses(ctx, q, failedAttempts(attempts))
		test.applyResults(attempts)
		w.annotate().noteProjects(q.To, cmp.Or(w.trace.firstBackend, dialed.Addr()))
		w.annotate().noteStaleAddress(q.To)
	}
	w.annotate().noteStaleView()

	out = w.trace.explain(out)
	out.Leaves = w.trace.outcome == outcome{end: leftHost, certainty: certain}

	if w.trace.outcome.passes() && w.packet.source.IsValid() {
		out.Source = w.packet.source.String()
	}
	return out, nil
}

// tracePath follows the packet to its resolved destination, checks an arrival against the kernel, the receiver and
// other hosts, and adds notes on the path. If testFromOutside is true, another host may connect to a published port, as
// an outside client.
func (w *walk) tracePath(ctx context.Context, o diag.Options, testFromOutside bool) {
	e := o.Engine
	originalSource := w.packet.source
	dialed := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	w.serviceAt = e.PublishedAtAddress
	w.floating = e.FloatingAddresses()
	w.hostID = e.ID()

	// Each of these returns false if it has ended the trace.
	if w.checkAccessSandbox() && w.checkHolds(e.View()) && w.translateIfVIP(e) && w.containers().checkSender(ctx) {
		w.sendPacket()
	}

	// The remaining steps run even after a drop. Each does nothing unless it applies to the trace so far.
	w.verifyArrival(ctx, e)
	w.annotate().doubtSourceRule(dialed.Addr())
	w.containers().inspectListeners(ctx)

	remote := &remoteCheck{state: w.state}
	if w.trace.remote != nil {
		remote.followToHost(ctx, o)
	}
	if w.packet.isForServicePort() && w.trace.outcome.passes() {
		remote.followToRemoteBackends(ctx, o)
	}

	w.doubtHostReplyRoute(originalSource, dialed.Addr())

	toPublishedPort := w.packet.isForServicePort() || w.trace.receiver != nil
	arrivesFromOutside := w.packet.from == diag.PlaceOutside && w.trace.outcome.String() == httpapi.OutcomeArrives
	if testFromOutside && toPublishedPort && arrivesFromOutside {
		remote.connectFromOutside(ctx, e, originalSource, dialed)
	}

	w.outbound().confirmOutbound(ctx, o)
	w.fastPath().noteBridgedPath(ctx, o)
	w.fastPath().noteRoutedPath(ctx, e)
	remote.explainSilentTunnel(ctx, o)
	w.annotate().doubtSharedMAC(e.View())
	w.annotate().noteLongDatagrams(e)
	w.annotate().noteIdleTimeout()
}

// verifyArrival checks a packet that the simulation has let pass against the live routes and the receiver's own
// firewall. If they stop the packet, it takes the arrival back and clears trace.receiver.
func (w *walk) verifyArrival(ctx context.Context, e *engine.Engine) {
	arrivalStep := len(w.trace.steps) - 1 // checkKernelRoutes appends its drops after this step
	if w.trace.outcome.passes() && !w.checkKernelRoutes(ctx, e) {
		w.trace.steps = slices.Delete(w.trace.steps, arrivalStep, arrivalStep+1)
		w.trace.receiver = nil
		w.trace.outcome.end = stopped
	}

	if w.trace.receiver != nil && !w.containers().checkReceiver(ctx) {
		w.trace.receiver = nil
		w.trace.outcome.end = stopped
	}
}

// targetText returns a destination in the syntax of dnet why.
func targetText(to string, port uint16, protocol netstate.Protocol) string {
	if protocol == diag.AnyICMP {
		return to
	}
	text := net.JoinHostPort(strings.Trim(to, "[]"), strconv.Itoa(int(port)))
	if protocol != netstate.TCP {
		text += "/" + protocol.String()
	}
	return text
}

// parseProtocolAndPort returns a protocol's lower-case name and its number; the default is TCP. It returns an Invalid
// error if the protocol is unknown, or the port does not suit it.
func parseProtocolAndPort(port int, protocol string) (name string, number netstate.Protocol, err error) {
	name = strings.ToLower(protocol)
	switch name {
	case "", "tcp":
		name = "tcp"
		number = netstate.TCP
	case "udp":
		number = netstate.UDP
	case "sctp":
		number = netstate.SCTP
	case "icmp":
		number = diag.AnyICMP
	default:
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("protocol %q: want tcp, udp, sctp or icmp", protocol))
	}

	switch {
	case number == diag.AnyICMP && port != 0:
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("port %d: icmp has no ports", port))
	case number != diag.AnyICMP && (port < 1 || port > 65535):
		return "", 0, cnm.E("", cnm.Invalid, fmt.Errorf("port %d: want a number from 1 to 65535", port))
	}
	return name, number, nil
}

// traceOnSourceHost has the host of a source container trace the packet, since only that host has the routes and rules
// that apply.
func (w *walk) traceOnSourceHost(ctx context.Context, q question, source container) (httpapi.Explanation, error) {
	if !w.canForward(q) {
		cause := fmt.Errorf("container %s: not on this host; run dnet why there", w.describeContainer(source))
		return httpapi.Explanation{}, cnm.E("", cnm.NotFound, cause)
	}

	forwarded := q.Question
	forwarded.From = source.id
	forwarded.Host = source.host
	out, err := q.forward(ctx, forwarded)
	if errors.Is(err, cnm.Unavailable) {
		what := fmt.Sprintf("its host did not trace the packet: %s; a container cannot resolve names while its host's daemon is stopped", diag.Plain(err.Error()))
		w.trace.markUntraceable("container "+w.describeContainer(source), what, diag.DoctorThere)
		w.annotate().noteStaleView()
		return w.trace.explain(httpapi.Explanation{From: q.From, To: q.To, Port: q.Port, Protocol: cmp.Or(strings.ToLower(q.Protocol), "tcp")}), nil
	}
	if err != nil {
		return out, fmt.Errorf("container %s: %w", w.describeContainer(source), err)
	}

	what := fmt.Sprintf("it runs%s, which reports the following steps", w.onHostSuffix(source.host))
	w.trace.note(fmt.Sprintf("container %q", source.name), what)
	return w.relay(q, source.host, out), nil
}

// canForward reports whether this host can pass a question on. Only a cluster member that is not a worker (a restricted host) may.
func (w *walk) canForward(q question) bool {
	clusterStore := w.options.Engine.Shared
	return q.forward != nil && clusterStore != nil && !clusterStore.Restricted(w.options.Engine.ID())
}

// relay returns another host's answer as the answer to q, after the steps so far.
func (w *walk) relay(q question, hostID string, out httpapi.Explanation) httpapi.Explanation {
	out.From = q.From
	out.Steps = append(w.trace.steps, out.Steps...)

	if w.options.Engine.Shared.Restricted(hostID) { // a worker is not trusted, and the user may paste the advice into a shell
		out.Next = relayedAdvice(out.Next)
	}
	if out.Next != "" && out.Next != diag.DoctorThere && !strings.HasPrefix(out.Next, "on host ") { // those name a host already
		out.Next = fmt.Sprintf("on host %q, %s", w.hostName(hostID), out.Next)
	}
	return out
}

// isDestinationHidden reports whether another host has asked, and the trace ended at something that it must not learn
// about: a container that is on no cluster network, a host port that such a container publishes, or another address of
// a single-host network.
func (w *walk) isDestinationHidden() bool {
	if !w.SharedOnly {
		return false
	}

	if w.Machine.Host.Local(w.packet.destination) {
		for _, mechanism := range []portMechanism{viaDNAT, viaProxy} {
			if _, ep := w.findBinding(mechanism); ep != nil && w.isHidden(ep.SandboxID) {
				return true
			}
		}
		sb, _ := w.findRuntimePublisher()
		return sb != nil && w.isHidden(sb.ID)
	}

	if ep := w.Holder(w.packet.destination); ep != nil {
		return w.isHidden(ep.SandboxID)
	}
	if sb := w.receiverOnRuntimeBridge(); sb != nil {
		return w.isHidden(sb.ID)
	}

	n, found := w.networkContaining(w.packet.destination)
	return found && n.Scope != cnm.Global
}
