package placement

import (
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

const (
	// optDockerAPI gives a service dnet's read-only Docker API in the place of Docker's socket.
	optDockerAPI = "dockerapi"
	// dockerAPISocket is where a daemon with the default directories serves it.
	dockerAPISocket = defaultpath.ExecRoot + "/" + cnm.DockerAPISocket
)

func isDockerSocket(v types.ServiceVolumeConfig) bool {
	return v.Type == types.VolumeTypeBind && path.Base(v.Source) == "docker.sock"
}

// checkServiceOptions returns an error for each "service NAME: OPTION" line in compose.hosts that would have no effect.
func (p *Placement) checkServiceOptions() (problems []error) {
	for _, o := range p.serviceOptions {
		if err := p.CheckNames(o.key); err != nil {
			problems = append(problems, lineError(o.line, "%v", err))
		} else if o.option == optDockerAPI && !slices.ContainsFunc(p.services[o.key].Volumes, isDockerSocket) {
			problems = append(problems, lineError(o.line,
				"service %q mounts no docker.sock to replace; if it asks a socket proxy, name that service", o.key))
		}
	}
	return problems
}

// dockerAPIMounts returns the mounts that replace Docker's socket. Compose merges mounts by their targets, so the
// others stay as the user wrote them. The replacements are read-only, or the container could change the socket's mode.
func dockerAPIMounts(volumes []types.ServiceVolumeConfig) (out []types.ServiceVolumeConfig) {
	for _, v := range volumes {
		if isDockerSocket(v) {
			out = append(out, types.ServiceVolumeConfig{
				Type:     v.Type,
				Source:   dockerAPISocket,
				Target:   v.Target,
				ReadOnly: true,
			})
		}
	}
	return out
}

// warnOfDockerSocket warns that a service which mounts docker.sock sees only the containers of its own host. A likely
// reverse proxy that would miss labelled services gets the warning every time, other services only at their first
// deployment.
func (p *planner) warnOfDockerSocket(s types.ServiceConfig) {
	if !slices.ContainsFunc(s.Volumes, isDockerSocket) || p.hasServiceOption(s.Name, optDockerAPI) {
		return
	}

	onOtherHosts := filter(sortedKeys(p.project.Services), func(name string) bool {
		sharesOnlyHost := !p.Replicated(s.Name) && slices.Equal(p.hostsByService[name], p.hostsByService[s.Name])
		return name != s.Name && !sharesOnlyHost
	})
	labelled := filter(onOtherHosts, func(name string) bool { return hasProxyLabels(p.services[name]) })

	isDeployed := slices.ContainsFunc(p.reachableHostsOf(s.Name), func(h *Facts) bool {
		return p.hasContainerOn(h, s.Name)
	})
	isFirstDeployment := len(p.bridges) > 0 || !isDeployed // a project on bridges was started by plain Compose

	switch {
	case len(labelled) > 0 && (mayBeProxy(s) || isFirstDeployment):
		p.warn("service %q mounts docker.sock, so it does not see the labels of %s on other hosts; "+
			"if it is the proxy, add to %s: service %[1]s: dockerapi", s.Name, joinWithCommas(labelled), FileName)
	case len(onOtherHosts) > 0 && isFirstDeployment:
		p.warn("service %q mounts docker.sock, and sees only the containers of its own host; "+
			"if it only reads, add to %s: service %[1]s: dockerapi", s.Name, FileName)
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
func (p *planner) checkDockerAPI(h *Facts, services []string) {
	const advice = "set dockerapi = true in the table [dnet] of its configuration file, and restart dnet"

	for _, name := range services {
		if !p.hasServiceOption(name, optDockerAPI) || h.DockerAPI == dockerAPISocket {
			continue
		}

		switch runsService := p.IsPlacedOn(h.Name, name); {
		case h.Version == "": // only a host with a shell reports dnet's version and settings
			p.warn("%s is not reached over SSH, so its setting dockerapi is not checked", h.Name)
		case runsService && h.DockerAPI != "":
			p.refuse("%s serves the read-only Docker API at %q, not at the default path; "+
				"mount that in the Compose file, in the place of the line for service %q", h.Name, h.DockerAPI, name)
		case runsService:
			p.refuse("%s does not serve the read-only Docker API for service %q; %s", h.Name, name, advice)
		case h.DockerAPI == "":
			p.warn("service %q will not see the containers of %s; %s", name, h.Name, advice)
		}
	}
}
