package planner

import (
	"maps"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file adds the notes that ps prints for faults which leave every container running.

// noteDownHosts notes the hosts that answer over SSH, but not through the cluster's tunnels, or whose daemon does not answer.
func (p *planner) noteDownHosts() {
	observer := "the other hosts"
	if i := slices.IndexFunc(p.Cluster.Hosts, func(member httpapi.Host) bool { return member.Self }); i >= 0 {
		observer = p.Cluster.Hosts[i].Name
	}

	for _, h := range p.ListedHosts() {
		if member := p.FindMember(h); member != nil && member.Status == httpapi.HostDown {
			p.Note("%s is down in the cluster, so containers on %s cannot reach it; for the cause, run on both hosts: dnet doctor",
				h.Name, observer)
		}

		usesDaemon := slices.ContainsFunc(h.Networks, func(n survey.Network) bool { return n.OverlayName() != "" })
		if h.IsDaemonSilent && usesDaemon {
			p.Note("dnet's daemon on %s did not answer; if it is stopped, containers there cannot resolve names; "+
				"to check it, run on that host: dnet doctor", h.Name)
		}
	}
}

// noteMissingNetworks notes a running container that is not connected to a network of its service, as after "docker network disconnect".
func (p *planner) noteMissingNetworks(h *survey.Facts, service string) {
	if p.RolledBackTo(p.project, service) != "" || !p.project.IsPlacedOn(h.Name, service) { // the files do not describe it
		return
	}

	for _, key := range slices.Sorted(maps.Keys(p.project.Services[service].Networks)) {
		network, exists := h.FindNetwork(p.project.Model.Networks[key].Name)
		for _, c := range h.ContainersOf(p.project, service) {
			if _, isConnected := c.NetworkSettings.Networks[network.Name]; exists && c.State == "running" && !isConnected {
				p.Note("container %q on %s is not connected to network %q of its service; to connect it, run: %s",
					c.Name(), h.Name, network.Name, p.Command("up"))
			}
		}
	}
}

// noteOrphans notes the services that still run although the Compose files no longer define them.
func (p *planner) noteOrphans() {
	isIgnored, _ := strconv.ParseBool(p.project.Model.Environment["COMPOSE_IGNORE_ORPHANS"]) // Compose reads it likewise
	if isIgnored || len(p.Named) > 0 {
		return
	}

	for _, h := range p.ListedHosts() {
		orphans := survey.Facts{Containers: lists.Filter(h.Containers, func(c survey.Container) bool { return c.IsOrphan(p.project) && c.Running() })}
		for _, name := range orphans.Services(p.project.Name) {
			p.Note("%s still runs service %q, which the Compose files no longer have; to remove it, run: %s",
				h.Name, name, p.Command("up", "--remove-orphans"))
		}
	}
}

// noteOldNamespace notes the containers of a sidecar that have lost their network.
func (p *planner) noteOldNamespace(h *survey.Facts, service string) {
	for _, c := range h.ContainersOf(p.project, service) {
		if !h.HasLostNamespace(p.project, c) {
			continue
		}

		owner, remedy := h.ContainersOf(p.project, p.project.NamespaceOwnerOf(service))[0], p.Command("restart", service)
		if owner.Created > c.Created { // it refers to a container that no longer exists
			remedy = p.Command("up")
		}
		p.Note("container %q on %s has no network, because %q has restarted since it joined its namespace; to fix that, run: %s",
			c.Name(), h.Name, owner.Name(), remedy)
	}
}
