package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// stop implements the verb stop. It stops the services on the reachable hosts, and then reports the unreachable hosts.
func (j *job) stop(ctx context.Context) error {
	services, err := j.selectServicesToStop()
	if err != nil {
		return err
	}
	found, err := j.survey(ctx, scope{lock: true})
	if err != nil {
		return err
	}

	plan := j.project.placement.Stop(found, j.options.requestFor(services))
	err = j.newExecutor().execute(ctx, plan.Actions)

	return errors.Join(err, j.fleet.unreachableError())
}

// down implements the verb down. Unlike stop, it changes nothing if a host is unreachable.
func (j *job) down(ctx context.Context) error {
	services, err := j.selectServicesToStop()
	if err != nil {
		return err
	}

	// Withdrawing backends from load balancing before they stop is of no use if none is left to take over.
	stopsWholeProject := len(j.options.args) == 0
	j.fleet.withdrawer.disabled = stopsWholeProject

	found, err := j.survey(ctx, scope{lock: true, cluster: true, record: true})
	if err != nil {
		return err
	}
	if err := j.fleet.unreachableError(); err != nil {
		return err
	}

	removal := placement.Removal{
		Volumes:      j.options.composeFlags.IsSet("volumes"),
		Images:       j.options.composeFlags.Value("rmi") != "",
		AllResources: slices.Contains(j.compose.global, "--all-resources=true"),
	}
	if removal.Balanced, err = j.fleet.daemon.BalancedServices(ctx, allNetworks); err != nil {
		return err
	}

	plan := j.project.placement.Down(found, j.options.requestFor(services), removal)
	if err := j.approve(ctx, plan); err != nil {
		return err
	}

	if !j.options.dryRun {
		j.history.noteDataBeforeDown(ctx, found)
	}

	e := j.newExecutor()
	if err := e.execute(ctx, plan.Actions); err != nil {
		return e.summarize(err)
	}
	if !removal.Volumes || j.options.dryRun {
		return nil
	}

	return j.history.forgetDeletedVolumes(ctx, found)
}

// selectServicesToStop checks the command line of stop or down, and returns its services.
func (j *job) selectServicesToStop() ([]string, error) {
	if err := j.options.checkStopTimeout(); err != nil {
		return nil, err
	}
	if images := j.options.composeFlags.Value("rmi"); !slices.Contains([]string{"", "local", "all"}, images) {
		return nil, invalidf("--rmi %q: want local or all", images)
	}

	return j.selectNamedServices()
}

// stopEverywhere first stops the one-off containers of "run" through Docker's API. It then runs "docker compose stop"
// once for all hosts together, so that Compose stops each service before its dependencies, wherever they run.
func (e *executor) stopEverywhere(ctx context.Context, action placement.Stop) error {
	for _, c := range action.Containers {
		e.markChanged(e.fleet.findHost(c.Host))
	}

	errs := forEach(action.OneOffs, len(action.OneOffs), func(_ int, c placement.HostContainer) error {
		path := containerPath(c.ID) + "/stop?t=" + url.QueryEscape(e.options.stopTimeout)
		err := e.fleet.findHost(c.Host).do(ctx, http.MethodPost, path, nil)
		if errors.Is(err, cnm.NotFound) { // it has ended, and had --rm
			return nil
		}
		return cnm.Wrap(c.Host, err)
	})
	if err := errors.Join(errs...); err != nil {
		return err
	}

	return e.fleet.withMergedHost(e.project, showAllContainers, func(merged *host) error {
		args := e.compose.buildArguments(noOverride, "stop", e.options.timeoutFlag(), action.Services)
		call := dockerCall{
			args:     args,
			stdout:   e.signals.shieldOutput(e.stdout),
			stderr:   e.signals.shieldOutput(e.stderr),
			shielded: true,
		}

		if err := e.fleet.programs.docker(ctx, merged, call); err != nil {
			return fmt.Errorf("docker compose stop: %w", cmp.Or(context.Cause(ctx), err))
		}
		return nil
	})
}

// takeDown runs "docker compose down" on a host, and reads the host's containers and networks again.
func (e *executor) takeDown(ctx context.Context, h *host, action placement.TakeDown) error {
	e.markChanged(h)

	// Compose 2.33 fails when "down" tries a pre_stop hook in a stopped container, so remove such containers first.
	if len(action.WithStopHooks) > 0 {
		flags := []string{"--force", "--volumes=" + strconv.FormatBool(e.options.composeFlags.IsSet("volumes"))}
		if err := e.compose.run(ctx, h, "rm", flags, action.WithStopHooks); err != nil {
			return err
		}
	}
	if err := e.compose.run(ctx, h, "down", e.options.forwardFlags(), e.options.args); err != nil {
		return err
	}

	return cnm.Wrap(h.Name, h.refresh(ctx))
}

// deleteServices deletes the planned load-balanced services, except for any that still has a backend. Most services
// disappear with their last backend, but one that has an option set must be deleted.
func (e *executor) deleteServices(ctx context.Context, planned []httpapi.BalancedService) error {
	e.fleet.waitForCluster(ctx)
	current, err := e.fleet.daemon.BalancedServices(ctx, allNetworks)
	if err != nil {
		return err
	}

	for _, s := range current {
		isPlanned := slices.ContainsFunc(planned, func(other httpapi.BalancedService) bool { return other.ID == s.ID })
		if !isPlanned || len(s.Members) > 0 {
			continue
		}
		if err := e.fleet.daemon.DeleteBalancedService(ctx, s.ID); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}

	return nil
}

// deleteProject deletes the project's dnet networks and its saved override, and lists the policies that remain. It
// continues after a failure, and returns all errors.
func (e *executor) deleteProject(ctx context.Context, action placement.DeleteProject) error {
	e.fleet.waitForCluster(ctx)

	var errs []error
	for _, network := range action.Networks {
		errs = append(errs, e.deleteNetwork(ctx, network))
	}
	e.fleet.waitForCluster(ctx)

	errs = append(errs, newSavedOverride(e.console, e.project).remove())
	errs = append(errs, e.noteKeptPolicies(ctx))

	return errors.Join(errs...)
}

// deleteNetwork deletes a dnet network, along with its load-balanced services and the Docker networks that stand for it
// on the hosts. If a container still uses the network, it only warns.
func (e *executor) deleteNetwork(ctx context.Context, network placement.ProjectNetwork) error {
	endpoints, err := e.fleet.daemon.Services(ctx, client.EndpointFilter{}) // the legacy API calls endpoints services
	if err != nil {
		return err
	}
	for _, endpoint := range endpoints {
		if endpoint.NetworkID == network.ID && endpoint.Container != "" {
			user := cmp.Or(endpoint.ContainerName, endpoint.Container)
			e.notef("warning: network %s stays, because container %s uses it\n", network.Name, user)
			return nil
		}
	}

	for _, h := range e.fleet.hosts {
		for _, n := range h.Networks {
			if !e.project.placement.OwnsNetwork(n) || n.CreatedOverlay() != network.Name {
				continue
			}
			if err := h.removeNetwork(ctx, n); err != nil {
				return err
			}
		}
	}

	if err := e.deleteServices(ctx, network.Services); err != nil {
		return err
	}
	e.fleet.waitForCluster(ctx)

	const force = false
	if err := e.fleet.daemon.DeleteNetwork(ctx, network.ID, force); err != nil && !errors.Is(err, cnm.NotFound) {
		return err
	}

	// The policies are gone with the network, and the next "up" brings back only the project's own.
	for _, policy := range network.Policies {
		if !e.project.placement.OwnsPolicy(policy) {
			e.notef("warning: policy %s was removed with network %s; create it again after the next up, or move it into x-dnet\n",
				policy.Name, network.Name)
		}
	}

	return nil
}

// noteKeptPolicies prints a note for each of the project's policies whose network still exists. Such a policy is
// kept, because it may protect other containers.
func (e *executor) noteKeptPolicies(ctx context.Context) error {
	declaration, err := e.fleet.daemon.Declaration(ctx, e.project.placement.PolicyOwner())
	if err != nil {
		return err
	}

	for _, network := range slices.Sorted(maps.Keys(declaration.Networks)) {
		for _, name := range slices.Sorted(maps.Keys(declaration.Networks[network].Policies)) {
			remove := e.fleet.dnetCommand("policy rm", name+"."+network)
			e.notef("note: policy %s stays with its network; to remove it, run: %s\n", name, remove)
		}
	}

	return nil
}
