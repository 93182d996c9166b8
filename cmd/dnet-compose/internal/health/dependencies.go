package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
)

// AwaitDependencies waits until conditions of depends_on are met, and until all hosts know the healthy backends.
func (w *Watcher) AwaitDependencies(ctx context.Context, dependencies []plan.Dependency) error {
	var hasBackends bool

	for _, dependency := range dependencies {
		var containers []*Watched
		for _, name := range dependency.Hosts {
			containers = append(containers, w.ListContainers(w.fleet.FindHost(name), dependency.Service)...)
		}
		hasBackends = hasBackends || slices.ContainsFunc(containers, w.mayBeUnknownBackend)

		if err := w.poll(ctx, func() (*unready, error) { return w.findUnmet(ctx, dependency, containers) }); err != nil {
			return errors.Join(err, fmt.Errorf("%s depends on %s, so it was left as it is", dependency.Dependent, dependency.Service))
		}
	}

	if hasBackends {
		w.fleet.WaitForCluster(ctx)
	}

	return nil
}

// mayBeUnknownBackend reports whether a container is a backend of whose health some hosts may not know yet. They know the
// containers in w.ready, because AwaitServices has waited for that.
func (w *Watcher) mayBeUnknownBackend(c *Watched) bool {
	return c.isBackend() && !slices.ContainsFunc(w.ready, func(ready *Watched) bool { return ready.Container.ID == c.Container.ID })
}

// findUnmet inspects a dependency's containers, and returns one that has yet to meet the condition of depends_on, or
// nil if the wait is over. A failed container is an error if the dependency is required, and otherwise ends the wait
// with a warning.
func (w *Watcher) findUnmet(
	ctx context.Context, dependency plan.Dependency, containers []*Watched,
) (waitingFor *unready, _ error) {
	if err := cmp.Or(inspectAll(ctx, containers)...); err != nil {
		return nil, err
	}

	for _, c := range containers {
		w.explainCrash(ctx, c)

		progress, phrase := dependency.Judge(c.latest.State)
		if progress == readiness.Stalled {
			progress = w.judgeStalled(c) // Working until a time limit, then Failed
		}

		switch {
		case progress == readiness.Failed && dependency.Required:
			return nil, w.reportFailure(ctx, c, phrase)
		case progress == readiness.Failed:
			w.WarnOnce("%s; %s starts without this optional dependency", c.describe(phrase), dependency.Dependent)
			return nil, nil
		case progress == readiness.Working:
			waitingFor = &unready{container: c, phrase: phrase}
		}
	}

	return waitingFor, nil
}
