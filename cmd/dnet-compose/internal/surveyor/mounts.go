package surveyor

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// readMounts fills h.Mounts with the state of the bind mounts' sources and of the containers that use them. From that,
// the plan tells whether a container has the current files.
func (s *surveyor) readMounts(ctx context.Context, h *fleet.Host) error {
	services := s.project.ServicesOn(h.Name, s.want.Files)
	query := mounted.SourceQuery{Directory: s.project.Directory(), Roots: s.project.WatchedMounts(services...)}
	if len(query.Roots) == 0 || h.Link.Agent == nil {
		return nil
	}

	h.Mounts = survey.MountFacts{Started: map[string]time.Time{}}

	readEngineID := func() error { return readEngineID(ctx, h) }
	readSources := func() (err error) {
		if query.Uses, err = readMountUses(ctx, h, h.ContainersOf(s.project, services...), query.Roots); err != nil {
			return err
		}
		h.Mounts.Sources, err = describeSources(ctx, h, query)
		return err
	}

	return cnm.Wrap(h.Name, fanout.Run(readEngineID, readSources))
}

// readMountUses returns the mounts of running containers whose source is one of the paths in roots. It also stores the
// start times of these containers in h.Mounts.Started.
func readMountUses(
	ctx context.Context, h *fleet.Host, containers []survey.Container, roots []string,
) ([]mounted.Use, error) {
	states := make([]survey.State, len(containers))
	errs := fanout.Each(containers, h.RequestLimit(), func(i int, c survey.Container) error {
		inspected, err := h.Inspect(ctx, c.ID)
		states[i] = inspected.State
		if errors.Is(err, cnm.NotFound) { // ps takes no lock, so it may run beside a deployment
			return nil
		}
		return err
	})

	var uses []mounted.Use
	for i, c := range containers {
		for _, m := range c.Mounts {
			root := filepath.Clean(m.Source)
			isRunning := states[i].Pid != 0
			if !isRunning || !slices.Contains(roots, root) {
				continue
			}

			uses = append(uses, mounted.Use{ContainerID: c.ID, PID: states[i].Pid, Root: root, Target: m.Destination})
			h.Mounts.Started[c.ID] = states[i].StartedAt
		}
	}

	return uses, cmp.Or(errs...)
}

// describeSources asks the host's agent for the state of the bind mounts' sources. An agent of release 0.7.0 lacks that
// request, so the result is then built from its earlier scan, h.Files.
func describeSources(ctx context.Context, h *fleet.Host, query mounted.SourceQuery) (mounted.Sources, error) {
	sources, err := h.Link.Agent.DescribeSources(ctx, query)
	if !errors.Is(err, agent.ErrOldAgent) || h.Files == nil {
		return sources, err
	}

	sources.Entries = map[string]mounted.Entry{}
	for _, root := range query.Roots {
		if entry, exists := h.Files.Trees[root].Entries["."]; exists { // "." is the root of the scanned tree
			sources.Entries[root] = entry
		}
	}

	return sources, nil
}
