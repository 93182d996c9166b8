package placement

import (
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// filePlanner decides which of the project's mounted files each host gets.
type filePlanner struct {
	*Placement
	hostFacts
	// originals and localPaths are Survey.Files and Survey.LocalPaths.
	originals  *mounted.Report
	localPaths map[string]PathKind
	now        time.Time
	// selected, runMounts and overwrites are the request's Services, RunMounts and OverwriteFiles.
	selected   []string
	runMounts  []types.ServiceVolumeConfig
	overwrites bool
	// command returns a command line for a message.
	command func(arguments ...string) string
	// frozenPaths has, by host, the sources that the containers of rolled-back services mount. They get no new files.
	frozenPaths map[string][]string

	// Plan has the actions and messages that have not been returned yet.
	Plan
	// stagedChanges holds each host's changes of files.
	stagedChanges map[string][]mounted.Change
	// installed is the set of file changes already assigned to an InstallFiles action, keyed by "HOST PATH".
	installed map[string]bool
}

func (p *Placement) newFilePlanner(s Survey, r Request) *filePlanner {
	return &filePlanner{
		Placement:     p,
		hostFacts:     s.Hosts,
		originals:     s.Files,
		localPaths:    s.LocalPaths,
		now:           s.Now,
		selected:      r.Services,
		runMounts:     r.RunMounts,
		overwrites:    r.OverwriteFiles,
		command:       r.Command,
		frozenPaths:   map[string][]string{},
		stagedChanges: map[string][]mounted.Change{},
		installed:     map[string]bool{},
	}
}

func (p *planner) planFiles(services []string) { p.include(p.files.planFiles(services)) }
func (p *planner) planInstallFiles(step Step)  { p.addActions(p.files.planInstallFiles(step)...) }
