// Package fileplan decides which of the project's mounted files each host gets, and which containers have outdated files. It
// reads no file and asks no host.
package fileplan

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Planner decides which of the project's mounted files each host gets.
type Planner struct {
	project *project.Project
	survey.Survey
	plan.Request
	// Plan has the actions and messages that have not been returned yet.
	plan.Plan
	// Moves has the moves of data that the plan makes.
	Moves []*plan.MoveData

	// frozenPaths has, by host, the sources that the containers of rolled-back services mount. They get no new files.
	frozenPaths map[string][]string
	// stagedChanges holds each host's changes of files.
	stagedChanges map[string][]mounted.Change
	// edits has the files that the user has changed in a host's own checkout, by their mounts.
	edits map[string][]string
	// leftRunning has, by host, the mounts without data that start-first services leave while they still run.
	leftRunning map[string][]string
	// installed is the set of file changes already assigned to an InstallFiles action, keyed by "HOST PATH".
	installed map[string]bool
}

// New returns a planner for one command.
func New(p *project.Project, s survey.Survey, r plan.Request) *Planner {
	return &Planner{
		project:       p,
		Survey:        s,
		Request:       r,
		frozenPaths:   map[string][]string{},
		stagedChanges: map[string][]mounted.Change{},
		edits:         map[string][]string{},
		leftRunning:   map[string][]string{},
		installed:     map[string]bool{},
	}
}
