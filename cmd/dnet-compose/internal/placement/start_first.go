package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// optStartFirst is a service's option in compose.hosts, and the value of deploy.update_config.order that means the
// same.
const optStartFirst = "start-first"

func (p *Placement) asksStartFirst(s types.ServiceConfig) bool {
	inFile := s.Deploy != nil && s.Deploy.UpdateConfig != nil && s.Deploy.UpdateConfig.Order == optStartFirst
	return inFile || p.hasServiceOption(s.Name, optStartFirst)
}

// findStartFirstObstacle returns why two containers of a service cannot run side by side, or "".
func (p *Placement) findStartFirstObstacle(s types.ServiceConfig) string {
	published, kept := splitPorts(s.Ports) // by a dnet service, and by Docker for each container
	isFixedPort := func(port types.ServicePortConfig) bool { return port.Published != "" && port.Published != "0" }
	sharesItsNamespace := func(other string) bool {
		return slices.Contains(sharedServicesOf(p.services[other]), s.Name)
	}

	networks := sortedKeys(s.Networks)
	hasAddressOn := func(key string) bool {
		return hasFixedAddress(s, key) || attachmentOf(s, key).DriverOpts["ip"] != ""
	}
	isOnReachableOverlay := slices.ContainsFunc(networks, func(key string) bool {
		return p.overlays[key] != "" && !p.project.Networks[key].Internal
	})
	balancerCanPublish := isOnReachableOverlay && s.Labels[LabelPublish] == "" && len(published) <= maxPorts
	hasNetworkMode := s.NetworkMode != "" && s.NetworkMode != "none"

	switch {
	case slices.ContainsFunc(s.Volumes, holdsData) || len(s.VolumesFrom) > 0:
		return "a writable volume"
	case s.ContainerName != "":
		return "a container_name"
	case slices.ContainsFunc(networks, hasAddressOn) || s.MacAddress != "":
		return "a fixed address"
	case slices.ContainsFunc(kept, isFixedPort):
		return "a port that stays with its container, as one with mode: host does"
	case len(published) > 0 && !balancerCanPublish:
		return "ports that no service of dnet can take over"
	case slices.ContainsFunc(p.All(), sharesItsNamespace) || hasNetworkMode:
		return "a network mode, or a namespace that another service shares"
	case p.IsJob(s.Name):
		return "a service that waits for it to exit"
	}
	return ""
}

// startsFirst reports whether a service's new containers start before the old ones stop. Its override depends on that.
func (p *Placement) startsFirst(s types.ServiceConfig) bool {
	return p.asksStartFirst(s) && p.findStartFirstObstacle(s) == ""
}

// updatesStartFirst reports whether this command updates a service start-first. --wait=false and --no-start turn that
// off.
func (p *planner) updatesStartFirst(service string) bool {
	return p.startsFirst(p.services[service]) && !p.NoWait && !p.NoStart && !p.runsStopHookAtUpdate(service)
}

// checkCanKeepOld reports whether a service's existing containers on a host can run beside new ones. It warns if a
// writable volume or a port prevents that.
func (p *planner) checkCanKeepOld(h *Facts, service string) bool {
	isWritable := func(m Mount) bool { return m.RW && !isSystemPath(m.Source) && m.Type != types.VolumeTypeTmpfs }

	// The file has no such obstacle, but a container may: from a VOLUME in its image, or from its earlier settings.
	for _, container := range p.containersOf(h, service) {
		dockerHoldsPort := slices.ContainsFunc(p.fixedPorts(service), func(port hostPort) bool {
			byDocker, _ := container.holdsPort(port)
			return byDocker
		})

		switch {
		case slices.ContainsFunc(container.Mounts, isWritable):
			p.warn("service %q stops before its new container starts, because its container has a writable volume",
				service)
			return false
		case dockerHoldsPort:
			p.warn("service %q stops once more before its new container starts, "+
				"because Docker still publishes its ports", service)
			return false
		}
	}
	return len(p.bridges) == 0 // replacing a bridge stops the project's containers anyway
}

// warnOfIgnoredSettings warns of a start-first order that cannot be followed, and of keys of deploy that only Swarm
// obeys.
func (p *planner) warnOfIgnoredSettings() {
	for _, name := range p.Services {
		s := p.services[name]
		switch wantsStartFirst := p.asksStartFirst(s); {
		case wantsStartFirst && p.findStartFirstObstacle(s) != "":
			p.warn("service %q stops before its new container starts, because it has %s",
				name, p.findStartFirstObstacle(s))
		case wantsStartFirst && p.runsStopHookAtUpdate(name):
			p.warn("service %q stops before its new container starts, because it has a pre_stop hook", name)
		case wantsStartFirst && p.NoWait:
			p.warn("service %q stops before its new container starts, because of --wait=false", name)
		}

		keys := swarmKeys(s.Deploy)
		if p.startsFirst(s) {
			keys = filter(keys, func(key string) bool { return key != "update_config.parallelism" })
		} else if _, isSet := p.findParallelism(name); isSet {
			p.warn("service %q: %s has no effect without %s", name, optParallelism, optStartFirst)
		}
		if len(keys) > 0 {
			p.warn("service %q: these keys of deploy have no effect outside Swarm: %s", name, joinWithCommas(keys))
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
		"update_config.failure_action":    !slices.Contains([]string{"", "pause", optRollback}, update.FailureAction),
		"update_config.monitor":           update.Monitor != 0,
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
