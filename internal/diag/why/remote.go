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
func (rc *remoteCheck) followToHost(ctx context.Context, o diag.Options) {
	p := *rc.trace.remote
	network := rc.describeNetwork(rc.trace.remote.Network)
	size := diag.PathMTU(o.Engine, rc.trace.senderEndpoint)
	place := diag.PlaceOf(o.Engine, p.Network, p.Address)
	if place == nil {
		rc.dropAtUnusedAddress(p.Network)
		return
	}

	p.Host = place.Node
	rc.trace.remote.Host = place.Node
	if !diag.Pingable(o.Engine, rc.trace.senderEndpoint, place, p.Address) {
		rc.followWithoutPing(ctx, o, p)
		return
	}

	pings := make(chan diag.PingTest, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, pingTime)
		defer cancel()
		one := []diag.PingTest{{From: rc.packet.container.NamespacePath(), Asked: []netip.Addr{p.Address}, Size: size}}
		diag.RunPings(ctx, one, true)
		pings <- one[0]
	}()

	r, there, err := askReceiver(ctx, o, p)
	ping := <-pings
	name := hostNameIn(r.Hosts, p.Host)
	rc.addPingResult(network, ping)

	if ping.Trip != 0 && !rc.trace.outcome.passes() { // the path is too narrow
		if there != nil {
			rc.finishWithReport(name, there)
		}
		return
	}
	if there == nil && !rc.trace.outcome.passes() && rc.dropIfHostIsOff(rc.Networks[p.Network], p.Host) {
		return
	}

	explained := there != nil && (there.Gone || there.Refused)
	if !rc.trace.outcome.passes() && !explained && isDisconnected(r) {
		rc.dropAtBrokenTunnel(r)
		if there != nil {
			rc.addRemoteSteps(name, there.Filters, "")
		}
		return
	}

	if there == nil {
		rc.finishWithoutReport(name, err)
		return
	}

	if !rc.trace.outcome.passes() && !explained {
		rc.trace.note(network, "the container answers no pings")
		if rc.checkTunnel(ctx, o.Engine.Inside(), rc.Networks[p.Network], p.Host) {
			// A container may ignore pings and still accept the traced packet.
			rc.trace.outcome.end = arrived
		}
		if len(there.Filters) > 0 {
			rc.addRemoteSteps(name, there.Filters, drop)
			rc.trace.outcome.end = stopped
			rc.trace.advice = diag.DoctorThere
		}
	}
	rc.finishWithReport(name, there)
}

// addPingResult adds the result of pinging the destination to the trace.
func (rc *remoteCheck) addPingResult(network string, ping diag.PingTest) {
	switch {
	case ping.Trip == 0:
		rc.trace.outcome.end = stopped
	case ping.Loss() != "":
		rc.trace.note(network, "pings are answered, but with "+ping.Loss())
		rc.trace.advice = diag.FixLoss
	case ping.Whole:
		rc.trace.addStep(network, fmt.Sprintf("pings are answered in %s", ping.Trip.Round(time.Microsecond)), "", pass)
	case ping.Err != nil:
		rc.trace.doubt(network, "a small ping is answered, but a full-size one could not be sent: "+ping.Err.Error(),
			adviceRetry)
	default:
		what := fmt.Sprintf("a small ping is answered, but one of %d bytes is not: connections will stall", ping.Size)
		rc.trace.drop(network, what, diag.FixNarrow)
		rc.trace.outcome.end = stopped
	}
}

// followWithoutPing traces a packet to a container on another host, when policies forbid pinging that container. It
// tests the tunnel with a probe, and with pings between other containers.
func (rc *remoteCheck) followWithoutPing(ctx context.Context, o diag.Options, p diag.RemotePacket) {
	rc.trace.note(rc.describeNetwork(p.Network), "policies do not allow pings to the container, so none is sent")
	r, there, err := askReceiver(ctx, o, p)
	name := hostNameIn(r.Hosts, p.Host)
	if there != nil && (there.Gone || there.Refused) {
		rc.finishWithReport(name, there)
		return
	}

	if there == nil && rc.dropIfHostIsOff(rc.Networks[p.Network], p.Host) {
		return
	}
	if there != nil && isDisconnected(r) {
		rc.dropAtBrokenTunnel(r)
		return
	}

	if !rc.checkTunnel(ctx, o.Engine.Inside(), rc.Networks[p.Network], p.Host) {
		rc.trace.outcome.end = stopped
		return
	}
	if there == nil {
		rc.finishWithoutReport(name, err)
		return
	}

	rc.dropIfPathMTUTooSmall(r, diag.PathMTU(o.Engine, rc.trace.senderEndpoint))
	rc.finishWithReport(name, there)
}

// dropIfPathMTUTooSmall adds a step if pings between other containers of the two hosts show that packets of the given
// size are lost.
func (rc *remoteCheck) dropIfPathMTUTooSmall(r httpapi.ClusterReach, size int) {
	i := slices.IndexFunc(r.Pairs, func(p httpapi.ReachPair) bool {
		return p.Microseconds != 0 && !p.Whole && p.Size <= size
	})
	if i >= 0 {
		what := fmt.Sprintf("between other containers, a small ping is answered, but one of %d bytes is not: "+
			"connections will stall", r.Pairs[i].Size)
		rc.trace.drop(betweenHosts, what, diag.FixNarrow)
		rc.trace.outcome.end = stopped
	}
}

func (rc *remoteCheck) dropAtBrokenTunnel(r httpapi.ClusterReach) {
	rc.trace.outcome.end = stopped
	rc.silentTunnel = tunnel{host: rc.trace.remote.Host, network: rc.Networks[rc.trace.remote.Network]}
	for _, problem := range r.Problems {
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

// dropIfHostIsOff ends the trace if a host is off, by the rule that doctor and the list of hosts use. Call it only if
// that host's daemon has not answered this trace.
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

// checkTunnel looks for evidence that a network's tunnel to a host carries packets. It returns false if the host is
// known to be down, by the liveness that services and the list of hosts use. Otherwise a probe must be answered now, or
// the trace is undecided.
func (rc *remoteCheck) checkTunnel(ctx context.Context, e engine.Inside, n *cnm.Network, hostID string) bool {
	const advice = "run on both hosts: dnet doctor"
	if e.Shared == nil {
		rc.trace.doubt(betweenHosts, "the hosts of a swarm answer no probes", advice)
		return true
	}

	host := diag.Plain(e.Shared.NameOf(hostID))
	if e.Agent.Down(n, hostID) {
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.drop(betweenHosts, fmt.Sprintf("host %q answers no probes through the tunnel", host), advice)
		return false
	}

	switch answered, err := e.Probe(ctx, hostID, e.Plan(n).Encrypted); {
	case err != nil:
		rc.trace.doubt(betweenHosts, fmt.Sprintf("no probe could be sent to host %q: %v", host, err), advice)
	case !answered:
		rc.silentTunnel = tunnel{host: hostID, network: n}
		rc.trace.doubt(betweenHosts, fmt.Sprintf("host %q did not answer a probe through the tunnel just now", host),
			advice)
	default:
		rc.trace.addStep(betweenHosts, fmt.Sprintf("host %q answers a probe through the tunnel", host), "", pass)
	}
	return true
}

// mergeOutcome merges the destination host's report into the outcome: a possible drop, a full accept queue, or a
// missing listener.
func (rc *remoteCheck) mergeOutcome(there *diag.Arrival) {
	if there.Unsure {
		rc.trace.outcome.weaken(doubtful)
	}
	if there.Full {
		rc.trace.advice = fixFullQueue
	}
	if there.Unheard && rc.trace.outcome.passes() {
		rc.trace.outcome.end = closedContainerPort
	}
}

// finishWithReport finishes the trace with the destination host's answer.
func (rc *remoteCheck) finishWithReport(name string, there *diag.Arrival) {
	rc.mergeOutcome(there)
	verdict := ""
	if there.Gone {
		verdict = drop
		rc.trace.outcome.end = stopped
		rc.trace.advice = adviceRetry
	} else if there.Refused {
		verdict = drop
		rc.trace.outcome.end = stopped
		rc.trace.advice = relayedAdvice(there.Next)
	}
	rc.addRemoteSteps(name, there.Steps, verdict)
}

// finishWithoutReport finishes the trace when the destination host did not answer. err is the reason, if known.
func (rc *remoteCheck) finishWithoutReport(host string, err error) {
	what := "its daemon did not report whether a process listens"
	n := rc.Networks[rc.trace.remote.Network]
	if rc.trace.outcome.passes() && (len(n.Policies) > 0 || n.PolicyRevision > 0) {
		rc.trace.outcome.certainty = untraceable
		what += ", nor which policies it enforces"
	}
	if err != nil {
		what += ": " + err.Error()
	}

	if !rc.trace.outcome.passes() {
		rc.silentTunnel = tunnel{host: rc.trace.remote.Host, network: rc.Networks[rc.trace.remote.Network]}
		rc.trace.drop(betweenHosts,
			"no answer: the other host is down, or its tunnel's UDP port is blocked for this host",
			"check that it is running: dnet cluster ls")
	}
	rc.trace.note(fmt.Sprintf("host %q", host), what)
}

// addRemoteSteps appends steps reported by another host.
func (rc *remoteCheck) addRemoteSteps(host string, steps []httpapi.Step, verdict string) {
	for _, s := range steps {
		rc.trace.addStep(fmt.Sprintf("host %q, %s", host, diag.Plain(s.Where)), diag.Plain(s.What), diag.Plain(s.Rule),
			verdict)
	}
}

// isDisconnected reports whether the tunnel between the two hosts in r loses all packets in at least one direction.
func isDisconnected(r httpapi.ClusterReach) bool {
	answered := slices.ContainsFunc(r.Pairs, func(p httpapi.ReachPair) bool { return p.Microseconds != 0 })
	deaf := slices.ContainsFunc(r.Pairs, func(p httpapi.ReachPair) bool { return !p.Arrives })
	return len(r.Problems) > 0 && !answered && (deaf || len(r.Pairs) < 2)
}

// askReceiver asks the destination host what happens to a packet there. It returns the results of connectivity tests
// between that host and this one, and that host's report on the packet. The report is nil if the host did not answer.
func askReceiver(
	ctx context.Context, o diag.Options, p diag.RemotePacket,
) (httpapi.ClusterReach, *diag.Arrival, error) {
	if o.Engine.Inside().Shared == nil { // swarm hosts cannot be queried
		return httpapi.ClusterReach{}, nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, diag.AnswerTime)
	defer cancel()
	hosts, err := hostsOf(ctx, o, p.Host, o.Engine.ID())
	if err != nil {
		return httpapi.ClusterReach{}, nil, err
	}

	r, answers, err := o.Gather(ctx, diag.HostQuestion{Packet: &p}, hosts, []string{o.Engine.ID(), p.Host})
	there := answers[p.Host].Packet
	if err != nil || there == nil {
		return r, nil, err
	}

	there.Steps = there.Steps[:min(len(there.Steps), maxSteps)]
	there.Filters = there.Filters[:min(len(there.Filters), maxSteps)]
	return r, there, nil
}

// explainSilentTunnel adds the cause to a trace in which another host did not answer through the tunnel.
func (rc *remoteCheck) explainSilentTunnel(ctx context.Context, o diag.Options) {
	if rc.silentTunnel.host == "" || rc.SharedOnly {
		return
	}
	if found := rc.ObstacleTo(ctx, o, rc.silentTunnel.host,
		o.Engine.Plan(rc.silentTunnel.network).Encrypted); found.What != "" {
		at := slices.IndexFunc(rc.trace.steps, func(s httpapi.Step) bool {
			return s.Where == betweenHosts && s.Verdict != pass
		})
		rc.trace.steps = slices.Insert(rc.trace.steps, max(at, 0),
			httpapi.Step{Where: diag.PlaceHost, What: found.What})
		rc.trace.advice = cmp.Or(found.Fix, rc.trace.advice)
	}
}
