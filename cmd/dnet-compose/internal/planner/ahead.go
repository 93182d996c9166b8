package planner

import (
	"cmp"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file keeps a command from stopping a container while its connections to a dependency are held, that is, delayed.
//
// One run of Compose stops a server, then its dependents, and only then starts them all. A dependent cannot finish its requests while
// their connections to the server are held, so the two would wait for each other until Docker kills the dependent. Such a server
// therefore "goes ahead": it gets its own step, and its dependents wait until it is ready.

// needs maps each of a command's services to the result of Project.ListNeeded.
type needs map[string][]string

// comesAfter reports whether a service needs another service that does not need it in turn.
func (n needs) comesAfter(service, other string) bool {
	return slices.Contains(n[service], other) && !slices.Contains(n[other], service)
}

// unitOf returns a service and the services that must share its step, because they share a network namespace. It is sorted.
func (n needs) unitOf(service string) []string {
	return lists.SortUnique(lists.Filter(n[service], func(other string) bool { return slices.Contains(n[other], service) }))
}

// chooseServicesAhead sets p.needs and p.ahead. A service goes ahead if the command may stop it, and may also change a dependent.
func (p *planner) chooseServicesAhead(services []string, verb string) {
	p.needs = needs{}
	for _, name := range services {
		p.needs[name] = p.project.ListNeeded(name)
	}

	p.changing = lists.Filter(services, func(name string) bool {
		return p.isForecast(name, verb, func(f plan.Forecast) bool { return f.Outcome != plan.Kept })
	})
	p.ahead = lists.Filter(p.changing, func(name string) bool {
		mayStop := p.RunsAnywhere(p.project, name) && p.isForecast(name, verb, func(f plan.Forecast) bool { return f.Stops() || f.Moves })

		return mayStop && slices.ContainsFunc(p.changing, func(dependent string) bool { return p.needs.comesAfter(dependent, name) })
	})
}

// isForecast reports whether matches is true for the forecast of one of a service's containers. It also checks the dependencies whose
// replacement restarts the service. Call it before any step is planned.
func (p *planner) isForecast(service, verb string, matches func(plan.Forecast) bool) bool {
	for name, rule := range p.project.Services[service].DependsOn {
		follows := rule.Restart || name == p.project.NamespaceOwnerOf(service)
		if follows && p.needs[name] != nil && p.isForecast(name, verb, matches) {
			return true
		}
	}

	return slices.ContainsFunc(p.reachableHostsOf(service), func(h *survey.Facts) bool {
		return slices.ContainsFunc(p.forecast(h, service, plan.Start{Verb: verb}), matches)
	})
}

// findAheadKey returns the first name in unitOf(service) if any of those services goes ahead, and otherwise "".
func (p *planner) findAheadKey(service string) string {
	if unit := p.needs.unitOf(service); len(lists.Intersect(unit, p.ahead)) > 0 {
		return unit[0]
	}

	return ""
}

// sortByWaits reorders the services within each step, so that those which wait for fewer services come first. Independent services
// then share a step. They also start before the first wait, in case the awaited server needs one without declaring that.
//
// A job keeps its place at the end of its step.
func (p *planner) sortByWaits(steps []project.Step) {
	countWaits := func(service string) int {
		return len(lists.Filter(p.ahead, func(server string) bool { return p.needs.comesAfter(service, server) }))
	}

	for _, step := range steps {
		end := len(step.Services)
		for end > 0 && p.project.IsJob(step.Services[end-1]) {
			end--
		}

		slices.SortStableFunc(step.Services[:end], func(a, b string) int {
			return cmp.Or(cmp.Compare(countWaits(a), countWaits(b)), cmp.Compare(p.findAheadKey(a), p.findAheadKey(b)))
		})
	}
}

// planAwaitServers plans to wait for the servers that have gone ahead of the dependents. It skips a server that listens on no port,
// because no connection to it can be held.
func (p *planner) planAwaitServers(dependents []string) {
	var wait plan.AwaitHealth

	for _, name := range p.ahead {
		isNeeded := slices.ContainsFunc(lists.Intersect(dependents, p.changing), func(dependent string) bool { return p.needs.comesAfter(dependent, name) })

		switch {
		case !isNeeded || !p.isListening(name) || len(p.hostsWithStep(name)) == 0:
		case p.project.IsOptional(name):
			wait.Optional = append(wait.Optional, name)
		default:
			wait.Services = append(wait.Services, name)
		}
	}

	if len(wait.Services)+len(wait.Optional) > 0 {
		p.Add(wait)
	}
}

// isListening reports whether the survey has found a container of a service that listens on a port.
func (p *planner) isListening(service string) bool {
	return slices.ContainsFunc(p.ListedHosts(), func(h *survey.Facts) bool {
		return slices.ContainsFunc(h.ContainersOf(p.project, service), func(c survey.Container) bool { return len(h.Listening[c.ID]) > 0 })
	})
}
