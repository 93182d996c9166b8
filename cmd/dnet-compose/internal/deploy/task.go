package deploy

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
	"github.com/docker/libnetwork/internal/cnm"
)

// placeTask chooses the host for a run of a task that compose.hosts does not name: that of --on, or else the one with its
// data, or else the first. services are the task and its dependencies.
func (j *job) placeTask(ctx context.Context, task string, services []string) error {
	placed := j.project
	if placed.Partial && j.options.RemoveOrphans {
		return project.Invalidf("--remove-orphans would remove the services of %s that these Compose files do not define", placed.FileName())
	}

	// In files with a part of the project, the task's unnamed dependencies go along. Otherwise they have a host already.
	movers := []string{task}
	if placed.Partial {
		movers = slices.DeleteFunc(slices.Clone(services), placed.IsNamed)
	} else if len(project.SharedServicesOf(placed.Services[task])) > 0 {
		return nil
	}

	mountsData := slices.ContainsFunc(movers, func(name string) bool { return dataplan.MountsData(placed, name) })
	if placed.IsNamed(task) || (j.options.On == "" && !mountsData) {
		return nil
	}

	host, err := j.chooseTaskHost(ctx, task, movers)
	switch {
	case host == "":
	case placed.Partial:
		j.project = placed.WithUnnamedOn(host)
	default:
		j.project = placed.WithServiceOn(task, host)
	}

	return err
}

// chooseTaskHost returns "" if a service stays on the first host. The plan checks the choice, under the project's lock.
func (j *job) chooseTaskHost(ctx context.Context, task string, movers []string) (string, error) {
	found, err := j.survey(ctx, surveyor.Scope{Record: true, Data: true})
	j.store = nil // another command may change the record before this one has the lock
	if err != nil || !dataplan.IsTask(j.project, found, task) {
		return "", err
	}
	if j.options.On != "" {
		return j.options.On, nil
	}

	hosts := dataplan.FindTaskHosts(j.project, found, movers)
	if err := j.fleet.UnreachableError(); err != nil && j.project.Partial && !hosts.IsRecorded {
		return "", cnm.Wrap("cannot tell which host has the data of service "+task+"; choose one with --on", err)
	}

	switch {
	case len(hosts.Complete) == 1:
		return hosts.Complete[0], nil
	case len(hosts.Partial) <= 1, !j.project.Partial && slices.Contains(hosts.Complete, j.project.Hosts[0].Name):
		return "", nil
	default:
		return "", project.Invalidf("service %q mounts data of the hosts %s; choose one with --on", task, lists.Join(hosts.Partial))
	}
}
