// Package imageplan decides which image each service gets, and which host pulls, builds or sends it. It reads no file and asks no
// host.
package imageplan

import (
	"cmp"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Planner decides which image each service gets, and how its hosts get that image.
type Planner struct {
	project *project.Project
	survey.Survey
	plan.Request
	// Plan has the actions and messages that have not been returned yet.
	plan.Plan

	// own is the user's Docker: that of the host with the checkout, or the engine of --local-images. It builds what it can, and its
	// images count first. Without either, it is a host that has nothing.
	own *survey.Facts

	// These collect services by host, so that each host has one pull and one build.
	pulls, optionalPulls, builds, fallbackBuilds map[string][]string
	// later has the actions that follow the pulls and builds.
	later []plan.Action
	// AwaitsImage has the hosts that lack an image until the planned actions have run.
	AwaitsImage map[string]bool
	// builtOnEachHost has the normalized names of the images that several hosts of one architecture build.
	builtOnEachHost []string
}

// New returns a planner for one command.
func New(p *project.Project, s survey.Survey, r plan.Request) *Planner {
	if s.OwnEngine != nil {
		s.Hosts = append(slices.Clip(s.Hosts), s.OwnEngine)
	}

	return &Planner{
		own:            cmp.Or(s.FindCheckoutHost(), s.OwnEngine, &survey.Facts{}),
		project:        p,
		Survey:         s,
		Request:        r,
		pulls:          map[string][]string{},
		optionalPulls:  map[string][]string{},
		builds:         map[string][]string{},
		fallbackBuilds: map[string][]string{},
		AwaitsImage:    map[string]bool{},
	}
}
