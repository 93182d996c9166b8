package planner

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// planDependencies plans a wait for the depends_on conditions of a step's services, as far as earlier steps have
// started those dependencies. Compose itself waits for dependencies within the step.
func (p *planner) planDependencies(step project.Step, verb string) {
	if p.NoStart {
		return
	}

	var dependencies []plan.Dependency
	for _, dependent := range step.Services {
		dependsOn := p.project.Services[dependent].DependsOn

		for _, service := range lists.SortedKeys(dependsOn) {
			rule := dependsOn[service]
			hosts := p.hostsWithStep(service)
			applies := verb != "restart" || rule.Restart // a restart follows only "restart: true"
			if !applies || !hasCondition(rule) || len(hosts) == 0 {
				continue
			}

			dependencies = append(dependencies, plan.Dependency{
				Dependent: dependent,
				Service:   service,
				Hosts:     hosts,
				Condition: rule.Condition,
				Required:  rule.Required,
			})
		}
	}

	if len(dependencies) > 0 {
		p.Add(plan.AwaitDependencies{Host: step.Host, Dependencies: dependencies})
	}
}

// hasCondition reports whether a dependent service waits for more than the start of its dependency.
func hasCondition(rule types.ServiceDependency) bool {
	return rule.Condition == types.ServiceConditionHealthy ||
		rule.Condition == types.ServiceConditionCompletedSuccessfully
}

// checkDependenciesExist refuses to start or restart a service that would wait for a required dependency which has no
// container. Compose refuses that too.
func (p *planner) checkDependenciesExist(dependent, verb string) {
	dependsOn := p.project.Services[dependent].DependsOn

	for _, name := range lists.SortedKeys(dependsOn) {
		restartsFirst := dependsOn[name].Restart && slices.Contains(p.Services, name)
		if verb == "restart" && !restartsFirst {
			continue
		}

		dependency := p.project.Services[name]
		isAwaited := hasCondition(dependsOn[name]) && dependsOn[name].Required
		shouldHaveContainer := dependency.GetScale() > 0 && dependency.Provider == nil &&
			len(p.reachableHostsOf(name)) > 0

		if isAwaited && shouldHaveContainer && !p.HasContainerAnywhere(p.project, name) {
			p.Refuse("service %q depends on %q, which has no container; create it: %s",
				dependent, name, p.Command("up", name))
		}
	}
}

// findImplicitDependencies returns, for each service, the stopped services that plain Compose would start before it,
// because they wait for fewer depends_on conditions. A project may rely on that order without declaring it: a health
// check or a job may need such a service.
func (p *planner) findImplicitDependencies(services []string) map[string][]string {
	stopped := lists.Filter(services, func(name string) bool { return !p.project.IsJob(name) && !p.RunsAnywhere(p.project, name) })
	depths := map[string]int{}

	sooner := map[string][]string{}
	for _, name := range services {
		sooner[name] = lists.Filter(stopped, func(other string) bool {
			return p.conditionDepth(other, depths) < p.conditionDepth(name, depths)
		})
	}

	return sooner
}

// conditionDepth returns the largest number of conditions (healthy or completed) along any depends_on chain that begins
// at a service. It stores its results in cache.
func (p *planner) conditionDepth(service string, cache map[string]int) int {
	if depth, isCached := cache[service]; isCached {
		return depth
	}

	cache[service] = 0 // this also ends a cycle
	for name, rule := range p.project.Services[service].DependsOn {
		depth := p.conditionDepth(name, cache)
		if hasCondition(rule) {
			depth++
		}
		cache[service] = max(cache[service], depth)
	}

	return cache[service]
}

// waitsForJob reports whether a service depends on a job, directly or not.
func (p *planner) waitsForJob(service string) bool {
	return slices.ContainsFunc(p.Services, func(other string) bool {
		return p.project.IsJob(other) && p.project.DependsOn(service, other)
	})
}
