package ownerplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// checkNetworks checks the networks of a service that the project calls its own.
func (p *Planner) checkNetworks(service string) {
	wanted := p.wanted[service]

	for _, network := range wanted.Networks {
		if slices.Contains(wanted.External, network) {
			continue
		}

		const own, shared = "set the network's name from a variable of its env file", "declare it with external: true"
		for _, other := range p.listNamesakes(service, network) {
			isNewcomer := !p.hasUsedNetwork(network, slices.Concat(p.project.All(), lists.SortedKeys(p.deployed))...) || p.isSucceededBy(other)

			switch {
			case !isNewcomer && !p.ownsNetwork(other, service, network): // it has joined this project's network
			case isNewcomer || !p.hasUsedNetwork(network, service):
				p.Refuse("network %s belongs to project %s too, and both have a service %q\n"+
					"to give this project its own, %s\nto share it, %s\n%s", network, other, service, own, shared, p.adviseTakeOver(other))
			default:
				p.Warn("network %s is shared with project %s, whose containers reach this project's; to separate them, "+
					"take one of the two down, %s, and run its up; to keep sharing it, %s in one of the two", network, other, own, shared)
			}
		}
	}
}

// mayShareNetwork reports whether a host's Docker network would be the project's network of that name.
func (p *Planner) mayShareNetwork(h *survey.Facts, n survey.Network, service, network string) bool {
	return n.OverlayName() == network || (n.Name == network && p.project.IsPlacedOn(h.ListedName(), service))
}

// isAttached reports whether a container, running or not, is on a service's network.
func (p *Planner) isAttached(h *survey.Facts, c survey.Container, service, network string) bool {
	return slices.ContainsFunc(h.Networks, func(n survey.Network) bool {
		_, isOnIt := c.NetworkSettings.Networks[n.Name]
		return isOnIt && p.mayShareNetwork(h, n, service, network)
	})
}

// listNamesakes returns the other projects that have a service of the same name on a network, or will at their next start.
func (p *Planner) listNamesakes(service, network string) []string {
	var names []string

	for _, e := range p.Cluster.Endpoints {
		if e.Network == network && e.ComposeService == service {
			names = append(names, e.ComposeProject)
		}
	}
	for _, h := range p.Hosts {
		for _, c := range h.Containers {
			if p.isAttached(h, c, service, network) {
				names = append(names, p.findOwner(c, service))
			}
		}
	}

	// A network that is no overlay exists on each host by itself.
	spansHosts := slices.Contains(p.project.OwnNetworks(), network)
	for name, other := range p.others {
		isNear := spansHosts || slices.ContainsFunc(p.HostsOf(p.project, service), func(h *survey.Facts) bool { return other.HasUsedHost(h.ID) })
		if isNear && !other.IsRemoved && slices.Contains(other.footprint[service].Networks, network) {
			names = append(names, name)
		}
	}

	return lists.SortUnique(lists.Filter(names, func(name string) bool { return name != "" && name != p.project.Name }))
}

// hasUsedNetwork reports whether one of some services has been on a network of the project's own.
func (p *Planner) hasUsedNetwork(network string, services ...string) bool {
	return slices.ContainsFunc(services, func(service string) bool {
		deployed := p.deployed[service]
		if slices.Contains(deployed.Networks, network) {
			return !slices.Contains(deployed.External, network)
		}

		return slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool {
			return slices.ContainsFunc(h.ContainersOf(p.project, service), func(c survey.Container) bool {
				return p.isAttached(h, c, service, network)
			})
		})
	})
}

// ownsNetwork reports whether another project is known to call a network its own.
func (p *Planner) ownsNetwork(name, service, network string) bool {
	if theirs := p.others[name].footprint[service]; slices.Contains(theirs.Networks, network) {
		return !slices.Contains(theirs.External, network)
	}

	return slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool {
		return slices.ContainsFunc(h.Networks, func(n survey.Network) bool {
			return n.Labels[project.LabelProject] == name && p.mayShareNetwork(h, n, service, network)
		})
	})
}
