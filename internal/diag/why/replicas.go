package why

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// This file repeats a trace from the other hosts of a source that is a Compose service. Each host has its own tunnels,
// routes and firewall, so one replica's result says nothing about the others.

// maxReplicaTraces limits the hosts that are asked at once.
const maxReplicaTraces = 16

// replicasOnOtherHosts returns one of the chosen container's replicas for each other host.
func replicasOnOtherHosts(chosen container, matches []container) (replicas []container) {
	for _, c := range matches {
		isReplica := c.service != "" && c.service == chosen.service && c.project == chosen.project
		isCovered := c.host == chosen.host || slices.ContainsFunc(replicas, func(other container) bool { return other.host == c.host })
		if isReplica && !isCovered && c.isRemote() {
			replicas = append(replicas, c)
		}
	}
	return replicas
}

// traceOtherReplicas returns the answer out, with a step for each of trace.otherReplicas. A packet that arrives from one
// replica, but is not known to arrive from another, has an unknown outcome.
func (w *walk) traceOtherReplicas(ctx context.Context, q question, out httpapi.Explanation) httpapi.Explanation {
	if out.Outcome != httpapi.OutcomeArrives || q.isRepeated || q.sharedOnly {
		return out
	}

	replicas := w.trace.otherReplicas
	traces := make([]trace, len(replicas))
	for start := 0; start < len(replicas); start += maxReplicaTraces {
		var group sync.WaitGroup
		for i := start; i < min(start+maxReplicaTraces, len(replicas)); i++ {
			group.Go(func() { traces[i] = w.traceReplica(ctx, q, replicas[i]) })
		}
		group.Wait()
	}

	for _, t := range traces {
		out.Steps = append(out.Steps, t.steps...)
		if t.outcome.certainty != certain && out.Outcome == httpapi.OutcomeArrives {
			out.Outcome = httpapi.OutcomeUnknown
			out.Leaves = false
			out.Next = t.advice
		}
	}
	return out
}

// traceReplica has a replica's host trace the packet, and sums the answer up in one step.
func (w *walk) traceReplica(ctx context.Context, q question, replica container) (t trace) {
	where := "container " + w.describeContainer(replica)
	askThere := fmt.Sprintf("on host %q, run: %s", w.hostName(replica.host), shellcmd.Line("dnet why", replica.name, w.packet.asked))

	if diag.HostState(w.options.Engine, replica.host).Off() {
		t.note(where, "it is not traced, because its host is off or cut off")
		return t
	}
	if !w.canForward(q) {
		t.doubt(where, "only an administrator host can ask that host for a trace", askThere)
		return t
	}

	forwarded := q.Question
	forwarded.From = replica.id
	forwarded.Host = replica.host
	answer, err := q.forward(ctx, forwarded)

	switch {
	case err != nil:
		t.doubt(where, "its host did not trace the packet: "+diag.Plain(err.Error()), askThere)
	case answer.Outcome == httpapi.OutcomeArrives:
		t.note(where, "its packet arrives too")
	default:
		t.doubt(where, "this replica may fail: "+describeFault(answer), askThere)
	}
	return t
}

// describeFault returns the step that explains why a packet does not arrive.
func describeFault(e httpapi.Explanation) string {
	var drops, doubts string
	for _, s := range slices.Backward(e.Steps) {
		if what, isDoubt := strings.CutPrefix(s.What, "cannot tell: "); isDoubt {
			doubts = s.Where + ": " + what
		} else if isFault(s) {
			drops = s.Where + ": " + s.What
		}
	}
	return cmp.Or(drops, doubts, "the outcome of its trace is "+e.Outcome)
}

// isFault reports whether a step ends the packet's way.
func isFault(s httpapi.Step) bool {
	return s.Verdict == drop || strings.HasPrefix(s.What, noProcess) || strings.HasPrefix(s.What, fullQueue)
}
