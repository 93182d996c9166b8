package planner

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// forecast predicts what a step does to a service's containers, without duplicates. step.Forecasts must already include the
// step's earlier services.
func (p *planner) forecast(h *survey.Facts, service string, step plan.Start) []plan.Forecast {
	containers := h.ContainersAfterCleanUp(p.project, service)

	var changes []plan.Forecast
	for _, container := range containers {
		change := p.forecastContainer(h, service, container, step)
		change.Service = service
		lists.AddOnce(&changes, change)
	}

	if step.Verb != "up" { // start and restart do not scale
		return changes
	}

	scale := p.ScaleOf(p.project.Services[service])
	scaling := fmt.Sprintf("its scale goes from %d to %d", len(containers), scale)

	switch {
	case scale == len(containers):
		return changes
	case len(containers) == 0 && !p.project.Replicated(service) && p.HasContainerAnywhere(p.project, service):
		return []plan.Forecast{{Service: service, Outcome: plan.Created, Moves: true, Reason: "it moves there"}}
	case len(containers) == 0:
		return []plan.Forecast{{Service: service, Outcome: plan.Created, Reason: "it has no container there"}}
	case scale == 0:
		return []plan.Forecast{{Service: service, Outcome: plan.Removed, Reason: scaling}}
	case scale > len(containers):
		return append(changes, plan.Forecast{Service: service, Outcome: plan.Created, Reason: scaling})
	default:
		return append(changes, plan.Forecast{Service: service, Outcome: plan.Removed, Reason: scaling})
	}
}

// forecastContainer predicts what a step does to one existing container. The caller fills in Forecast.Service.
func (p *planner) forecastContainer(h *survey.Facts, service string, container survey.Container, step plan.Start) plan.Forecast {
	if step.Verb == "restart" {
		return plan.Forecast{Outcome: plan.Restarted}
	}

	if step.Verb == "up" && !p.NoRecreate {
		fromOwnChanges := p.forecastRecreation(h, service, container)
		fromDependencies := p.forecastFromDependencies(project.Replica{Host: h.Name, Service: service}, step)

		if fromOwnChanges.Stops() {
			return fromOwnChanges
		}
		if p.NoStart && fromDependencies.Outcome == plan.Restarted {
			if !container.Running() {
				return plan.Forecast{Outcome: plan.Kept}
			}
			fromDependencies.Outcome = plan.Stopped
		}
		if fromDependencies.Stops() {
			if step.KeepOld { // a start-first service is recreated instead, as a restart would interrupt it
				fromDependencies.Outcome = plan.Recreated
			}
			return fromDependencies
		}
	}

	switch owner := p.project.NamespaceOwnerOf(service); {
	case !p.NoStart && (h.HasLostNamespace(p.project, container) || (container.Running() && p.startsAnew(h.Name, owner, step))):
		return plan.Forecast{Outcome: plan.Restarted, Reason: "it must join the new network namespace of " + owner}
	case container.Running() || p.NoStart:
		return plan.Forecast{Outcome: plan.Kept}
	case p.project.IsJob(service):
		return plan.Forecast{Outcome: plan.Started, Reason: "a job runs again each time"}
	default:
		return plan.Forecast{Outcome: plan.Started, Reason: "it is stopped"}
	}
}

// startsAnew reports whether a step, or an earlier one, starts or restarts a container of a service on a host.
func (p *planner) startsAnew(host, service string, step plan.Start) bool {
	return service != "" && slices.ContainsFunc(append(slices.Clone(p.Actions), step), func(action plan.Action) bool {
		start, _ := action.(plan.Start) // other actions have no forecasts

		return start.Host == host && slices.ContainsFunc(start.Forecasts, func(f plan.Forecast) bool {
			return f.Service == service && (f.Outcome == plan.Started || f.Outcome == plan.Restarted)
		})
	})
}

// forecastRecreation says whether "up" recreates a container because of the service's own changes.
func (p *planner) forecastRecreation(h *survey.Facts, service string, container survey.Container) plan.Forecast {
	if p.ForcesRecreation(service) {
		return plan.Forecast{Outcome: plan.Recreated, Reason: "a flag of this command asks for it"}
	}

	settings := p.overrides.CompareSettings(h, service, container)
	image := p.images.ForecastImage(h, service, container)

	var reasons []string
	if settings == survey.Differs {
		reasons = append(reasons, "its settings have changed")
	}
	if image == survey.Differs {
		reasons = append(reasons, "its image has changed")
	}
	if p.overrides.HasOldMounts(h, service, container) {
		reasons = append(reasons, p.files.DescribeOldMounts(h, service, container))
	}
	if hasOldNetworkOrVolume(p.project, service, container, p.networks.Bridges[h.Name]) {
		reasons = append(reasons, "it gets another network or volume")
	}

	switch {
	case len(reasons) > 0:
		return plan.Forecast{Outcome: plan.Recreated, Reason: strings.Join(reasons, ", and ")}
	case image == survey.Undecided:
		return plan.Forecast{Outcome: plan.Recreated, Uncertain: true, Reason: "the build or pull may change its image"}
	case settings == survey.Undecided:
		return plan.Forecast{Outcome: plan.Recreated, Uncertain: true, Reason: "its settings cannot be compared in advance"}
	default:
		return plan.Forecast{Outcome: plan.Kept}
	}
}

// hasOldNetworkOrVolume reports whether a container does not use one of its service's networks or named volumes, or is on a bridge
// network that an overlay replaces. Compose's checksum covers their keys, but not their names.
func hasOldNetworkOrVolume(p *project.Project, service string, container survey.Container, replacedBridges []survey.Network) bool {
	s := p.Services[service]
	for key := range s.Networks {
		network := survey.Network{Name: p.Model.Networks[key].Name}
		_, isAttached := container.NetworkSettings.Networks[network.Name]
		isReplacedBridge := slices.ContainsFunc(replacedBridges, network.HasSameName)
		if (container.Running() && !isAttached) || isReplacedBridge {
			return true
		}
	}

	for _, v := range s.Volumes {
		name := p.Model.Volumes[v.Source].Name // "" unless v is a named volume
		if name != "" && !slices.ContainsFunc(container.Mounts, func(m survey.Mount) bool { return m.Name == name }) {
			return true
		}
	}

	return false
}

// forecastFromDependencies says what happens to a service because earlier services are recreated.
func (p *planner) forecastFromDependencies(service project.Replica, step plan.Start) plan.Forecast {
	result := plan.Forecast{Outcome: plan.Kept}
	shared := project.SharedServicesOf(p.project.Services[service.Service])

	for _, action := range append(slices.Clone(p.Actions), step) {
		earlier, _ := action.(plan.Start) // other actions have no forecasts

		for _, cause := range earlier.Forecasts {
			if cause.Outcome != plan.Recreated && !cause.Moves {
				continue
			}

			if earlier.Host == service.Host && slices.Contains(shared, cause.Service) {
				reason := "it shares a namespace or volumes with " + cause.Service
				return plan.Forecast{Outcome: plan.Recreated, Uncertain: cause.Uncertain, Reason: reason}
			}

			// Keep looking after this: a later cause may recreate the service, which outweighs a restart.
			if p.project.RestartsAfter(service, project.Replica{Host: earlier.Host, Service: cause.Service}) {
				result = plan.Forecast{
					Outcome:   plan.Restarted,
					Uncertain: cause.Uncertain,
					Reason:    "it depends on " + cause.Service,
				}
			}
		}
	}

	return result
}
