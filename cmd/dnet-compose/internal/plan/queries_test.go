package plan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

func TestOnlyACreatedContainerIsAFurtherOne(t *testing.T) {
	for outcome, want := range map[Outcome]bool{Created: true, Kept: false, Started: false, Restarted: false} {
		actions := []Action{Verify{}, Start{Forecasts: []Forecast{{Service: "db", Outcome: outcome}}}}

		if got := CreatesContainer(actions); got != want {
			t.Errorf("a step that would %s db creates a container: %t", outcome, got)
		}
	}
}

func TestMoveBringsOnlyItsOwnData(t *testing.T) {
	rows, uploads := versions.Location{Volume: "app_rows"}, versions.Location{Volume: "app_uploads"}
	move := MoveData{Uses: []DataUse{{Service: "db", Location: rows}}}

	if !move.Brings(rows) || move.Brings(uploads) {
		t.Errorf("the move brings the rows: %t, and the uploads: %t", move.Brings(rows), move.Brings(uploads))
	}
}

// In one run of Compose, the flag would also reach the services for which it is not meant, and could renew their volumes.
func TestEitherRecreateFlagSetsTheNamedServicesApart(t *testing.T) {
	for _, r := range []Request{{ForceRecreate: true}, {RecreateDeps: true}} {
		if !r.RecreatesByName() {
			t.Errorf("%+v treats all services alike", r)
		}
	}

	if (Request{}).RecreatesByName() {
		t.Error("the named services are set apart without a flag")
	}
}
