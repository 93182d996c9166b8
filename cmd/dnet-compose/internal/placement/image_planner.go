package placement

import (
	"maps"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// imagePlanner decides which image each service gets, and how its hosts get that image.
type imagePlanner struct {
	*Placement
	hostFacts
	// members are the cluster's hosts, whose roles say which of them may pass an image on.
	members []httpapi.Host
	now     time.Time
	flags   imageFlags
	// command returns a command line for a message.
	command func(arguments ...string) string

	// Plan has the actions and messages that have not been returned yet.
	Plan
	// planned has the actions that follow the pulls and builds.
	planned []Action
	// awaitsImage has the hosts that lack an image until the planned actions have run.
	awaitsImage map[string]bool
	// builtOnEachHost has the normalized names of the images that several hosts of one architecture build.
	builtOnEachHost []string
}

// imageFlags is the part of a Request that affects images.
type imageFlags struct {
	named                                []string
	pull                                 string
	build, noBuild, localImages, noStart bool
}

func (p *Placement) newImagePlanner(s Survey, r Request) *imagePlanner {
	return &imagePlanner{
		Placement: p,
		hostFacts: s.Hosts,
		members:   s.Cluster.Hosts,
		now:       s.Now,
		flags: imageFlags{
			named:       r.Named,
			pull:        r.Pull,
			build:       r.Build,
			noBuild:     r.NoBuild,
			localImages: r.LocalImages,
			noStart:     r.NoStart,
		},
		command:     r.Command,
		awaitsImage: map[string]bool{},
	}
}

// planImages plans to give the hosts of some services their images.
func (p *planner) planImages(services []string) {
	p.include(p.images.planImages(services))
	maps.Copy(p.skipsComposeDryRun, p.images.awaitsImage)
}
