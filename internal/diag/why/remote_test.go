package why

import (
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
)

// The destination answers no pings. Only a tunnel that fails a probe too counts as broken.
func TestUnansweredPings(t *testing.T) {
	disconnected := httpapi.ClusterReach{Problems: []httpapi.ReachProblem{{Message: "no answer"}}}

	for _, c := range []struct {
		name    string
		probe   bool // is answered
		reply   hostReply
		outcome string
	}{
		{"other containers answer", true, hostReply{report: new(diag.Arrival)}, httpapi.OutcomeArrives},
		{"no container answers", true, hostReply{report: new(diag.Arrival), reach: disconnected}, httpapi.OutcomeUnknown},
		{"silent daemon", true, hostReply{reach: disconnected}, httpapi.OutcomeUnknown},
		{"silent tunnel", false, hostReply{report: new(diag.Arrival), reach: disconnected}, httpapi.OutcomeDropped},
		{"silent host", false, hostReply{}, httpapi.OutcomeDropped},
	} {
		rc := &remoteCheck{state: newWalk(new(diag.Scene), diag.Options{}, packet{}).state}
		rc.trace.remote = new(diag.RemotePacket)
		rc.trace.outcome.end = arrived

		rc.applyTunnelTests(c.reply, c.probe, true)
		if got := rc.trace.outcome.String(); got != c.outcome {
			t.Errorf("%s: the outcome is %s, want %s: %+v", c.name, got, c.outcome, rc.trace.steps)
		}
	}
}

func TestRemoteStepsKeepTheirVerdicts(t *testing.T) {
	rc := &remoteCheck{state: newWalk(new(diag.Scene), diag.Options{}, packet{}).state}
	steps := []httpapi.Step{{What: "its policies allow the packet", Verdict: pass}, {Verdict: "\x1b[2J"}, {What: "a chain drops it", Verdict: drop}}
	rc.finishWithReport("two", &diag.Arrival{Steps: steps, Refused: true})

	for i, want := range []string{pass, noVerdict, drop} {
		if got := rc.trace.steps[i]; got.Verdict != want {
			t.Errorf("the step is %+v, want the verdict %q", got, want)
		}
	}
}
