package planner

import (
	"math"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// groupSizeOf returns on how many hosts at once this command may update a service.
func (p *planner) groupSizeOf(service string) uint64 {
	hosts, isSet := p.project.ParallelismOf(p.project.Services[service])

	switch {
	case !isSet || !p.project.Replicated(service) || !p.updatesStartFirst(service):
		return 1
	case hosts == 0:
		return math.MaxUint64
	default:
		return hosts
	}
}

// updatesInGroups reports whether this command may update a service on several hosts at once.
func (p *planner) updatesInGroups(service string) bool { return p.groupSizeOf(service) > 1 }

// groupSteps divides steps into groups that run at once. A group takes the place of its first step. A step that must
// stop its old containers first is a group of one.
func (p *planner) groupSteps(steps []project.Step) (groups [][]project.Step) {
	latestGroup := map[string]int{} // by service

	for _, step := range steps {
		service := step.Services[0] // a start-first service has a step of its own
		if !p.updatesInGroups(service) || !p.checkCanKeepOld(p.FindHost(step.Host), service) {
			groups = append(groups, []project.Step{step})
			continue
		}

		i, hasGroup := latestGroup[service]
		if hasGroup && uint64(len(groups[i])) < p.groupSizeOf(service) {
			groups[i] = append(groups[i], step)
			continue
		}

		latestGroup[service] = len(groups)
		groups = append(groups, []project.Step{step})
	}

	return groups
}
