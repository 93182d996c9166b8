package deploy

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

// passToCompose implements the verbs that need no plan, such as top and kill. It runs Compose once, against a merged
// view of all hosts.
func (j *job) passToCompose(ctx context.Context) error {
	verb := j.options.Verb

	// These verbs pick one container of a service. Any host can give a container the service's labels, so only the
	// service's own hosts count.
	filter := fleet.ShowAllContainers
	if slices.Contains([]string{"attach", "commit", "export", "port", "wait"}, verb) {
		filter = fleet.HideMisplaced
	}

	// kill, pause and unpause take no lock, so that they work on a container for which a deployment waits.
	return j.runWithMergedHost(ctx, surveyor.Scope{Lock: verb == "rm"}, filter, func(merged *fleet.Host) error {
		return j.compose.RunAttached(ctx, merged, verb, j.options.Args)
	})
}

// runWithMergedHost surveys the hosts, and calls run once, with a virtual host that merges all reachable hosts into one
// Docker. It returns the error of run, joined with the errors of the unreachable hosts.
func (j *job) runWithMergedHost(ctx context.Context, want surveyor.Scope, filter fleet.ContainerFilter, run func(*fleet.Host) error) error {
	if _, err := j.survey(ctx, want); err != nil {
		return err
	}

	unreachable := j.fleet.UnreachableError()
	if len(j.fleet.Hosts) == 0 {
		return unreachable
	}
	for _, line := range j.fleet.Listed {
		if j.fleet.Unreachable[line.Name] != nil {
			j.Notef("warning: %s does not answer, so its containers are left out\n", line.Name)
		}
	}

	return errors.Join(j.fleet.WithMergedHost(j.project, filter, run), unreachable)
}
