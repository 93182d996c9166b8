// Package why traces the first packet of a connection, and says why it does or does not arrive.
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
	"github.com/docker/libnetwork/internal/netstate"
)

// Verdicts that a step of a packet trace can have.
const (
	pass      = "pass"
	translate = "translate"
	drop      = "drop"
)

// Forward sends a question to the cluster host whose ID is q.Host, and returns that host's answer.
type Forward = func(ctx context.Context, q httpapi.Question) (httpapi.Explanation, error)

// Answer traces a packet and reports whether it arrives, and why. It ignores q.Host.
//
// The source is a container (by name, alias, Compose service, ID or ID prefix), an address, "host" or "outside".
// "outside" stands for a machine that routes packets for containers to this host, over a link that no network trusts.
// If the source is a container on another host, Answer passes the question to forward, which may be nil.
//
// Besides the test connections that q.Connect selects, Answer sends only these packets:
//   - For a container on another host: pings, or else a probe through the tunnel, and a request to that host's daemon.
//     If the tunnel is silent, a connection to that host's join port.
//   - For a name that dnet does not have: an empty datagram that tests the sender's own firewall, and queries to its
//     name servers.
//   - For a container's name: a query to Docker's DNS server, or to a server in the sender's own resolv.conf, if the
//     sender asks that first.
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
}

func walkForQuestion(ctx context.Context, o diag.Options, q question, protocol netstate.Protocol) (*walk, error) {
	e := o.Engine.Inside()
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
	w.SharedOnly = q.sharedOnly
	return w, nil
}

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

func answer(ctx context.Context, o diag.Options, q question) (httpapi.Explanation, error) {
	protocol, number, err := parseProtocolAndPort(q.Port, q.Protocol)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	w, err := walkForQuestion(ctx, o, q, number)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	source, err := w.lookup().resolveSource(ctx, q.From)
	if err != nil {
		return httpapi.Explanation{}, err
	}
	if source.host != "" {
		return w.traceOnSourceHost(ctx, q, source)
	}

	if w.packet.from == placeContainer {
		w.packet.connectionUse = diag.ConnectionUseOf(ctx, o.Engine.Inside())
	}

	test := connectionTest{state: w.state, from: w.testClient()}
	w.annotate().doubtUnread()
	w.lookup().applyHostAccess(q.To)
	known, err := w.lookup().resolveDestination(ctx, q.To)
	if err != nil {
		return httpapi.Explanation{}, err
	}

	out := httpapi.Explanation{From: q.From, To: q.To, Port: q.Port, Protocol: protocol}
	dialed := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	if known {
		out.Address = w.packet.destination.String()
		testFromOutside := !q.sharedOnly && (q.Connect == nil || *q.Connect)
		w.tracePath(ctx, o, testFromOutside)
	}

	w.annotate().explainGatewayAddress()
	if w.isDestinationHidden() {
		return httpapi.Explanation{}, errLocalOnly
	}

	w.annotate().explainGone(ctx)
	w.annotate().explainUnready(ctx)
	if known {
		var attempts []attempt
		if q.Connect != nil && *q.Connect {
			attempts = test.connectAll(ctx, dialed)
		}
		out.Tried = len(attempts)
		out.Failed = len(failedAttempts(attempts))
		w.annotate().traceOtherAddresses(ctx, q, failedAttempts(attempts))
		test.addResults(attempts)
		w.annotate().noteProjects(q.To, cmp.Or(w.trace.firstBackend, dialed.Addr()))
		w.annotate().noteStaleAddress(q.To)
	}

	out.Allowed = w.trace.outcome.passes()
	out.Steps = w.trace.steps
	out.Outcome = w.trace.outcome.String()
	out.Next = w.trace.advice
	out.Leaves = w.trace.outcome == outcome{end: leftHost, certainty: certain}

	if w.trace.outcome.passes() && w.packet.source.IsValid() {
		out.Source = w.packet.source.String()
	}
	return out, nil
}

// tracePath follows the packet to its resolved destination. If testFromOutside is true, another host may connect to a
// published port, as an outside client.
func (w *walk) tracePath(ctx context.Context, o diag.Options, testFromOutside bool) {
	e := o.Engine.Inside()
	client := w.packet.source
	dialed := netip.AddrPortFrom(w.packet.destination, w.packet.port)
	w.serviceAt = e.PublishedAtAddress
	w.floating = e.FloatingAddresses()
	w.hostID = e.ID()

	if w.checkAccessSandbox() && w.translateIfVIP(e) && w.inside().checkSender(ctx) {
		w.sendPacket()
	}

	last := len(w.trace.steps) - 1
	if w.trace.outcome.passes() && !w.checkKernelRoutes(ctx, e) {
		w.trace.steps = slices.Delete(w.trace.steps, last, last+1) // that step was the arrival
		w.trace.receiver = nil
		w.trace.outcome.end = stopped
	}
	if w.trace.outcome.passes() && w.trace.senderLacksRoute {
		what := fmt.Sprintf("its main routing table has no route to %s, although its networks give it one",
			w.packet.destination)
		w.trace.doubt(w.packet.describeSender(), what, "restore its interfaces and routes: dnet repair")
	}

	if w.trace.receiver != nil && !w.inside().checkReceiver(ctx) {
		w.trace.receiver = nil
		w.trace.outcome.end = stopped
	}

	w.annotate().doubtSourceRule(dialed.Addr())
	w.inside().checkListeners(ctx)
	remote := &remoteCheck{state: w.state}
	if w.trace.remote != nil {
		remote.followToHost(ctx, o)
	}
	if w.packet.servicePacket != nil && w.trace.outcome.passes() {
		remote.followToRemoteBackends(ctx, o)
	}

	toPublishedPort := w.packet.servicePacket != nil || w.trace.receiver != nil
	if toPublishedPort && w.packet.from == diag.PlaceOutside && w.trace.outcome.String() == httpapi.OutcomeArrives &&
		testFromOutside {
		remote.connectFromOutside(ctx, e, client, dialed)
	}

	w.outbound().confirmOutbound(ctx, o)
	w.fastPath().noteBridgedPath(ctx, o)
	w.fastPath().noteRoutedPath(ctx, e)
	remote.explainSilentTunnel(ctx, o)
	w.annotate().doubtSharedMAC(e.View())
	w.annotate().noteLongDatagrams(e)
	w.annotate().noteIdleTimeout()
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
	shared := w.options.Engine.Inside().Shared
	if q.forward == nil || shared == nil || shared.Restricted(w.options.Engine.ID()) {
		// A worker may not send that request.
		cause := fmt.Errorf("container %s: not on this host; run dnet why there", w.describeContainer(source))
		return httpapi.Explanation{}, cnm.E("", cnm.NotFound, cause)
	}

	asked := q.Question
	asked.From = source.id
	asked.Host = source.host
	out, err := q.forward(ctx, asked)
	if err != nil {
		return out, fmt.Errorf("container %s: %w", w.describeContainer(source), err)
	}

	what := fmt.Sprintf("it runs%s, which reports the following steps", w.onHostSuffix(source.host))
	w.trace.note(fmt.Sprintf("container %q", source.name), what)
	out.From = q.From
	out.Steps = append(w.trace.steps, out.Steps...)

	if shared.Restricted(source.host) { // the user may paste the advice into a shell
		out.Next = relayedAdvice(out.Next)
	}
	if out.Next != "" && out.Next != diag.DoctorThere {
		out.Next = fmt.Sprintf("on host %q, %s", w.hostName(source.host), out.Next)
	}
	return out, nil
}

// isDestinationHidden reports whether a finished trace ended at something that another host must not learn about: a
// hidden container, a host port that such a container publishes, or another address of a single-host network.
func (w *walk) isDestinationHidden() bool {
	if !w.SharedOnly {
		return false
	}

	if w.Machine.Host.Local(w.packet.destination) {
		for _, proxied := range []bool{false, true} {
			if _, ep := w.findBinding(proxied); ep != nil && w.isHidden(ep.SandboxID) {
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
