package planner

import (
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// checkDockerSocket refuses a proxy that mounts docker.sock, and so would miss the labelled services of other hosts. It only warns
// if the proxy misses them already. Any other service with that socket gets a note at its first deployment.
func (p *planner) checkDockerSocket(s types.ServiceConfig) {
	if !slices.ContainsFunc(s.Volumes, project.IsDockerSocket) || p.project.HasServiceOption(s.Name, project.OptDockerAPI) {
		return
	}

	// A proxy on each host of a service sees at least one replica wherever it runs.
	unseen := lists.Filter(lists.SortedKeys(p.project.Model.Services), func(name string) bool {
		return name != s.Name && !slices.Equal(p.project.HostsByService[name], p.project.HostsByService[s.Name])
	})
	labelled := lists.Filter(unseen, func(name string) bool { return hasProxyLabels(p.project.Services[name]) })
	hasOtherProxy := slices.ContainsFunc(p.project.All(), func(name string) bool { return p.project.HasServiceOption(name, project.OptDockerAPI) })

	switch {
	case len(labelled) > 0 && !hasOtherProxy && isProxy(s.Name, s.Image, strings.Join(s.Command, " ")):
		isAlreadyMissed := !slices.ContainsFunc(append(labelled, s.Name), p.getsNewHost)
		p.WarnOrRefuse(isAlreadyMissed, "service %q mounts docker.sock, so it does not see the labels of %s on other hosts; "+
			"give them the same hosts, or add to %s: service %[1]s: dockerapi", s.Name, lists.Join(labelled), p.project.FileName())
	case len(unseen) > 0 && p.getsNewHost(s.Name):
		p.Note("note: service %q mounts docker.sock, and sees only the containers of its own host; "+
			"if it only reads, add to %s: service %[1]s: dockerapi", s.Name, p.project.FileName())
	}
}

// getsNewHost reports whether the command gives a service its first container on some host.
func (p *planner) getsNewHost(service string) bool {
	isNew := func(h *survey.Facts) bool { return !h.HasContainerOn(p.project, service) }

	return p.Kind != plan.Restore && slices.Contains(p.Services, service) && slices.ContainsFunc(p.reachableHostsOf(service), isNew)
}

// checkForeignProxy refuses to put a labelled service on a host that the proxy of its external network does not see.
func (p *planner) checkForeignProxy(s types.ServiceConfig) {
	for _, key := range lists.SortedKeys(s.Networks) {
		network := p.project.Model.Networks[key]
		if !hasProxyLabels(s) || !bool(network.External) {
			continue
		}

		seen, seesAll := p.findForeignProxies(network.Name)
		for _, h := range p.reachableHostsOf(s.Name) {
			if len(seen) > 0 && !seesAll && !slices.Contains(seen, h.Name) {
				p.WarnOrRefuse(p.Kind == plan.Restore || h.HasContainerOn(p.project, s.Name),
					"service %q: the proxy on %s mounts docker.sock, so it does not see its labels on %s; run it beside the proxy, "+
						"or deploy the proxy with the line: service NAME: dockerapi", s.Name, lists.Join(seen), h.Name)
			}
		}
	}
}

// findForeignProxies returns the hosts on which another project's proxy is on a network, and reads Docker's own socket. seesAll is
// true if a container there has dnet's socket instead.
func (p *planner) findForeignProxies(network string) (hosts []string, seesAll bool) {
	for _, h := range p.Hosts {
		for _, c := range survey.SelectRunning(h.Containers) {
			if _, isAttached := c.NetworkSettings.Networks[network]; !isAttached || c.Service(p.project.Name) != "" {
				continue
			}

			for _, m := range c.Mounts {
				isOwnSocket := h.DockerAPI != "" && m.Source == h.DockerAPI
				if isOwnSocket || m.Source == project.DockerAPISocket {
					seesAll = true
				} else if path.Base(m.Source) == "docker.sock" && isProxy(c.Labels[project.LabelComposeService], c.Image, "") {
					lists.AddOnce(&hosts, h.Name)
				}
			}
		}
	}

	return hosts, seesAll
}

// isProxy reports whether a service that mounts docker.sock is a reverse proxy, or serves the socket to one.
func isProxy(name, image, command string) bool {
	isNamed := func(word string) bool { return strings.Contains(name+" "+image, word) }

	return slices.ContainsFunc([]string{"proxy", "traefik", "caddy"}, isNamed) || strings.Contains(command, "--providers.docker")
}

func hasProxyLabels(s types.ServiceConfig) bool {
	for key := range s.Labels {
		if strings.HasPrefix(key, "traefik.") || strings.HasPrefix(key, "caddy") {
			return true
		}
	}

	return false
}

// checkDockerAPI requires a host to serve the read-only Docker API if one of its services mounts that socket. Any other host
// needs the setting to share its labels.
func (p *planner) checkDockerAPI(h *survey.Facts) {
	for _, name := range p.project.All() {
		if !p.project.HasServiceOption(name, project.OptDockerAPI) || h.DockerAPI == project.DockerAPISocket {
			continue
		}

		switch runsService := p.project.IsPlacedOn(h.Name, name) && slices.Contains(p.Services, name); {
		case runsService && h.DockerAPI != "":
			p.Refuse("%s serves the read-only Docker API at %q, not at the default path; "+
				"mount that path in the Compose file, and remove the option dockerapi of service %q", h.Name, h.DockerAPI, name)
		case runsService:
			p.Refuse("%s does not serve the read-only Docker API for service %q; %s", h.Name, name, dockerAPIAdvice)
		case h.DockerAPI == "":
			p.checkUnsharedLabels(h, name)
		}
	}
}

const dockerAPIAdvice = "set dockerapi = true in the table [dnet] of its configuration file, and restart dnet"

// checkUnsharedLabels refuses to put a labelled service on a host that does not share its labels with reader, a service that has
// OptDockerAPI. It only warns if the reader misses them already.
func (p *planner) checkUnsharedLabels(h *survey.Facts, reader string) {
	labelled := lists.Filter(p.project.ServicesOn(h.Name, p.project.All()), func(name string) bool { return hasProxyLabels(p.project.Services[name]) })
	arrives := func(name string) bool {
		return p.Kind != plan.Restore && slices.Contains(p.Services, name) && !h.HasContainerOn(p.project, name)
	}

	switch {
	case len(labelled) > 0:
		isAlreadyMissed := !p.getsNewHost(reader) && !slices.ContainsFunc(labelled, arrives)
		p.WarnOrRefuse(isAlreadyMissed, "service %q does not see the labels of %s on %s; %s", reader, lists.Join(labelled), h.Name, dockerAPIAdvice)
	case p.getsNewHost(reader):
		p.Note("note: service %q does not see the containers of %s; if it needs them, %s", reader, h.Name, dockerAPIAdvice)
	}
}
