package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// remoteCheck follows a packet to other hosts, with pings, probes and requests to their daemons.
type remoteCheck struct {
	state
	// silentTunnel is a tunnel that has not answered.
	silentTunnel tunnel
}

// maxSteps is how many trace steps are taken from another host's answer.
const maxSteps = 10

// pingTime is the timeout for pinging a remote container, enough for two rounds of pings.
const pingTime = 2*echo.Limit + 1500*time.Millisecond

// hostNameIn returns the name of a host, or its short ID if it has no name.
func hostNameIn(hosts []httpapi.ReachHost, id string) string {
	if i := slices.IndexFunc(hosts, func(h httpapi.ReachHost) bool { return h.ID == id && h.Name != "" }); i >= 0 {
		return hosts[i].Name
	}
	return cluster.ShortNode(id)
}

// followToHost traces a packet to a container on another host, by pinging the container and asking that host's daemon.
// It fills in trace.remote.Host, and confirms or takes back the walk's provisional arrival.
func (rc *remoteCheck) followToHost(ctx context.Context, o diag.Options) {
	receiver := diag.PlaceOf(o.Engine, rc.trace.remote.Network, rc.trace.remote.Address)
	if receiver == nil { // no other host has an endpoint with that address any more
		rc.dropAtUnusedAddress(rc.trace.remote.Network)
		return
	}

	rc.trace.remote.Host = receiver.Node
	p := *rc.trace.remote
	if !diag.Pingable(o.Engine, rc.trace.senderEndpoint, receiver, p.Address) {
		rc.followWithoutPing(ctx, o, p)
		return
	}

	// The pings run while the other host prepares its reply.
	mtu := diag.PathMTU(o.Engine, rc.trace.senderEndpoint)
	pings := make(chan diag.PingTest, 1)
	go func() { pings <- rc.pingFromSender(ctx, p.Address, mtu) }()
	reply := askReceiver(ctx, o, p)
	ping := <-pings
	rc.applyPingResult(rc.describeNetwork(p.Network), ping)

	pingAnswered := ping.Trip != 0
	switch {
	case !pingAnswered:
		rc.explainUnansweredPing(ctx, o.Engine.Inside(), p, reply)
	case reply.report != nil:
		rc.finishWithReport(reply.hostName, reply.report)
	case rc.trace.outcome.passes(): // otherwise full-size pings are lost, which is explanation enough
		rc.finishWithoutReport(reply.hostName, reply.err)
	}
}

// pingFromSender pings an address from the sending container, with small packets and with packets of mtu bytes.
func (rc *remoteCheck) pingFromSender(ctx context.Context, address netip.Addr, mtu int) diag.PingTest {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()

	const measureLoss = true
	tests := []diag.PingTest{{From: rc.packet.container.NamespacePath(), Asked: []netip.Addr{address}, Size: mtu}}
	diag.RunPings(ctx, tests, measureLoss)
	return tests[0]
}

// explainUnansweredPing finishes the trace to a remote container that answers no pings, with the cause that its host's
// reply suggests. The packet counts as stopped on entry, because the pings were lost.
func (rc *remoteCheck) explainUnansweredPing(
	ctx context.Context, e engine.Inside, p diag.RemotePacket, reply hostReply,
) {
	switch {
	case reply.report == nil:
		rc.explainSilentHost(p, reply)
	case reply.rejectsPacket():
		rc.finishWithReport(reply.hostName, reply.report)
	case isDisconnected(reply.reach):
		rc.dropAtBrokenTunnel(reply.reach)
		rc.addRemoteSteps(reply.hostName, reply.report.Filters, noVerdict)
	default:
		rc.trace.note(rc.describeNetwork(p.Network), "the container answers no pings")
		probe := rc.probeTunnel(ctx, e, rc.Networks[p.Network], p.Host)
		rc.finishAfterProbe(probe, reply)
	}
}

// finishAfterProbe finishes the trace to a remote container that answers no pings, although its host reports no rule
// that drops the traced packet.
func (rc *remoteCheck) finishAfterProbe(probe probeResult, reply hostReply) {
	if probe != tunnelDown {
		// A container may ignore pings and still accept the traced packet.
		rc.trace.outcome.end = arrived
	}

	// The report has applied the container's chains to the traced packet, but not the host's chains to the tunnel's
	// outer packets. A host chain that drops by default is therefore the likely cause if the tunnel is silent too.
	hostChains := slices.DeleteFunc(slices.Clone(reply.report.Filters), func(s httpapi.Step) bool {
		return s.Where != diag.PlaceHost
	})
	tunnelIsSilent := probe == probeLost || probe == tunnelDown
	if tunnelIsSilent && len(hostChains) > 0 {
		rc.addRemoteSteps(reply.hostName, hostChains, drop)
		rc.trace.outcome.end = stopped
		rc.trace.advice = diag.DoctorThere
	}

	rc.finishWithReport(reply.hostName, reply.report)
}

// explainSilentHost finishes the trace when neither the remote container nor its host's daemon has answered.
func (rc *remoteCheck) explainSilentHost(p diag.RemotePacket, reply hostReply) {
	if rc.dropIfHostIsOff(rc.Networks[p.Network], p.Host) {
		return
	}
	if isDisconnected(reply.reach) {
		rc.dropAtBrokenTunnel(reply.reach)
		return
	}
	rc.finishWithoutReport(reply.hostName, reply.err)
}

// applyPingResult updates the trace with the result of pinging the destination. It marks the packet as stopped if all
// pings are lost, or the full-size ones.
func (rc *remoteCheck) applyPingResult(where string, ping diag.PingTest) {
	switch {
	case ping.Trip == 0: // no answer; the caller adds the step with the cause
		rc.trace.outcome.end = stopped
	case ping.Loss() != "":
		rc.trace.note(where, "pings are answered, but with "+ping.Loss())
		rc.trace.advice = diag.FixLoss
	case ping.Whole: // full-size pings are answered too
		rc.trace.pass(where, fmt.Sprintf("pings are answered in %s", ping.Trip.Round(time.Microsecond)))
	case ping.Err != nil:
		rc.trace.doubt(where, "a small ping is answered, but a full-size one could not be sent: "+ping.Err.Error(),
			adviceRetry)
	default:
		what := fmt.Sprintf("a small ping is answered, but one of %d bytes is not: connections will stall", ping.Size)
		rc.trace.drop(where, what, diag.FixNarrow)
		rc.trace.outcome.end = stopped
	}
}

// followWithoutPing traces a packet to a container on another host, when policies forbid pinging that container. It
// tests the tunnel with a probe, and with pings between other containers.
func (rc *remoteCheck) followWithoutPing(ctx context.Context, o diag.Options, p diag.RemotePacket) {
	rc.trace.note(rc.describeNetwork(p.Network), "policies do not allow pings to the container, so none is sent")
	reply := askReceiver(ctx, o, p)
	if reply.rejectsPacket() {
		rc.finishWithReport(reply.hostName, reply.report)
		return
	}

	if reply.report == nil && rc.dropIfHostIsOff(rc.Networks[p.Network], p.Host) {
		return
	}
	// The tests between the hosts are incomplete if that host has not answered. The probe below decides then.
	if reply.report != nil && isDisconnected(reply.reach) {
		rc.dropAtBrokenTunnel(reply.reach)
		return
	}

	if rc.probeTunnel(ctx, o.Engine.Inside(), rc.Networks[p.Network], p.Host) == tunnelDown {
		rc.trace.outcome.end = stopped
		return
	}
	if reply.report == nil {
		rc.finishWithoutReport(reply.hostName, reply.err)
		return
	}

	rc.dropIfPathMTUTooSmall(reply.reach, diag.PathMTU(o.Engine, rc.trace.senderEndpoint))
	rc.finishWithReport(reply.hostName, reply.report)
}

// dropIfPathMTUTooSmall records a drop if pings between other containers of the two hosts show that packets of the
// given size are lost.
func (rc *remoteCheck) dropIfPathMTUTooSmall(reach httpapi.ClusterReach, size int) {
	i := slices.IndexFunc(reach.Pairs, func(pair httpapi.ReachPair) bool {
		losesOnlyLargePings := pair.Microseconds != 0 && !pair.Whole
		return losesOnlyLargePings && pair.Size <= size
	})
	if i >= 0 {
		what := fmt.Sprintf("between other containers, a small ping is answered, but one of %d bytes is not: "+
			"connections will stall", reach.Pairs[i].Size)
		rc.trace.drop(betweenHosts, what, diag.FixNarrow)
		rc.trace.outcome.end = stopped
	}
}

// dropAtBrokenTunnel ends the trace with a drop for each problem that the tests between the two hosts have found. It
// saves the tunnel for explainSilentTunnel.
func (rc *remoteCheck) dropAtBrokenTunnel(reach httpapi.ClusterReach) {
	rc.trace.outcome.end = stopped
	rc.silentTunnel = tunnel{host: rc.trace.remote.Host, network: rc.Networks[rc.trace.remote.Network]}
	for _, problem := range reach.Problems {
		rc.trace.drop(betweenHosts, problem.Message, problem.Fix)
	}
}

// tunnel identifies the tunnel that carries a network's packets to another host. The host field is that host's ID.
type tunnel struct {
	host    string
	network *cnm.Network
}

// betweenHosts is the place of the steps that concern a tunnel.
const betweenHosts = "between the hosts"

// dropIfHostIsOff ends the trace if the cluster considers a host off, and network n's tunnel to it is down too. It
// reports whether it did. Call it only if that host's daemon has not answered this trace.
func (rc *remoteCheck) dropIfHostIsOff(n *cnm.Network, hostID string) bool {
	e := rc.options.Engine.Inside()
	if !diag.HostState(e, hostID).Off() || !e.Agent.Down(n, hostID) {
		return false
	}

	what := fmt.Sprintf("no answer: host %q answers no probes through the tunnel, and its daemon is not heard, "+
		"so it is off or cut off", rc.hostName(hostID))
	rc.trace.drop(betweenHosts, what, diag.FixHostOff)
	rc.trace.outcome.end = stopped
	rc.silentTunnel = tunnel{host: hostID, network: n}
	return true
}

// probeResult is the result of testing a tunnel.
type probeResult int

const (
	probeAnswered probeResult = iota
	probeNotSent
	// probeLost means that a single probe got no answer, which may be chance.
	probeLost
	// tunnelDown means that the agent's regular probes get no answers.
	tunnelDown
)

// probeTunnel tests a network's tunnel to a host, and adds a step with the result: a drop for tunnelDown, and a doubt
// for a probe that is lost or not sent. A tunnel that does not answer is saved for explainSilentTunnel.
func (rc *remoteCheck) probeTunnel(ctx context.Context, e engine.Inside, n *cnm.Network, hostID string) probeResult {
	const advice = "run on both hosts: dnet doctor"
	if e.Shared == nil { // no dnet cluster, so the overlay is a swarm's
		rc.trace.doubt(betweenHosts, "the hosts of a swarm answer no probes", advice)
		return probeNotSent
	}

	host := diag.Plain(e.Shared.NameOf(hostID))
	if e.Agent.Down(n, hostID) {
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.drop(betweenHosts, fmt.Sprintf("host %q answers no probes through the tunnel", host), advice)
		return tunnelDown
	}

	switch answered, err := e.Probe(ctx, hostID, e.Plan(n).Encrypted); {
	case err != nil:
		rc.trace.doubt(betweenHosts, fmt.Sprintf("no probe could be sent to host %q: %v", host, err), advice)
		return probeNotSent
	case !answered:
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.doubt(betweenHosts, fmt.Sprintf("host %q did not answer a probe through the tunnel just now", host),
			advice)
		return probeLost
	default:
		rc.trace.pass(betweenHosts, fmt.Sprintf("host %q answers a probe through the tunnel", host))
		return probeAnswered
	}
}

// mergeOutcome merges the destination host's report into the outcome: a possible drop, a full accept queue, or a
// missing listener.
func (rc *remoteCheck) mergeOutcome(report *diag.Arrival) {
	if report.Unsure {
		rc.trace.outcome.weaken()
	}
	if report.Full {
		rc.trace.advice = fixFullQueue
	}
	if report.Unheard && rc.trace.outcome.passes() {
		rc.trace.outcome.end = closedContainerPort
	}
}

// finishWithReport finishes the trace with the destination host's answer.
func (rc *remoteCheck) finishWithReport(hostName string, report *diag.Arrival) {
	rc.mergeOutcome(report)
	verdict := noVerdict
	if report.Gone {
		verdict = drop
		rc.trace.outcome.end = stopped
		rc.trace.advice = adviceRetry
	} else if report.Refused {
		verdict = drop
		rc.trace.outcome.end = stopped
		rc.trace.advice = relayedAdvice(report.Next)
	}
	rc.addRemoteSteps(hostName, report.Steps, verdict)
}

// finishWithoutReport finishes the trace when the destination host's daemon did not answer. err is the reason, if
// known. If the pings were lost too, it blames the host or its tunnel. Otherwise the packet reaches that host, and its
// outcome is unknown if policies may apply there.
func (rc *remoteCheck) finishWithoutReport(hostName string, err error) {
	what := "its daemon did not report whether a process listens"
	n := rc.Networks[rc.trace.remote.Network]
	mayHavePolicies := len(n.Policies) > 0 || n.PolicyRevision > 0 // that host may still enforce a deleted one
	if rc.trace.outcome.passes() && mayHavePolicies {
		rc.trace.outcome.certainty = untraceable
		what += ", nor which policies it enforces"
	}
	if err != nil {
		what += ": " + err.Error()
	}

	if !rc.trace.outcome.passes() {
		rc.silentTunnel = tunnel{host: rc.trace.remote.Host, network: n}
		rc.trace.drop(betweenHosts,
			"no answer: the other host is down, or its tunnel's UDP port is blocked for this host",
			"check that it is running: dnet cluster ls")
	}
	rc.trace.note(fmt.Sprintf("host %q", hostName), what)
}

// addRemoteSteps appends the steps that another host has reported, with their text sanitized, and gives each the same
// verdict.
func (rc *remoteCheck) addRemoteSteps(host string, steps []httpapi.Step, verdict string) {
	for _, s := range steps {
		where := fmt.Sprintf("host %q, %s", host, diag.Plain(s.Where))
		rc.trace.addStep(where, diag.Plain(s.What), diag.Plain(s.Rule), verdict)
	}
}

// isDisconnected reports whether the tests between two hosts show that their tunnel loses all packets in at least one
// direction. reach has one pair for each direction that was tested.
func isDisconnected(reach httpapi.ClusterReach) bool {
	anyAnswered := slices.ContainsFunc(reach.Pairs, func(p httpapi.ReachPair) bool { return p.Microseconds != 0 })
	directionLost := slices.ContainsFunc(reach.Pairs, func(p httpapi.ReachPair) bool { return !p.Arrives })
	directionUntested := len(reach.Pairs) < 2
	return len(reach.Problems) > 0 && !anyAnswered && (directionLost || directionUntested)
}

// hostReply is the result of asking the destination host about a packet.
type hostReply struct {
	hostName string
	// reach has the results of connectivity tests between that host and this one.
	reach httpapi.ClusterReach
	// report says what happens to the packet there. It is nil if the host did not answer, and err may then say why.
	report *diag.Arrival
	err    error
}

// rejectsPacket reports whether the host has answered that the container is gone, or that a rule drops the packet.
func (r hostReply) rejectsPacket() bool {
	return r.report != nil && (r.report.Gone || r.report.Refused)
}

// askReceiver asks the destination host what happens to a packet there. A failure to get an answer is part of the
// diagnosis, so it is returned in the reply.
func askReceiver(ctx context.Context, o diag.Options, p diag.RemotePacket) hostReply {
	if o.Engine.Inside().Shared == nil { // swarm hosts cannot be queried
		return hostReply{hostName: cluster.ShortNode(p.Host)}
	}

	ctx, cancel := context.WithTimeout(ctx, diag.AnswerTime)
	defer cancel()
	hosts, err := hostsOf(ctx, o, p.Host, o.Engine.ID())
	if err != nil {
		return hostReply{hostName: cluster.ShortNode(p.Host), err: err}
	}

	reach, answers, err := o.Gather(ctx, diag.HostQuestion{Packet: &p}, hosts, []string{o.Engine.ID(), p.Host})
	hostName := hostNameIn(reach.Hosts, p.Host)
	report := answers[p.Host].Packet
	if err != nil || report == nil {
		return hostReply{hostName: hostName, reach: reach, err: err}
	}

	report.Steps = report.Steps[:min(len(report.Steps), maxSteps)]
	report.Filters = report.Filters[:min(len(report.Filters), maxSteps)]
	return hostReply{hostName: hostName, reach: reach, report: report}
}

// explainSilentTunnel looks for the reason why another host did not answer through the tunnel, if that has happened. It
// inserts the reason before the first tunnel step that failed, or at the start if no such step failed.
func (rc *remoteCheck) explainSilentTunnel(ctx context.Context, o diag.Options) {
	if rc.silentTunnel.host == "" {
		return
	}
	if rc.SharedOnly { // another host has asked, and may learn only about cluster networks
		return
	}

	encrypted := o.Engine.Plan(rc.silentTunnel.network).Encrypted
	obstacle := rc.ObstacleTo(ctx, o, rc.silentTunnel.host, encrypted)
	if obstacle.What == "" {
		return
	}

	failedStep := slices.IndexFunc(rc.trace.steps, func(s httpapi.Step) bool {
		return s.Where == betweenHosts && s.Verdict != pass
	})
	cause := httpapi.Step{Where: diag.PlaceHost, What: obstacle.What}
	rc.trace.steps = slices.Insert(rc.trace.steps, max(failedStep, 0), cause)
	rc.trace.advice = cmp.Or(obstacle.Fix, rc.trace.advice)
}
