package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/format"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// run starts a service's dependencies wherever they are placed, and then a one-off container on one of its hosts.
func (j *job) run(ctx context.Context) error {
	service := j.options.args[0]
	if err := j.checkTarget(service); err != nil {
		return err
	}
	services, err := j.project.placement.Select([]string{service}, !j.options.noDeps)
	if err != nil {
		return err
	}

	if j.project.placement.Partial {
		if err := j.placeTask(ctx, service, services); err != nil {
			return err
		}
	}

	request := j.options.requestFor(services)
	if request.Policies, err = j.project.Policies(); err != nil {
		return err
	}
	if request.RunMounts, err = j.parseRunMounts(); err != nil {
		return err
	}
	if j.fleet.isOutside || !j.isPlacedOnLocalHostName(service) { // the container may run on another host, which needs copies
		j.project.placement.AddRunMounts(service, request.RunMounts)
	}

	j.fleet.waitsForLock = true // wait for another command to release the lock, instead of failing
	found, err := j.survey(ctx, scope{lock: true, cluster: true, record: true, images: services, files: services})
	if err != nil {
		return err
	}

	hasDependencies := len(services) > 1
	h, err := j.chooseRunHost(service, hasDependencies)
	if err != nil {
		return err
	}

	plan := j.project.placement.Run(found, request, h.Name, service)
	if err := j.approve(ctx, plan); err != nil {
		return err
	}

	j.compose.progress = j.stderr // the standard output belongs to the user's command
	if _, err := j.executeRecorded(ctx, j.newExecutor(), deployment{request: request, found: found, plan: plan}); err != nil {
		return err
	}
	if err := j.fleet.unlockProject(ctx); err != nil { // the user's command may run for days
		return err
	}

	// The plan has provided the images and started the dependencies, so Compose must not do that again.
	flags := j.options.forwardFlags("no-deps", "build", "pull", "quiet-build", "quiet-pull")
	j.project.placement.WithholdReplicaNames()

	return j.attach(ctx, h, append(flags, "--no-deps"))
}

// parseRunMounts returns the bind mounts of --volume, with absolute paths, for the plan to check or copy. With --on it
// only validates the flags and returns no mounts, because the paths then refer to the chosen host.
func (j *job) parseRunMounts() ([]types.ServiceVolumeConfig, error) {
	var mounts []types.ServiceVolumeConfig
	for _, value := range j.options.composeFlags["volume"] {
		mount, err := format.ParseVolume(value)
		if err != nil {
			return nil, invalidf("--volume %q: %v", value, err)
		}
		if mount.Type != types.VolumeTypeBind {
			continue
		}

		if mount.Source, err = filepath.Abs(mount.Source); err != nil {
			return nil, err
		}
		mounts = append(mounts, mount)
	}

	if j.options.on != "" {
		return nil, nil
	}

	return mounts, nil
}

// isPlacedOnLocalHostName reports whether compose.hosts puts a service on a host that has this machine's name. It runs
// before any connection exists, so it is false if this machine is listed with an address or a Docker context.
func (j *job) isPlacedOnLocalHostName(service string) bool {
	return slices.ContainsFunc(j.fleet.listed, func(line placement.Host) bool {
		return j.project.placement.IsPlacedOn(line.Name, service) && namesLocalHost(line)
	})
}

// chooseRunHost returns the host for the one-off container, among the service's reachable hosts: that of --on, or else
// the local host, or else the first. If dependencies are to be started, all hosts must be reachable.
func (j *job) chooseRunHost(service string, hasDependencies bool) (*host, error) {
	hosts := slices.DeleteFunc(j.fleet.listLocalFirst(), func(h *host) bool {
		userChoseAnother := j.options.on != "" && h.Name != j.options.on
		return userChoseAnother || !j.project.placement.IsPlacedOn(h.Name, service)
	})

	// An unreachable host may still run a dependency that is now placed elsewhere.
	if err := j.fleet.unreachableError(); err != nil && (len(hosts) == 0 || hasDependencies) {
		return nil, fmt.Errorf("%w\nwith --no-deps, one host of the service is enough", err)
	}
	if len(hosts) == 0 {
		return nil, invalidf("%s does not put service %q on %s; choose one of its hosts", placement.FileName, service, j.options.on)
	}

	return hosts[0], nil
}
