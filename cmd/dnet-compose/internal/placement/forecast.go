package placement

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// Outcome is what a step does to a container.
type Outcome string

// The outcomes, as a dry run prints them.
const (
	Kept      Outcome = "keep"
	Created   Outcome = "create"
	Started   Outcome = "start"
	Restarted Outcome = "restart"
	Recreated Outcome = "recreate"
	Removed   Outcome = "remove"
)

// Change forecasts what a step does to some of a service's containers. Compose makes the actual decision.
type Change struct {
	Service string
	Outcome Outcome
	// Uncertain is true if the outcome depends on an earlier action, such as a build or a pull.
	Uncertain bool
	Reason    string
	// Moves is true if the created container replaces one on another host. Dependents then treat it as recreated.
	Moves bool
}

// Stops reports whether the change may stop a container.
func (c Change) Stops() bool {
	return c.Outcome == Restarted || c.Outcome == Recreated || c.Outcome == Removed
}

func (c Change) describe() string {
	text := string(c.Outcome) + " " + c.Service
	if c.Uncertain {
		text = Uncertainly + text
	}
	if c.Reason != "" {
		text += ": " + c.Reason
	}

	return text
}

// forecast predicts what a step does to a service's containers, without duplicates. step.Changes must have the
// forecasts for the step's earlier services.
func (p *planner) forecast(h *Facts, service string, step Start) []Change {
	containers := p.containersAfterCleanUp(h, service)

	var changes []Change
	for _, container := range containers {
		change := p.forecastContainer(h, service, container, step)
		change.Service = service
		if !slices.Contains(changes, change) {
			changes = append(changes, change)
		}
	}

	if step.Verb != "up" { // start and restart do not scale
		return changes
	}

	scale := p.scaleOf(service)
	scaling := fmt.Sprintf("its scale goes from %d to %d", len(containers), scale)

	switch {
	case scale == len(containers):
		return changes
	case len(containers) == 0 && !p.Replicated(service) && p.hasContainerAnywhere(service):
		return []Change{{Service: service, Outcome: Created, Moves: true, Reason: "it moves there"}}
	case len(containers) == 0:
		return []Change{{Service: service, Outcome: Created, Reason: "it has no container there"}}
	case scale == 0:
		return []Change{{Service: service, Outcome: Removed, Reason: scaling}}
	case scale > len(containers):
		return append(changes, Change{Service: service, Outcome: Created, Reason: scaling})
	default:
		return append(changes, Change{Service: service, Outcome: Removed, Reason: scaling})
	}
}

func (p *planner) hasContainerAnywhere(service string) bool {
	return slices.ContainsFunc(p.Hosts, func(h *Facts) bool { return p.hasContainerOn(h, service) })
}

// scaleOf returns how many containers a service gets on each of its hosts.
func (p *planner) scaleOf(service string) int {
	s := p.services[service]
	scale := s.GetScale()

	for _, flag := range p.Scales {
		if count, namesService := strings.CutPrefix(flag, service+"="); namesService {
			scale, _ = strconv.Atoi(count) // the command has checked it
		}
	}

	return scale
}

// forecastContainer predicts what a step does to one existing container. The caller fills in Change.Service.
func (p *planner) forecastContainer(h *Facts, service string, container Container, step Start) Change {
	if step.Verb == "restart" {
		return Change{Outcome: Restarted}
	}

	if step.Verb == "up" && !p.NoRecreate {
		fromOwnChanges := p.forecastRecreation(h, service, container)
		fromDependencies := p.forecastFromDependencies(Replica{Host: h.Name, Service: service}, step)

		if fromOwnChanges.Stops() {
			return fromOwnChanges
		}
		if fromDependencies.Stops() {
			if step.KeepOld { // a start-first service is recreated instead, as a restart would interrupt it
				fromDependencies.Outcome = Recreated
			}
			return fromDependencies
		}
	}

	switch {
	case container.Running() || p.NoStart:
		return Change{Outcome: Kept}
	case p.IsJob(service):
		return Change{Outcome: Started, Reason: "a job runs again each time"}
	default:
		return Change{Outcome: Started, Reason: "it is stopped"}
	}
}

// forecastRecreation says whether "up" recreates a container because of the service's own changes.
func (p *planner) forecastRecreation(h *Facts, service string, container Container) Change {
	if p.ForcesRecreation(service) {
		return Change{Outcome: Recreated, Reason: "a flag asks for that"}
	}

	settings := p.forecastSettings(h, service, container)
	image := p.images.forecastImage(h, service, container)

	var reasons []string
	if settings == differs {
		reasons = append(reasons, "its settings have changed")
	}
	if image == differs {
		reasons = append(reasons, "its image has changed")
	}
	if p.hasOldMounts(h, service, container) {
		reasons = append(reasons, p.describeOldMounts(h, service, container))
	}
	if p.hasOldNetworkOrVolume(h, p.services[service], container) {
		reasons = append(reasons, "it gets another network or volume")
	}

	switch {
	case len(reasons) > 0:
		return Change{Outcome: Recreated, Reason: strings.Join(reasons, ", and ")}
	case image == undecided:
		return Change{Outcome: Recreated, Uncertain: true, Reason: "the build or pull may change its image"}
	case settings == undecided:
		return Change{Outcome: Recreated, Uncertain: true, Reason: "its settings cannot be compared in advance"}
	default:
		return Change{Outcome: Kept}
	}
}

// hasOldNetworkOrVolume reports whether a container lacks one of its service's networks or named volumes, or is on a
// bridge network that an overlay replaces. Compose's checksum covers their keys, but not their names.
func (p *planner) hasOldNetworkOrVolume(h *Facts, s types.ServiceConfig, container Container) bool {
	for key := range s.Networks {
		network := Network{Name: p.project.Networks[key].Name}
		_, isAttached := container.NetworkSettings.Networks[network.Name]
		isReplacedBridge := slices.ContainsFunc(p.bridges[h.Name], network.hasSameName)
		if (container.Running() && !isAttached) || isReplacedBridge {
			return true
		}
	}

	for _, v := range s.Volumes {
		name := p.project.Volumes[v.Source].Name // "" unless v is a named volume
		if name != "" && !slices.ContainsFunc(container.Mounts, func(m Mount) bool { return m.Name == name }) {
			return true
		}
	}

	return false
}

// forecastFromDependencies says what happens to a service because earlier services are recreated.
func (p *planner) forecastFromDependencies(service Replica, step Start) Change {
	result := Change{Outcome: Kept}
	shared := sharedServicesOf(p.services[service.Service])

	for _, action := range append(slices.Clone(p.Actions), step) {
		earlier, _ := action.(Start) // other actions have no changes

		for _, cause := range earlier.Changes {
			if cause.Outcome != Recreated && !cause.Moves {
				continue
			}

			if earlier.Host == service.Host && slices.Contains(shared, cause.Service) {
				reason := "it shares a namespace or volumes with " + cause.Service
				return Change{Outcome: Recreated, Uncertain: cause.Uncertain, Reason: reason}
			}

			// Keep looking after this: a later cause may recreate the service, which outweighs a restart.
			if p.RestartsAfter(service, Replica{Host: earlier.Host, Service: cause.Service}) {
				result = Change{
					Outcome:   Restarted,
					Uncertain: cause.Uncertain,
					Reason:    "it depends on " + cause.Service,
				}
			}
		}
	}

	return result
}
