package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/format"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/planner"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

// run starts a service's dependencies wherever they are placed, and then a one-off container on one of its hosts.
func (j *job) run(ctx context.Context) error {
	service := j.options.Args[0]
	if err := j.checkTarget(service); err != nil {
		return err
	}
	services, err := j.project.Select([]string{service}, !j.options.NoDeps)
	if err != nil {
		return err
	}

	if err := j.placeTask(ctx, service, services); err != nil {
		return err
	}

	request := j.options.RequestFor(services)
	if request.Policies, err = j.source.Policies(); err != nil {
		return err
	}
	if request.RunMounts, err = j.parseRunMounts(); err != nil {
		return err
	}
	if !j.fleet.IsInDirectory || !j.isPlacedOnLocalHostName(service) { // the container may run on another host, which needs copies
		j.project = j.project.WithRunMounts(service, request.RunMounts)
	}

	found, err := j.survey(ctx, surveyor.Scope{Lock: true, WaitsForLock: true, Cluster: true, Record: true, Data: true, Images: services, Files: services})
	if err != nil {
		return err
	}

	if _, err := j.checkSelection(found.Record); err != nil {
		return err
	}

	hasDependencies := len(services) > 1
	h, err := j.chooseRunHost(service, hasDependencies)
	if err != nil {
		return err
	}

	request.OneOff = project.Replica{Host: h.Name, Service: service}
	planned := planner.Run(j.project, found, request, h.Name, service)
	planned.Include(j.checkEnvFiles(found, request))
	if err := j.approve(ctx, planned); err != nil {
		return err
	}

	j.compose.Progress = j.Stderr // the standard output belongs to the user's command
	if _, err := j.executeRecorded(ctx, j.newExecutor(planned, nil), j.newDeployment(request, found, planned)); err != nil {
		return err
	}
	if err := j.fleet.UnlockProject(ctx); err != nil { // the user's command may run for days
		return err
	}

	// The plan has provided the images and started the dependencies, so Compose must not do that again.
	flags := j.options.ForwardFlags("no-deps", "build", "pull", "quiet-build", "quiet-pull")

	return j.attach(ctx, planned.Overrides.ForOneOff(), h, append(flags, "--no-deps"))
}

// parseRunMounts returns the bind mounts of --volume, for the plan to check or copy. It first gives the flags the paths of the
// hosts. With --on it returns no mounts, because the paths then refer to the chosen host.
func (j *job) parseRunMounts() ([]types.ServiceVolumeConfig, error) {
	var mounts []types.ServiceVolumeConfig
	for i, value := range j.options.ComposeFlags["volume"] {
		value = moveVolumeFlag(value, j.project.Checkout.Directory, j.project.Directory())
		j.options.ComposeFlags["volume"][i] = value

		mount, err := format.ParseVolume(value)
		if err != nil {
			return nil, project.Invalidf("--volume %q: %v", value, err)
		}
		if mount.Type != types.VolumeTypeBind {
			continue
		}

		if mount.Source, err = filepath.Abs(mount.Source); err != nil {
			return nil, err
		}
		mounts = append(mounts, mount)
	}

	if j.options.On != "" {
		return nil, nil
	}

	return mounts, nil
}

// isPlacedOnLocalHostName reports whether compose.hosts puts a service on a host that has this machine's name. It runs
// before any connection exists, so it is false if this machine is listed with an address or a Docker context.
func (j *job) isPlacedOnLocalHostName(service string) bool {
	return slices.ContainsFunc(j.fleet.Listed, func(line project.Host) bool {
		return j.project.IsPlacedOn(line.Name, service) && namesLocalHost(line)
	})
}

// chooseRunHost returns the host for the one-off container, among the service's reachable hosts: that of --on, or else
// the local host, or else the first. If dependencies are to be started, all hosts must be reachable.
func (j *job) chooseRunHost(service string, hasDependencies bool) (*fleet.Host, error) {
	hosts := slices.DeleteFunc(j.fleet.ListLocalFirst(), func(h *fleet.Host) bool {
		userChoseAnother := j.options.On != "" && h.Name != j.options.On
		return userChoseAnother || !j.project.IsPlacedOn(h.Name, service)
	})

	// An unreachable host may still run a dependency that is now placed elsewhere.
	if err := j.fleet.UnreachableError(); err != nil && (len(hosts) == 0 || hasDependencies) {
		return nil, fmt.Errorf("%w\nwith --no-deps, one host of the service is enough", err)
	}
	if len(hosts) == 0 {
		return nil, project.Invalidf("%s does not put service %q on %s; choose one of its hosts", j.project.FileName(), service, j.options.On)
	}

	return hosts[0], nil
}
