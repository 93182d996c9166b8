package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// spreadTime bounds the wait for the other hosts to learn of a change.
const spreadTime = 10 * time.Second

// containers returns the containers of some services on a host.
func (j *job) containers(h *host, services []string) []placement.Container {
	return slices.DeleteFunc(slices.Clone(h.Containers), func(c placement.Container) bool { return !slices.Contains(services, c.Service(j.project.Name)) })
}

// running returns for each of the project's containers on a host whether it is running, by ID.
func (j *job) running(h *host) map[string]bool {
	out := make(map[string]bool)
	for _, c := range h.Containers {
		if c.Service(j.project.Name) != "" {
			out[c.ID] = c.Running()
		}
	}
	return out
}

func (j *job) stepFlags(a placement.Start) []string {
	switch a.Verb {
	case "up":
		return j.upFlags(a.Step)
	case "restart":
		return append(passOn(j.Flags, "no-deps"), "--no-deps")
	}
	return passOn(j.Flags)
}

// prepareStep cleans up after an unfinished update, sets the gate up for start-first, and returns Compose's flags.
func (j *job) prepareStep(ctx context.Context, h *host, a placement.Start) (flags []string, _ error) {
	for _, service := range a.Services {
		if err := j.cleanUpUpdate(ctx, h, service); err != nil {
			return nil, err
		}
	}
	flags = j.stepFlags(a)
	if !a.KeepOld {
		return flags, nil
	}
	stale, err := j.withOldFiles(ctx, h, a.Services)
	if err != nil {
		return nil, err
	}
	j.spareOld(h, a.Services[0])
	if len(stale) > 0 && j.Verb == "up" && !j.on("no-recreate") { // a restart would stop it first
		flags = append(flags, "--force-recreate")
	}
	return flags, nil
}

// take runs Compose for a step, and waits for its containers. Compose's own --wait fails on a job that succeeds.
func (j *job) take(ctx context.Context, h *host, a placement.Start) error {
	if err := j.recheck(ctx); err != nil {
		return err
	}
	flags, err := j.prepareStep(ctx, h, a)
	if err != nil {
		return err
	}
	before := j.running(h)
	err = j.compose(ctx, h, a.Verb, flags, a.Services)
	old := h.gate.spare()
	unknown := cnm.Wrap(h.Name, h.refreshContainers(ctx))
	if err = cmp.Or(err, unknown); err == nil && len(old) == 0 && !j.on("no-start") {
		err = j.renewFiles(ctx, h, a.Services)
	}
	stopped := j.forgetStopped()
	changed := unknown != nil || len(stopped) > 0 || !maps.Equal(before, j.running(h))
	if changed {
		j.markChanged(h)
	}
	if err == nil {
		var containers []*watched
		for _, c := range j.containers(h, a.Services) {
			touched := !before[c.ID] || slices.Contains(stopped, c.ID)
			if !slices.Contains(old, c.ID) {
				containers = append(containers, &watched{host: h, container: c, touched: touched, strict: touched || len(old) > 0})
			}
		}
		err = j.finish(ctx, h, containers, changed)
	}
	if len(old) > 0 {
		return j.settleOld(ctx, h, a.Services[0], old, err)
	}
	return err
}

// finish waits until the containers of a step are ready, and until all hosts know that.
func (j *job) finish(ctx context.Context, h *host, containers []*watched, changed bool) error {
	if changed && j.Verb == "up" {
		if _, err := j.releasePorts(ctx); err != nil {
			return err
		}
	}
	if j.on("no-start") || j.value("wait") == "false" {
		return nil
	}
	if err := j.await(ctx, h, containers); err != nil {
		return err
	}
	if err := j.judgeSick(ctx, false); err != nil || !changed {
		return err
	}
	j.spread(ctx)
	return nil
}

// forgetStopped returns the IDs of the containers that the command has stopped since the last call. It drops them from j.done, so that
// recheck does not mistake their restart for a crash.
func (j *job) forgetStopped() (ids []string) {
	for _, h := range j.hosts {
		ids = append(ids, h.gate.takeStopped()...)
	}
	j.done = slices.DeleteFunc(j.done, func(w *watched) bool { return slices.Contains(ids, w.container.ID) })
	return ids
}

// withOldFiles returns the services with a container that has started before the source of one of its mounts was replaced.
func (j *job) withOldFiles(ctx context.Context, h *host, services []string) (out []string, _ error) {
	for _, c := range j.containers(h, services) {
		var replaced time.Time
		for _, m := range c.Mounts {
			if h.replaced[m.Source].After(replaced) {
				replaced = h.replaced[m.Source]
			}
		}
		if replaced.IsZero() || !c.Running() {
			continue
		}
		container, err := h.inspect(ctx, c.ID)
		if err != nil {
			return nil, cnm.Wrap(h.Name, err)
		}
		if name := c.Service(j.project.Name); container.State.StartedAt.Before(replaced) && !slices.Contains(out, name) {
			out = append(out, name)
		}
	}
	return out, nil
}

// renewFiles restarts the containers that Compose has left running with a file that has been replaced.
func (j *job) renewFiles(ctx context.Context, h *host, services []string) error {
	stale, err := j.withOldFiles(ctx, h, services)
	if err != nil || len(stale) == 0 {
		return err
	}
	j.Notef("%s: a mounted file has been replaced\n", h.Name)
	return cmp.Or(j.compose(ctx, h, "restart", append(j.timeout(), "--no-deps"), stale), cnm.Wrap(h.Name, h.refreshContainers(ctx)))
}

// spread waits until all hosts have learned of the new backends. Otherwise a host might know only the backend that is stopped next.
func (j *job) spread(ctx context.Context) {
	if _, err := j.Daemon.WaitCluster(ctx, spreadTime); err != nil && ctx.Err() == nil {
		j.warnOnce("%v", err)
	}
}
