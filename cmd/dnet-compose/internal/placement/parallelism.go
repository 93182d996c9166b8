package placement

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// optParallelism begins the option "parallelism=N" of a service in compose.hosts, which means the same as
// deploy.update_config.parallelism.
const optParallelism = "parallelism"

// addParallelism adds the option "parallelism=N" from a service's line.
func (f *hostsFile) addParallelism(service, word string, line int) error {
	if _, isValid := parseParallelism(word); !isValid {
		return fmt.Errorf("option %q is invalid; want %s=NUMBER, where 0 means all hosts", word, optParallelism)
	}
	if _, isRepeated := f.findParallelism(service); isRepeated {
		return fmt.Errorf("service %q has the option %s twice", service, optParallelism)
	}

	f.serviceOptions = append(f.serviceOptions, lineOption{key: service, option: word, line: line})

	return nil
}

func parseParallelism(word string) (hosts uint64, isValid bool) {
	number, hasPrefix := strings.CutPrefix(word, optParallelism+"=")
	hosts, err := strconv.ParseUint(number, 10, 64)

	return hosts, hasPrefix && err == nil
}

// findParallelism returns the parallelism that compose.hosts gives a service.
func (f *hostsFile) findParallelism(service string) (hosts uint64, isSet bool) {
	for _, o := range f.serviceOptions {
		if hosts, isValid := parseParallelism(o.option); isValid && o.key == service {
			return hosts, true
		}
	}

	return 0, false
}

// parallelismOf returns a service's parallelism from compose.hosts, or else from the Compose file.
func (p *Placement) parallelismOf(s types.ServiceConfig) (hosts uint64, isSet bool) {
	if hosts, isSet := p.findParallelism(s.Name); isSet {
		return hosts, true
	}
	if s.Deploy == nil || s.Deploy.UpdateConfig == nil || s.Deploy.UpdateConfig.Parallelism == nil {
		return 0, false
	}

	return *s.Deploy.UpdateConfig.Parallelism, true
}

// groupSizeOf returns on how many hosts at once this command may update a service.
func (p *planner) groupSizeOf(service string) uint64 {
	hosts, isSet := p.parallelismOf(p.services[service])

	switch {
	case !isSet || !p.Replicated(service) || !p.updatesStartFirst(service):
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
func (p *planner) groupSteps(steps []Step) (groups [][]Step) {
	latestGroup := map[string]int{} // by service

	for _, step := range steps {
		service := step.Services[0] // a start-first service has a step of its own
		if !p.updatesInGroups(service) || !p.checkCanKeepOld(p.findHost(step.Host), service) {
			groups = append(groups, []Step{step})
			continue
		}

		i, hasGroup := latestGroup[service]
		if hasGroup && uint64(len(groups[i])) < p.groupSizeOf(service) {
			groups[i] = append(groups[i], step)
			continue
		}

		latestGroup[service] = len(groups)
		groups = append(groups, []Step{step})
	}

	return groups
}

// SplitGroup returns the steps of the group with which some actions begin, and the actions that follow that group.
func SplitGroup(actions []Action) (group []Start, rest []Action) {
	for _, action := range actions {
		step, isStart := action.(Start)
		if !isStart {
			break
		}

		group = append(group, step)
		if !step.RunsWithNext {
			break
		}
	}

	return group, actions[len(group):]
}
