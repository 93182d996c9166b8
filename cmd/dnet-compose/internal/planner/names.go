package planner

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/ownerplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file keeps the project's names, and their addresses, from before a service's first step until down.

// planNameClaims plans to claim the services' names, and to keep their addresses, before their containers start. It notes the
// names that another project owns.
func (p *planner) planNameClaims() {
	formerNames := ownerplan.New(p.project, p.Survey, p.Request).ListTakenOver()

	for _, key := range lists.SortedKeys(p.overrides.Overlays) {
		network := p.overrides.Overlays[key]
		claims := p.Cluster.NameClaims(network)
		action := plan.UpdateNames{Network: network, Keep: p.listNamesToKeep(key)}

		for _, name := range p.overrides.ListNames(p.Services, key) {
			if _, isInherited := formerNames[claims.Of(name).Owner()]; isInherited {
				action.Claim = append(action.Claim, name)
				action.Assign = append(action.Assign, name)
				continue
			}
			isKept := slices.ContainsFunc(action.Keep, func(entry httpapi.KeptName) bool { return entry.Names[0] == name })
			if !claims.Of(name).Has(p.project.Name) && !isKept {
				action.Claim = append(action.Claim, name)
			}
			if claims.Of(name).Excludes(p.project.Name) {
				p.Note("on network %s, the name %q belongs to project %s, so a proxy reaches this project's service as %q; "+
					"its own containers still use %q. To take the name over: %s",
					network, name, claims.Of(name).Owner(), claims.NameFor(p.project.Name, name), name,
					p.Cluster.Command("network update --assign-name", name+"="+p.project.Name, network))
			}
		}

		if len(action.Claim)+len(action.Keep) > 0 && p.hasNetwork(network) && p.Cluster.IsWritable() {
			p.Add(action)
		}
	}
}

// listNamesToKeep returns the entries of the command's services that an overlay lacks, or that are out of date.
func (p *planner) listNamesToKeep(key string) (entries []httpapi.KeptName) {
	kept := p.Cluster.ListKeptNames(p.project, p.overrides.Overlays[key])

	for _, name := range p.Services {
		s := p.project.Services[name]
		if !p.overrides.HasContainersOn(s, key) {
			continue
		}

		want := p.overrides.DescribeKeptName(s, key)
		i := slices.IndexFunc(kept, func(have httpapi.KeptName) bool { return have.Names[0] == want.Names[0] })
		if i < 0 {
			entries = append(entries, want)
			continue
		}

		have := kept[i]
		if !p.definesWholeProject() { // only the complete files show all links
			added := lists.Filter(want.Names, func(name string) bool { return !slices.Contains(have.Names, name) })
			want.Names = slices.Concat(have.Names, added[:min(len(added), cnm.MaxNamesOfService-len(have.Names))])
		}
		running := survey.ListAddresses(p.ListedHosts(), p.project, name, key)
		hasAddress := len(have.Addresses) > 0 && (want.Service != "" || len(running) == 0 || slices.ContainsFunc(have.Addresses, running.Has))
		if len(want.Addresses) > 0 {
			hasAddress = slices.Equal(have.Addresses, want.Addresses)
		}
		if !hasAddress || have.Holder != want.Holder || have.Service != want.Service || !slices.Equal(have.Names, want.Names) {
			entries = append(entries, want)
		}
	}

	return entries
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

	const endsClaims = true
	return releaseNames(p.project, p.Survey, endsClaims, stays, func(network, name string) bool {
		for key, overlay := range p.overrides.Overlays {
			if overlay == network && slices.Contains(p.overrides.ListNames(p.project.All(), key), name) {
				return false
			}
		}
		return true
	})
}

// planNameReleases plans to free the addresses of the services that down removes. Only "down --volumes" releases their names
// too, or a namesake would get the requests until the next up.
func (d *downPlanner) planNameReleases() {
	isWholeProject := len(d.Named) == 0 && len(d.remaining) == 0
	d.Add(releaseNames(d.project, d.Survey, d.removal.Volumes, d.keepsContainer, func(network, name string) bool {
		for key, overlay := range d.overrides.Overlays {
			if overlay == network && slices.Contains(d.overrides.ListNames(d.Services, key), name) {
				return true
			}
		}
		return isWholeProject
	})...)
}

// releaseNames returns the actions that free the addresses of a project's selected names, except for those of containers that
// stay. With endsClaims, they release the names too.
func releaseNames(
	p *project.Project, s survey.Survey, endsClaims bool, stays func(survey.Container) bool, selects func(network, name string) bool,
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
			hasAddress := slices.ContainsFunc(s.Cluster.ListKeptNames(p, n.Name), func(entry httpapi.KeptName) bool { return entry.Names[0] == claim.Name })

			switch {
			case !slices.Contains(claim.Projects, p.Name) || isKept || !selects(n.Name, claim.Name):
			case endsClaims:
				action.Release = append(action.Release, claim.Name)
			case hasAddress:
				action.Drop = append(action.Drop, claim.Name)
			}
		}
		if len(action.Release)+len(action.Drop) > 0 {
			actions = append(actions, action)
		}
	}

	return actions
}
