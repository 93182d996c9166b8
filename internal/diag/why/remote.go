package why

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// remoteCheck follows a packet to other hosts, with pings, probes and requests to their daemons.
type remoteCheck struct {
	state
	// silentTunnel is a tunnel that has not answered.
	silentTunnel tunnel
	// answers has the other hosts' answers about the packet, by host ID.
	answers map[string]diag.Measurement
}

// maxSteps is how many trace steps are taken from another host's answer.
const maxSteps = 10

// pingTime is the timeout for pinging a remote container, enough for two rounds of pings.
const pingTime = 2*echo.Limit + 1500*time.Millisecond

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
	where := rc.describeNetwork(p.Network)
	mayPing := diag.Pingable(o.Engine, rc.trace.senderEndpoint, receiver, p.Address)
	mtu := diag.PathMTU(o.Engine, rc.trace.senderEndpoint)

	// The pings run while the other host prepares its reply.
	var ping diag.PingTest
	var group sync.WaitGroup
	if mayPing {
		group.Go(func() { ping = rc.pingFromSender(ctx, p.Address, mtu) })
	}
	reply := rc.askReceiver(ctx, o, p)
	group.Wait()

	pingsAreLost := mayPing && ping.Trip == 0 && ping.Err == nil
	switch {
	case ping.Trip != 0:
		rc.applyPingResult(where, ping)
	case pingsAreLost:
		rc.trace.note(where, "the container answers no pings")
	case mayPing:
		rc.trace.note(where, "no ping could be sent: "+ping.Err.Error())
	default:
		rc.trace.note(where, "policies do not allow pings to the container, so none is sent")
	}

	// A container may ignore pings and still accept the traced packet, so the tunnel gets a test of its own.
	if ping.Trip == 0 && !reply.rejectsPacket() {
		n := rc.Networks[p.Network]
		if reply.report == nil && rc.dropIfHostIsOff(n, p.Host) {
			return
		}
		rc.applyTunnelTests(reply, rc.probeTunnel(ctx, o.Engine, n, p.Host), pingsAreLost)
		rc.dropIfPathMTUTooSmall(reply.reach, mtu)
	}

	if hostName := cmp.Or(rc.hostName(p.Host), cluster.ShortNode(p.Host)); reply.report == nil {
		rc.finishWithoutReport(hostName, reply.err)
	} else {
		rc.finishWithReport(hostName, reply.report)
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

// applyTunnelTests decides on a packet for a container that has answered no ping, by a probe through the tunnel and by the
// pings between the two hosts' other containers.
func (rc *remoteCheck) applyTunnelTests(reply hostReply, probeIsAnswered, pingsAreLost bool) {
	// The tests between the hosts are incomplete if that host has not answered.
	allPingsAreLost := (reply.report == nil && pingsAreLost) || (reply.report != nil && isDisconnected(reply.reach))
	if !allPingsAreLost {
		return
	}

	rc.silentTunnel = tunnel{host: rc.trace.remote.Host, network: rc.Networks[rc.trace.remote.Network]}
	switch {
	case probeIsAnswered:
		rc.trace.doubt(betweenHosts, "no container that was pinged answers, although its host does", adviceDoctorOnBoth)
		return
	case reply.report == nil:
		rc.trace.drop(betweenHosts, "no answer: neither from the container, nor from its host's daemon", "check that the host is running: dnet cluster ls")
	default:
		for _, problem := range reply.reach.Problems {
			rc.trace.drop(betweenHosts, problem.Message, problem.Fix)
		}
	}
	rc.trace.outcome.end = stopped
}

// applyPingResult updates the trace for a destination that answers pings. It marks the packet as stopped if the
// full-size ones are lost.
func (rc *remoteCheck) applyPingResult(where string, ping diag.PingTest) {
	switch {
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
	e := rc.options.Engine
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

// probeTunnel reports whether a host answers through a network's tunnel, and adds a step with the result: a drop if the
// agent's regular probes get no answers, and a doubt if a single one is lost or not sent. A tunnel that does not answer is
// saved for explainSilentTunnel.
func (rc *remoteCheck) probeTunnel(ctx context.Context, e *engine.Engine, n *cnm.Network, hostID string) bool {
	if e.Shared == nil { // no dnet cluster, so the overlay is a swarm's
		rc.trace.doubt(betweenHosts, "the hosts of a swarm answer no probes", adviceDoctorOnBoth)
		return false
	}

	host := diag.Plain(e.Shared.NameOf(hostID))
	if e.Agent.Down(n, hostID) {
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.drop(betweenHosts, fmt.Sprintf("host %q answers no probes through the tunnel", host), adviceDoctorOnBoth)
		rc.trace.outcome.end = stopped
		return false
	}

	switch answered, err := e.Probe(ctx, hostID, e.Plan(n).Encrypted); {
	case err != nil:
		rc.trace.doubt(betweenHosts, fmt.Sprintf("no probe could be sent to host %q: %v", host, err), adviceDoctorOnBoth)
	case !answered:
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.doubt(betweenHosts, fmt.Sprintf("host %q did not answer a probe through the tunnel just now", host), adviceDoctorOnBoth)
	default:
		rc.trace.pass(betweenHosts, fmt.Sprintf("host %q answers a probe through the tunnel", host))
		return true
	}
	return false
}

// finishWithReport adds the steps of a host that gets the packet, and merges its result into the outcome: a drop, a
// possible drop, a full accept queue, or a missing listener.
func (rc *remoteCheck) finishWithReport(hostName string, report *diag.Arrival) {
	for _, s := range report.Steps[:min(len(report.Steps), maxSteps)] {
		if !slices.Contains([]string{pass, translate, drop}, s.Verdict) {
			s.Verdict = noVerdict
		}
		rc.trace.addStep(fmt.Sprintf("host %q, %s", hostName, diag.Plain(s.Where)), diag.Plain(s.What), diag.Plain(s.Rule), s.Verdict)
	}

	if report.Unsure {
		rc.trace.outcome.weaken()
	}
	switch advice := adviseOnHost(hostName, cmp.Or(report.Next, diag.DoctorThere)); {
	case report.Gone:
		rc.trace.outcome.end, rc.trace.advice = stopped, adviceRetry
	case report.Refused:
		rc.trace.outcome.end, rc.trace.advice = stopped, advice
	case !rc.trace.outcome.passes(): // the packet does not get there
	case report.Full:
		rc.trace.advice = fixFullQueue
	case report.Unheard:
		rc.trace.outcome.end, rc.trace.advice = closedContainerPort, advice
	case report.Unsure:
		rc.trace.advice = advice
	}
}

// finishWithoutReport finishes the trace when the destination host's daemon did not answer. err is the reason, if
// known. If the packet reaches that host, its outcome is unknown if policies may apply there.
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
	rc.trace.note(fmt.Sprintf("host %q", hostName), what)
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
func (rc *remoteCheck) askReceiver(ctx context.Context, o diag.Options, p diag.RemotePacket) hostReply {
	if o.Engine.Shared == nil { // swarm hosts cannot be queried
		return hostReply{}
	}

	ctx, cancel := context.WithTimeout(ctx, diag.AnswerTime)
	defer cancel()
	hosts, err := hostsOf(ctx, o, p.Host, o.Engine.ID())
	if err != nil {
		return hostReply{err: err}
	}

	reach, answers, err := o.Gather(ctx, diag.HostQuestion{Packet: &p}, hosts, []string{o.Engine.ID(), p.Host})
	rc.answers = answers
	return hostReply{reach: reach, report: answers[p.Host].Packet, err: err}
}

// explainSilentTunnel adds the results of checking both ends of a tunnel that has not answered. It inserts a cause before
// the first tunnel step that failed, or at the start if no such step failed.
func (rc *remoteCheck) explainSilentTunnel(ctx context.Context, o diag.Options) {
	hostID := rc.silentTunnel.host
	if hostID == "" || rc.SharedOnly { // another host may learn only about cluster networks
		return
	}

	where, cause := diag.PlaceHost, rc.ObstacleTo(ctx, o, hostID, rc.silentTunnel.network)
	farEnd := rc.answers[hostID].TunnelEnd
	switch {
	case cause.What != "":
	case farEnd == nil:
		rc.trace.note(betweenHosts, "this host's end of the tunnel shows no fault; the other end and the path are not checked")
		return
	case farEnd.What == "":
		rc.trace.note(betweenHosts, "neither end of the tunnel shows a fault; the path between the hosts is not checked")
		return
	default:
		where = fmt.Sprintf("host %q", rc.hostName(hostID))
		cause = diag.Obstacle{What: diag.Plain(farEnd.What), Fix: adviseOnHost(rc.hostName(hostID), farEnd.Fix)}
	}

	failedStep := slices.IndexFunc(rc.trace.steps, func(s httpapi.Step) bool {
		return s.Where == betweenHosts && s.Verdict != pass
	})
	rc.trace.steps = slices.Insert(rc.trace.steps, max(failedStep, 0), httpapi.Step{Where: where, What: cause.What})
	rc.trace.advice = cmp.Or(cause.Fix, rc.trace.advice)
}
