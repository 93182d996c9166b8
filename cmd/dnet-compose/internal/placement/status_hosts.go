package placement

import (
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
)

// This file has the notes of ps on faults that leave every container running.

// noteDownHosts notes the hosts that answer over SSH, but not through the cluster's tunnels.
func (p *planner) noteDownHosts() {
	observer := "the other hosts"
	if i := slices.IndexFunc(p.Cluster.Hosts, func(member httpapi.Host) bool { return member.Self }); i >= 0 {
		observer = p.Cluster.Hosts[i].Name
	}

	for _, h := range p.listedHosts() {
		if member := p.findMember(h); member != nil && member.Status == httpapi.HostDown {
			p.note("%s is down in the cluster, so containers on %s cannot reach it; for the cause, run on both hosts: dnet doctor",
				h.Name, observer)
		}
	}
}

// noteOrphans notes the services that still run although the Compose files no longer have them.
func (p *planner) noteOrphans() {
	isIgnored, _ := strconv.ParseBool(p.project.Environment["COMPOSE_IGNORE_ORPHANS"]) // Compose reads it likewise
	if isIgnored || len(p.Named) > 0 {
		return
	}

	for _, h := range p.listedHosts() {
		orphans := Facts{Containers: filter(h.Containers, func(c Container) bool { return p.isOrphan(c) && c.Running() })}
		for _, name := range orphans.Services(p.project.Name) {
			p.note("%s still runs service %q, which the Compose files no longer have; to remove it, run: %s",
				h.Name, name, p.Command("up", "--remove-orphans"))
		}
	}
}

// notePerHostCopies repeats the warnings of the deployment that has given several hosts their own copy of some data.
func (p *planner) notePerHostCopies(service string) {
	for _, v := range p.services[service].Volumes {
		if v.Source == "" || !p.data.isSeparateOnEachHost(v) {
			continue
		}

		const asIfNew = true
		warning := p.data.describePerHostCopies(service, v, asIfNew)
		users := filter(p.listedHosts(), func(h *Facts) bool { return p.data.usesData(h, p.dataLocationOf(v)) })
		if warning != "" && len(users) > 1 {
			p.note("%s", warning)
		}
	}
}

// noteOldNamespace notes a container with "network_mode: service:NAME" that has started before the container of NAME.
// Docker gives that container a new network namespace at each start, and leaves the other in the old one.
func (p *planner) noteOldNamespace(h *Facts, service string) {
	ownerService, shares := strings.CutPrefix(p.services[service].NetworkMode, types.ServicePrefix)
	owners := p.containersOf(h, ownerService)
	if !shares || len(owners) == 0 {
		return
	}

	owner := owners[0] // Compose chooses it too
	for _, c := range p.containersOf(h, service) {
		started := h.States[c.ID].StartedAt
		if c.State != "running" || started.IsZero() || !h.States[owner.ID].StartedAt.After(started) {
			continue
		}

		remedy := p.Command("restart", service)
		if owner.Created > c.Created { // it refers to a container that no longer exists
			remedy = p.Command("up")
		}
		p.note("container %q on %s has no network, because %q has restarted since it joined its namespace; to fix that, run: %s",
			c.Name(), h.Name, owner.Name(), remedy)
	}
}
