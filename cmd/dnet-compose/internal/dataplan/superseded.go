package dataplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// ListHostsLeftBehind returns the sorted IDs of the hosts whose copies of a service's data are superseded once the command has
// started the service. It returns none for a service with several hosts, whose replicas each have their own data.
func (p *Planner) ListHostsLeftBehind(service string) []string {
	placed := p.reachableHostsOf(service)
	if len(placed) == 0 || p.project.Replicated(service) {
		return nil
	}

	var ids []string
	move := p.FindDataMove(service)
	if move != nil {
		ids = append(ids, p.FindHost(move.From).ID)
	}

	// The record's live copies are superseded only at the end of the command.
	leavesData := slices.Contains(p.LeaveData, service)
	for _, entry := range p.copies {
		isLeft := entry.State != versions.Live || leavesData || move != nil
		if entry.Service == service && isLeft && !entry.IsReverted() {
			ids = append(ids, entry.HostID)
		}
	}

	// The record knows nothing of a project that plain Compose has deployed.
	for _, h := range p.Hosts {
		if leavesData && len(findMountedData(p.project, h, p.project.Services[service])) > 0 {
			ids = append(ids, h.ID)
		}
	}
	for _, member := range p.Cluster.Hosts {
		if leavesData && slices.Contains(p.Without, member.Name) {
			ids = append(ids, member.ID)
		}
	}

	return lists.Filter(lists.SortUnique(ids), func(id string) bool { return id != "" && id != placed[0].ID })
}
