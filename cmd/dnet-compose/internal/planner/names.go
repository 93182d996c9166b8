package planner

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/ownerplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// This file keeps the project's claims of names up to date. The daemon claims a service's name when its first container starts,
// and never releases it.

// planNameClaims plans to claim the services' names before their containers start, where another project could answer until
// then. It notes the names that another project owns.
func (p *planner) planNameClaims() {
	hasNamesakes := p.overrides.HasNamesakes()
	formerNames := ownerplan.New(p.project, p.Survey, p.Request).ListTakenOver()

	for _, key := range lists.SortedKeys(p.overrides.Overlays) {
		network := p.overrides.Overlays[key]
		claims := p.Cluster.NameClaims(network)
		action := plan.UpdateNames{Network: network}

		for _, name := range p.overrides.ListNames(p.Services, key) {
			if _, isInherited := formerNames[claims.Of(name).Owner()]; isInherited {
				action.Claim = append(action.Claim, name)
				action.Assign = append(action.Assign, name)
				continue
			}
			if !claims.Of(name).Has(p.project.Name) {
				action.Claim = append(action.Claim, name)
			}
			if claims.Of(name).Excludes(p.project.Name) {
				p.Note("on network %s, the name %q belongs to project %s, so a proxy reaches this project's service as %q; "+
					"its own containers still use %q. To take the name over: %s",
					network, name, claims.Of(name).Owner(), claims.NameFor(p.project.Name, name), name,
					p.Cluster.Command("network update --assign-name", name+"="+p.project.Name, network))
			}
		}

		isExposed := hasNamesakes || bool(p.project.Model.Networks[key].External)
		isNeeded := len(action.Assign) > 0 || (len(action.Claim) > 0 && isExposed)
		if isNeeded && p.hasNetwork(network) && p.Cluster.IsWritable() {
			p.Add(action)
		}
	}
}

// listNameReleases returns the actions that release the names which no service of the project has any more. They follow the
// rollout. A container that stays keeps its names, because another Compose file of the project may define it.
func (p *planner) listNameReleases() []plan.Action {
	if !p.definesWholeProject() {
		return nil
	}

	stays := func(c survey.Container) bool {
		if c.IsOrphan(p.project) {
			return !p.RemoveOrphans
		}
		return !slices.Contains(p.Services, c.Service(p.project.Name))
	}

	return releaseNames(p.project, p.Survey, stays, func(network, name string) bool {
		for key, overlay := range p.overrides.Overlays {
			if overlay == network && slices.Contains(p.overrides.ListNames(p.project.All(), key), name) {
				return false
			}
		}
		return true
	})
}

// planNameReleases plans to release the names of the services that "down --volumes" removes. A plain down keeps them, or a
// namesake would get the requests until the next up.
func (d *downPlanner) planNameReleases() {
	if !d.removal.Volumes {
		return
	}

	isWholeProject := len(d.Named) == 0 && len(d.remaining) == 0
	d.Add(releaseNames(d.project, d.Survey, d.keepsContainer, func(network, name string) bool {
		for key, overlay := range d.overrides.Overlays {
			if overlay == network && slices.Contains(d.overrides.ListNames(d.Services, key), name) {
				return true
			}
		}
		return isWholeProject
	})...)
}

// releaseNames returns the actions that release the selected claims of a project, except for those of containers that stay.
func releaseNames(
	p *project.Project, s survey.Survey, stays func(survey.Container) bool, selects func(network, name string) bool,
) (actions []plan.Action) {
	if !s.Cluster.IsWritable() {
		return nil
	}

	var kept []string
	for _, h := range s.Hosts {
		for _, c := range h.Containers {
			if service := c.Service(p.Name); service != "" && stays(c) {
				kept = append(kept, strings.ToLower(service), strings.ToLower(c.Labels[project.LabelService]))
			}
		}
	}

	for _, n := range s.Cluster.Networks {
		action := plan.UpdateNames{Network: n.Name}
		for _, claim := range n.Names {
			isKept := slices.Contains(kept, claim.Name) || slices.Contains(kept, claim.Name+"."+strings.ToLower(n.Name))
			if slices.Contains(claim.Projects, p.Name) && !isKept && selects(n.Name, claim.Name) {
				action.Release = append(action.Release, claim.Name)
			}
		}
		if len(action.Release) > 0 {
			actions = append(actions, action)
		}
	}

	return actions
}
