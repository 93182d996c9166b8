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

	// frozenPaths has, by host, the sources that the containers of rolled-back services mount. They get no new files.
	frozenPaths map[string][]string
	// stagedChanges holds each host's changes of files.
	stagedChanges map[string][]mounted.Change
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
		installed:     map[string]bool{},
	}
}
