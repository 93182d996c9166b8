package recorder

import (
	"maps"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/ownerplan"
)

// recordOwnership notes that the project has its networks again, and which projects have handed over to it.
func (r *Recorder) recordOwnership() {
	taken := ownerplan.New(r.Project, r.Survey, r.Request).ListTakenOver()
	if r.record.TakenOver == nil {
		r.record.TakenOver = taken
	}

	maps.Copy(r.record.TakenOver, taken)
	r.record.IsRemoved = false
}
