package planner

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// FindChanging returns the services of a step whose containers Compose may change. Unlike the plan's forecast, it is called just
// before the step, when the new images are on the host. recreated lists the replicas that earlier steps have replaced.
func FindChanging(p *project.Project, overrides *override.Set, h *survey.Facts, r plan.Request, step plan.Start, recreated []project.Replica) []string {
	if step.Verb != "up" {
		return step.Services
	}

	check := stepCheck{project: p, overrides: overrides, Request: r}
	causes := slices.Clone(recreated)

	var changing []string
	for _, service := range step.Services {
		replica := project.Replica{Host: step.Host, Service: service}
		follows := func(cause project.Replica) bool {
			sharesWithIt := cause.Host == step.Host && slices.Contains(project.SharedServicesOf(p.Services[service]), cause.Service)
			return sharesWithIt || p.RestartsAfter(replica, cause)
		}

		if !check.isUpToDate(h, service) || slices.ContainsFunc(causes, follows) {
			changing = append(changing, service)
			causes = append(causes, replica)
		}
	}

	return changing
}

// stepCheck compares a host's present containers with those that a command wants.
type stepCheck struct {
	project   *project.Project
	overrides *override.Set
	plan.Request
}

// isUpToDate reports whether it is certain that a service on a host runs as the command wants it.
func (p stepCheck) isUpToDate(h *survey.Facts, service string) bool {
	containers := h.ContainersOf(p.project, service)
	if len(containers) == 0 || len(containers) != p.ScaleOf(p.project.Services[service]) {
		return false
	}

	return !slices.ContainsFunc(containers, func(c survey.Container) bool {
		return c.State != "running" || h.HasLostNamespace(p.project, c) || (!p.NoRecreate && p.mayBeOutdated(h, service, c))
	})
}

// mayBeOutdated reports whether Compose may recreate a container, given the images that are on its host now.
func (p stepCheck) mayBeOutdated(h *survey.Facts, service string, c survey.Container) bool {
	hasOldImage := slices.ContainsFunc(p.project.ImageUses([]string{service}), func(use project.ImageUse) bool {
		image := h.Images.Find(use.Name)
		if use.Mount != "" {
			return !use.IsHook() && !imageplan.IsDeployed(h, use.Use, image)
		}
		return !c.HasImage(image)
	})

	return hasOldImage || p.ForcesRecreation(service) || p.overrides.CompareSettings(h, service, c) != survey.Unchanged ||
		p.overrides.HasOldMounts(h, service, c) || hasOldNetworkOrVolume(p.project, service, c, nil)
}

// NeedsComposeAnyway reports whether Compose must run even for a step that changes no container. An unhealthy container may fail a
// condition of depends_on, and Compose warns of orphans.
func NeedsComposeAnyway(p *project.Project, h *survey.Facts, step plan.Start) bool {
	return slices.ContainsFunc(h.Containers, func(c survey.Container) bool {
		isInStep := slices.Contains(step.Services, c.Service(p.Name))
		return (isInStep && !c.LooksWell()) || c.IsOrphan(p)
	})
}

// Protection lists the services of a step whose containers are up to date, but that the local Compose may recreate because it computes
// another hash for them, as when another version of Compose has created them.
type Protection struct {
	// Idle services need nothing. Needy ones must be started, scaled, restarted or waited for.
	Idle, Needy []string
}

// FindProtected returns the services that a step must keep Compose from recreating. Its arguments are those of FindChanging.
func FindProtected(p *project.Project, overrides *override.Set, h *survey.Facts, r plan.Request, step plan.Start, recreated []project.Replica) Protection {
	var protection Protection
	if step.Verb != "up" || r.NoRecreate || r.Kind != plan.Deploy {
		return protection
	}

	check := stepCheck{project: p, overrides: overrides, Request: r}
	replaced := slices.Clone(recreated)

	for _, service := range step.Services {
		replica := project.Replica{Host: step.Host, Service: service}
		containers := h.ContainersOf(p, service)

		losesPartner := slices.ContainsFunc(replaced, func(cause project.Replica) bool {
			return cause.Host == step.Host && slices.Contains(project.SharedServicesOf(p.Services[service]), cause.Service)
		})
		if losesPartner || slices.ContainsFunc(containers, func(c survey.Container) bool { return check.mayBeOutdated(h, service, c) }) {
			replaced = append(replaced, replica)
			continue
		}

		isWell := check.isUpToDate(h, service) && !slices.ContainsFunc(containers, func(c survey.Container) bool { return !c.LooksWell() })
		mayRestart := slices.ContainsFunc(replaced, func(cause project.Replica) bool { return p.RestartsAfter(replica, cause) })

		switch {
		case !slices.ContainsFunc(containers, func(c survey.Container) bool { return overrides.MayHaveOtherHash(h, service, c) }):
		case isWell && !mayRestart:
			protection.Idle = append(protection.Idle, service)
		default:
			protection.Needy = append(protection.Needy, service)
		}
	}

	return protection
}

// SelectOthers returns the services that are not protected.
func (p Protection) SelectOthers(services []string) []string {
	return lists.Filter(services, func(name string) bool { return !slices.Contains(p.Idle, name) && !slices.Contains(p.Needy, name) })
}
