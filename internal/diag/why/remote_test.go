package why

import (
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
)

// A container answers no pings, and its host has found no rule that drops the traced packet.
func TestUnansweredPingAndDroppingChains(t *testing.T) {
	onHost := []httpapi.Step{{Where: diag.PlaceHost, What: "drops traffic by default"}}
	inContainer := []httpapi.Step{{Where: `container "db"`, What: "drops traffic by default"}}

	for _, c := range []struct {
		name    string
		probe   probeResult
		report  diag.Arrival
		outcome string
	}{
		{"no chain", probeAnswered, diag.Arrival{}, httpapi.OutcomeArrives},
		{"host's chain", probeAnswered, diag.Arrival{Filters: onHost}, httpapi.OutcomeArrives},
		{"container's chain", probeAnswered, diag.Arrival{Filters: inContainer}, httpapi.OutcomeArrives},
		{"no listener", probeAnswered, diag.Arrival{Filters: onHost, Unheard: true}, httpapi.OutcomeUnheard},
		{"unsure rule", probeAnswered, diag.Arrival{Filters: onHost, Unsure: true}, httpapi.OutcomeUnknown},
		{"no probe", probeNotSent, diag.Arrival{Filters: onHost}, httpapi.OutcomeUnknown},
		{"lost probe, host's chain", probeLost, diag.Arrival{Filters: onHost}, httpapi.OutcomeDropped},
		{"lost probe, container's chain", probeLost, diag.Arrival{Filters: inContainer}, httpapi.OutcomeUnknown},
		{"tunnel down", tunnelDown, diag.Arrival{}, httpapi.OutcomeDropped},
	} {
		t.Run(c.name, func(t *testing.T) {
			rc := &remoteCheck{state: newWalk(new(diag.Scene), diag.Options{}, packet{}).state}
			if c.probe == probeLost || c.probe == probeNotSent { // as probeTunnel does
				rc.trace.outcome.weaken()
			}

			rc.finishAfterProbe(c.probe, hostReply{hostName: "two", report: &c.report})
			if got := rc.trace.outcome.String(); got != c.outcome {
				t.Errorf("the outcome is %s, want %s: %+v", got, c.outcome, rc.trace.steps)
			}
		})
	}
}
