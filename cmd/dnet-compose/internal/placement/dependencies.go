package placement

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// Dependency is a condition of depends_on that Compose cannot see, because its service was started by an earlier step.
type Dependency struct {
	// Dependent waits for the containers of Service on Hosts.
	Dependent, Service string
	Hosts              []string
	// Condition is service_healthy or service_completed_successfully.
	Condition string
	// Required is false if a failure is only a warning.
	Required bool
}

// Judge says whether a container meets the condition, has failed to, or may still meet it. The phrase is for messages.
func (d Dependency) Judge(state State) (Progress, string) {
	wantsExit := d.Condition == types.ServiceConditionCompletedSuccessfully

	switch {
	case state.Status == "exited" && wantsExit && state.ExitCode == 0:
		return Done, "has completed"
	case state.Status == "exited":
		return Failed, fmt.Sprintf("has exited with code %d", state.ExitCode)
	case wantsExit && state.Status == "running":
		return Working, "has not completed"
	case wantsExit:
		return Stalled, "is " + state.Status
	case state.Health.Status == "":
		return Failed, "has no health check"
	case state.Health.Status == "starting":
		return Working, "has not passed its health check"
	case state.Health.Status == "healthy":
		return Done, "is healthy"
	default:
		return Failed, "is " + state.Health.Status
	}
}

// planDependencies plans a wait for the depends_on conditions of a step's services, as far as earlier steps have
// started those dependencies. Compose itself waits for dependencies within the step.
func (p *planner) planDependencies(step Step, verb string) {
	if p.NoStart {
		return
	}

	var dependencies []Dependency
	for _, dependent := range step.Services {
		dependsOn := p.services[dependent].DependsOn

		for _, service := range sortedKeys(dependsOn) {
			rule := dependsOn[service]
			hosts := p.hostsWithStep(service)
			applies := verb != "restart" || rule.Restart // a restart follows only "restart: true"
			if !applies || !hasCondition(rule) || len(hosts) == 0 {
				continue
			}

			dependencies = append(dependencies, Dependency{
				Dependent: dependent,
				Service:   service,
				Hosts:     hosts,
				Condition: rule.Condition,
				Required:  rule.Required,
			})
		}
	}

	if len(dependencies) > 0 {
		p.addActions(AwaitDependencies{Host: step.Host, Dependencies: dependencies})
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
	dependsOn := p.services[dependent].DependsOn

	for _, name := range sortedKeys(dependsOn) {
		restartsFirst := dependsOn[name].Restart && slices.Contains(p.Services, name)
		if verb == "restart" && !restartsFirst {
			continue
		}

		dependency := p.services[name]
		isAwaited := hasCondition(dependsOn[name]) && dependsOn[name].Required
		shouldHaveContainer := dependency.GetScale() > 0 && dependency.Provider == nil &&
			len(p.reachableHostsOf(name)) > 0

		if isAwaited && shouldHaveContainer && !p.hasContainerAnywhere(name) {
			p.refuse("service %q depends on %q, which has no container; create it: %s",
				dependent, name, p.Command("up", name))
		}
	}
}

// findImplicitDependencies returns, for each service, the stopped services that plain Compose would start before it,
// because they wait for fewer depends_on conditions. A project may rely on that order without declaring it: a health
// check or a job may need such a service.
func (p *planner) findImplicitDependencies(services []string) map[string][]string {
	stopped := filter(services, func(name string) bool { return !p.IsJob(name) && !p.runsAnywhere(name) })
	depths := map[string]int{}

	sooner := map[string][]string{}
	for _, name := range services {
		sooner[name] = filter(stopped, func(other string) bool {
			return p.conditionDepth(other, depths) < p.conditionDepth(name, depths)
		})
	}

	return sooner
}

// conditionDepth returns the largest number of conditions (healthy or completed) along any depends_on chain that begins
// at a service. It stores its results in cache.
func (p *Placement) conditionDepth(service string, cache map[string]int) int {
	if depth, isCached := cache[service]; isCached {
		return depth
	}

	cache[service] = 0 // this also ends a cycle
	for name, rule := range p.services[service].DependsOn {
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
		return p.IsJob(other) && p.DependsOn(service, other)
	})
}

// RestartsAfter reports whether "up" restarts a service on a host after it has recreated a dependency on some host,
// because of "restart: true". If the service's host has a replica of the dependency, only that replica counts.
func (p *Placement) RestartsAfter(service, dependency Replica) bool {
	isNearest := dependency.Host == service.Host || !p.IsPlacedOn(service.Host, dependency.Service)

	return isNearest && p.services[service.Service].DependsOn[dependency.Service].Restart
}
