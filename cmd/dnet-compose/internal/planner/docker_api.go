package planner

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// warnOfDockerSocket warns that a service which mounts docker.sock sees only the containers of its own host. A likely
// reverse proxy that would miss labelled services gets the warning every time, other services only at their first
// deployment.
func (p *planner) warnOfDockerSocket(s types.ServiceConfig) {
	if !slices.ContainsFunc(s.Volumes, project.IsDockerSocket) || p.project.HasServiceOption(s.Name, project.OptDockerAPI) {
		return
	}

	onOtherHosts := lists.Filter(lists.SortedKeys(p.project.Model.Services), func(name string) bool {
		sharesOnlyHost := !p.project.Replicated(s.Name) && slices.Equal(p.project.HostsByService[name], p.project.HostsByService[s.Name])
		return name != s.Name && !sharesOnlyHost
	})
	labelled := lists.Filter(onOtherHosts, func(name string) bool { return hasProxyLabels(p.project.Services[name]) })

	isDeployed := slices.ContainsFunc(p.reachableHostsOf(s.Name), func(h *survey.Facts) bool {
		return h.HasContainerOn(p.project, s.Name)
	})
	isFirstDeployment := len(p.networks.Bridges) > 0 || !isDeployed // a project on bridges was started by plain Compose

	switch {
	case len(labelled) > 0 && (mayBeProxy(s) || isFirstDeployment):
		p.Warn("service %q mounts docker.sock, so it does not see the labels of %s on other hosts; "+
			"if it is the proxy, add to %s: service %[1]s: dockerapi", s.Name, lists.Join(labelled), p.project.FileName())
	case len(onOtherHosts) > 0 && isFirstDeployment:
		p.Warn("service %q mounts docker.sock, and sees only the containers of its own host; "+
			"if it only reads, add to %s: service %[1]s: dockerapi", s.Name, p.project.FileName())
	}
}

func mayBeProxy(s types.ServiceConfig) bool {
	isInImageName := func(word string) bool { return strings.Contains(s.Image, word) }

	return len(s.Ports) > 0 || slices.ContainsFunc([]string{"proxy", "traefik", "caddy"}, isInImageName)
}

func hasProxyLabels(s types.ServiceConfig) bool {
	for key := range s.Labels {
		if strings.HasPrefix(key, "traefik.") || strings.HasPrefix(key, "caddy") {
			return true
		}
	}

	return false
}

// checkDockerAPI requires a host to serve the read-only Docker API if one of its services mounts that socket. On other
// hosts a disabled API is only a warning: the service will not see their containers.
func (p *planner) checkDockerAPI(h *survey.Facts, services []string) {
	const advice = "set dockerapi = true in the table [dnet] of its configuration file, and restart dnet"

	for _, name := range services {
		if !p.project.HasServiceOption(name, project.OptDockerAPI) || h.DockerAPI == project.DockerAPISocket {
			continue
		}

		switch runsService := p.project.IsPlacedOn(h.Name, name); {
		case runsService && h.DockerAPI != "":
			p.Refuse("%s serves the read-only Docker API at %q, not at the default path; "+
				"mount that in the Compose file, in the place of the line for service %q", h.Name, h.DockerAPI, name)
		case runsService:
			p.Refuse("%s does not serve the read-only Docker API for service %q; %s", h.Name, name, advice)
		case h.DockerAPI == "":
			p.Warn("service %q will not see the containers of %s; %s", name, h.Name, advice)
		}
	}
}
