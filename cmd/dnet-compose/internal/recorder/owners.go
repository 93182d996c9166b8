package recorder

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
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

// recordEnvReplacement notes which of the command's services get their target's env files. The user has to agree to that once.
func (r *Recorder) recordEnvReplacement() {
	deployed := lists.Filter(r.Request.Services, func(name string) bool {
		return !r.Request.NoRecreate || !r.Survey.HasContainerAnywhere(r.Project, name)
	})
	others := lists.Filter(r.record.EnvReplaced, func(name string) bool { return !slices.Contains(deployed, name) })

	r.record.EnvReplaced = lists.SortUnique(append(others, lists.Intersect(deployed, r.EnvReplaced)...))
}
