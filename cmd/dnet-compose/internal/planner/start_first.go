package planner

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/util/release"
)

// minStopHookAtUpdate is the first Compose that runs a pre_stop hook when it recreates a container.
const minStopHookAtUpdate = "5.8"

// runsStopHookAtUpdate reports whether Compose may run a pre_stop hook of a service before it creates the new container.
// The hook would shut down the old container, which is to serve during a start-first update and after its failure.
func (p *planner) runsStopHookAtUpdate(service string) bool {
	return len(p.project.Services[service].PreStop) > 0 && !release.IsKnownBefore(p.ComposeVersion, minStopHookAtUpdate)
}

// updatesStartFirst reports whether this command updates a service start-first. --wait=false and --no-start turn that
// off.
func (p *planner) updatesStartFirst(service string) bool {
	return p.overrides.StartsFirst(p.project.Services[service]) && !p.NoWait && !p.NoStart && !p.runsStopHookAtUpdate(service)
}

// checkCanKeepOld reports whether a service's existing containers on a host can run beside new ones. It warns if a
// writable volume or a port prevents that.
func (p *planner) checkCanKeepOld(h *survey.Facts, service string) bool {
	isWritable := func(m survey.Mount) bool {
		isShareable := p.project.IsPlainData(service, m.Destination) || p.project.IsConfiguration(m.Source)
		return m.RW && !project.IsSystemPath(m.Source) && m.Type != types.VolumeTypeTmpfs && !isShareable
	}

	// The file has no such obstacle, but a container may: from a VOLUME in its image, or from its earlier settings.
	for _, container := range h.ContainersOf(p.project, service) {
		dockerHoldsPort := slices.ContainsFunc(p.project.FixedPorts(service), func(port project.HostPort) bool {
			byDocker, _ := container.HoldsPort(port)
			return byDocker
		})

		switch {
		case slices.ContainsFunc(container.Mounts, isWritable):
			p.Warn("service %q stops before its new container starts, because its container has a writable volume",
				service)
			return false
		case dockerHoldsPort:
			p.Warn("service %q stops once more before its new container starts, "+
				"because Docker still publishes its ports", service)
			return false
		}
	}
	return len(p.networks.Bridges) == 0 // replacing a bridge stops the project's containers anyway
}

// warnOfIgnoredSettings warns of a start-first order that cannot be followed, and of keys of deploy that only Swarm
// obeys.
func (p *planner) warnOfIgnoredSettings() {
	for _, name := range p.Services {
		s := p.project.Services[name]
		switch wantsStartFirst := p.project.AsksStartFirst(s); {
		case wantsStartFirst && p.overrides.FindStartFirstObstacle(s) == project.WritableVolume:
			p.Warn("service %q stops before its new container starts, because it has %s%s", name, project.WritableVolume, p.project.SuggestPlainData(name))
		case wantsStartFirst && p.overrides.FindStartFirstObstacle(s) != "":
			p.Warn("service %q stops before its new container starts, because it has %s",
				name, p.overrides.FindStartFirstObstacle(s))
		case wantsStartFirst && p.runsStopHookAtUpdate(name):
			p.Warn("service %q stops before its new container starts, because it has a pre_stop hook", name)
		case wantsStartFirst && p.NoWait:
			p.Warn("service %q stops before its new container starts, because of --wait=false", name)
		}

		if monitor := p.project.MonitorOf(name); monitor < 0 {
			p.Refuse("service %q: update_config.monitor is %s; want a time above zero, such as 1s", name, monitor)
		}

		keys := swarmKeys(s.Deploy)
		if p.overrides.StartsFirst(s) {
			keys = lists.Filter(keys, func(key string) bool { return key != "update_config.parallelism" })
		} else if _, isSet := p.project.FindParallelism(name); isSet {
			p.Warn("service %q: %s has no effect without %s", name, project.OptParallelism, project.OptStartFirst)
		}
		if len(keys) > 0 {
			p.Warn("service %q: these keys of deploy have no effect outside Swarm: %s", name, lists.Join(keys))
		}
	}
}

// swarmKeys returns the keys of deploy that are set, and that apply only to Swarm.
func swarmKeys(d *types.DeployConfig) (out []string) {
	if d == nil {
		return nil
	}

	var update types.UpdateConfig
	if d.UpdateConfig != nil {
		update = *d.UpdateConfig
	}

	hasPlacement := len(d.Placement.Constraints)+len(d.Placement.Preferences) > 0 || d.Placement.MaxReplicas > 0
	isSet := map[string]bool{
		"mode":                            d.Mode != "" && d.Mode != "replicated",
		"labels":                          len(d.Labels) > 0,
		"placement":                       hasPlacement,
		"rollback_config":                 d.RollbackConfig != nil,
		"update_config.parallelism":       update.Parallelism != nil,
		"update_config.delay":             update.Delay != 0,
		"update_config.failure_action":    !slices.Contains([]string{"", "pause", project.OptRollback}, update.FailureAction),
		"update_config.max_failure_ratio": update.MaxFailureRatio != 0,
	}

	for key, given := range isSet {
		if given {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}
