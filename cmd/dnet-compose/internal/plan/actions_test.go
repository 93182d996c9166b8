package plan

import (
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

func TestEachForecastOfAStepMayDisturb(t *testing.T) {
	for outcome, want := range map[Outcome]bool{Kept: false, Created: false, Started: false, Restarted: true, Recreated: true, Removed: true} {
		step := Start{Forecasts: []Forecast{{Service: "web", Outcome: Kept}, {Service: "db", Outcome: outcome}}}

		if got := MayDisturb([]Action{step}, "db"); got != want {
			t.Errorf("a step that would %s db disturbs it: %t", outcome, got)
		}
		if MayDisturb([]Action{step}, "web") {
			t.Errorf("a step that would %s db disturbs web", outcome)
		}
	}
}

func TestJobCompletesOnlyByExitingWithZero(t *testing.T) {
	job := Dependency{Condition: types.ServiceConditionCompletedSuccessfully}

	for _, test := range []struct {
		status string
		code   int
		want   readiness.Progress
	}{{"exited", 0, readiness.Done}, {"exited", 1, readiness.Failed}, {"running", 0, readiness.Working}, {"restarting", 1, readiness.Stalled}} {
		if got, phrase := job.Judge(survey.State{Status: test.status, ExitCode: test.code}); got != test.want {
			t.Errorf("%+v: got %v (%s)", test, got, phrase)
		}
	}
}
