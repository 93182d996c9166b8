package why

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// trace is the result so far: the steps and advice for the user, the path that the packet has taken, and where it ends.
type trace struct {
	steps   []httpapi.Step
	outcome outcome
	// advice tells the user what to do next.
	advice string

	// firstBackend is the address of the backend that the trace follows, if the destination is a VIP.
	firstBackend netip.Addr
	// otherAddresses are the further addresses of the destination's name, or the further backends of its VIP.
	otherAddresses []netip.Addr
	// otherReplicas has one further replica of the source for each other host.
	otherReplicas []container
	// routeTaken is the host's route, if the host has routed the packet.
	routeTaken survey.Route
	// routesToCheck has the addresses of containers to which the host must route the packet or its replies.
	routesToCheck []netip.Addr
	// bridgeCrossing is set if the packet goes from a container over its bridge, without NAT.
	bridgeCrossing *bridgeCrossing

	// receiver is the container that the packet arrives at, or nil if it arrives at none.
	receiver *cnm.Sandbox
	// remote describes the traced packet if its destination is a container on another host. Otherwise it is nil.
	remote *diag.RemotePacket
	// senderEndpoint is the local endpoint that sends the traced packet, if the destination is a container on another
	// host.
	senderEndpoint *cnm.Endpoint
	// gone is the container that last had the name or address at which the trace has ended, if one is known.
	gone *cnm.Departure
	// unready has the backends that are not ready, if the trace has ended for lack of a ready one.
	unready []cnm.Backend
}

// addStep appends a step: where the packet is, what happens to it, the responsible rule, and the verdict (pass,
// translate or drop). The rule and the verdict may be empty.
func (t *trace) addStep(where, what, rule, verdict string) {
	t.steps = append(t.steps, httpapi.Step{Where: where, What: what, Rule: rule, Verdict: verdict})
}

// pass adds a step that lets the packet pass, and names no rule.
func (t *trace) pass(where, what string) { t.addStep(where, what, "", pass) }

// translate adds a step that changes the packet's addresses, and names no rule.
func (t *trace) translate(where, what string) { t.addStep(where, what, "", translate) }

// noteBeforeLastStep inserts a step without a verdict, so that the arrival stays the last step.
func (t *trace) noteBeforeLastStep(where, what string) {
	last := max(len(t.steps)-1, 0)
	t.steps = slices.Insert(t.steps, last, httpapi.Step{Where: where, What: what})
}

// note adds a step that has no verdict.
func (t *trace) note(where, what string) { t.addStep(where, what, "", "") }

// arrive records that the packet reaches its destination.
func (t *trace) arrive(where, what string) {
	t.addStep(where, what, "", pass)
	t.outcome.end = arrived
}

// exitHost ends the trace where the packet leaves the host.
func (t *trace) exitHost(where, what string) {
	t.addStep(where, what, "", pass)
	t.outcome.end = leftHost
}

// drop adds a trace step at which the packet is dropped. The advice says what the user should do. It
// leaves the outcome alone, which starts as stopped: a caller that overrules an arrival must reset outcome.end.
func (t *trace) drop(where, what, advice string) { t.dropByRule(where, what, "", advice) }

// dropByRule is drop for a step that names the rule or policy that drops the packet.
func (t *trace) dropByRule(where, what, rule, advice string) {
	t.addStep(where, what, rule, drop)
	t.advice = advice
}

// doubt adds a trace step at which the packet may or may not be dropped. The trace's outcome is then unknown, unless a
// later step certainly drops the packet.
func (t *trace) doubt(where, what, advice string) {
	t.note(where, "cannot tell: "+what)
	t.outcome.weaken()
	t.advice = cmp.Or(advice, t.advice)
}

// markUntraceable records a step after which the packet's path is not modelled. The outcome is unknown.
func (t *trace) markUntraceable(where, what, advice string) {
	t.doubt(where, what, advice)
	t.outcome.certainty = untraceable
}

// firstObstacle returns the first step that drops the packet, with the trace's advice. It returns the zero Obstacle if
// no step does.
func (t *trace) firstObstacle() diag.Obstacle {
	if i := slices.IndexFunc(t.steps, func(s httpapi.Step) bool { return s.Verdict == drop }); i >= 0 {
		return diag.Obstacle{What: t.steps[i].Where + ": " + t.steps[i].What, Fix: t.advice}
	}
	return diag.Obstacle{}
}

// explain returns out, whose fields repeat the question, with the trace's result.
func (t *trace) explain(out httpapi.Explanation) httpapi.Explanation {
	out.Allowed = t.outcome.passes()
	out.Steps = t.steps
	out.Outcome = t.outcome.String()
	out.Next = t.advice
	return out
}
