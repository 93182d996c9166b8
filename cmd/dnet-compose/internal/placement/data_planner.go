package placement

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// dataPlanner decides whether the services get their data, and plans its moves.
type dataPlanner struct {
	*Placement
	hostFacts
	Request
	Plan
	// localPaths and localFiles describe the project's paths and mounted files on the local machine.
	localPaths map[string]PathKind
	localFiles *mounted.Report
	// copies says where the record has the data, and members are the hosts of the cluster.
	copies  versions.Copies
	members []httpapi.Host

	// moves has the copies that --move-data asks for. movable lists the refused services that the flag could move.
	moves   []*MoveData
	movable []string
	// movingPaths lists the paths that a service has on its old host, and that its new host may therefore lack.
	movingPaths []string
	// toDescribe has, by the name of the host, the paths for which the checks have consulted Facts.Data.
	toDescribe map[string][]string
}

func (p *Placement) newDataPlanner(s Survey, r Request) *dataPlanner {
	return &dataPlanner{
		Placement:  p,
		hostFacts:  s.Hosts,
		Request:    r,
		localPaths: s.LocalPaths,
		localFiles: s.Files,
		copies:     p.readCopies(s.Record),
		members:    s.Cluster.Hosts,
		toDescribe: map[string][]string{},
	}
}

// reachableHostsOf returns the hosts of a service that have answered.
func (p *dataPlanner) reachableHostsOf(service string) []*Facts {
	return p.hostsOf(p.Placement, service)
}

// findDataMove returns the move of a service's data, or nil.
func (p *planner) findDataMove(service string) *MoveData { return p.data.findDataMove(service) }

// planMoves plans the moves of some services, unless an earlier action has moved them.
func (p *planner) planMoves(services []string) {
	for _, move := range p.data.moves {
		isPlanned := slices.ContainsFunc(p.Actions, func(action Action) bool {
			earlier, isMove := action.(MoveData)
			return isMove && earlier.From == move.From && earlier.To == move.To
		})

		if !isPlanned && len(intersect(move.Services, services)) > 0 {
			p.addActions(*move)
			p.skipsComposeDryRun[move.To] = true // Compose's dry run would not see the data
		}
	}
}
