package placement

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// minDocker is the first Docker whose containers resolve the names of all hosts.
	minDocker = "28"
	// minCompose was current when Docker 28 appeared. The override needs the tag !override, and driver_opts for an
	// endpoint.
	minCompose = "2.33"
	// minLocalPorts is the first dnet that can keep a service's ports to one host.
	minLocalPorts = "0.7"
	// minWithdrawal is the first dnet in which the withdrawal of a backend ends by itself.
	minWithdrawal = "0.7"
	// minRoles is the first dnet that says which hosts are workers.
	minRoles = "0.7"
	// pluginSocket exists on a host after dnet setup docker.
	pluginSocket = "/run/docker/plugins/" + driverPlugin + ".sock"
)

var releaseNumber = regexp.MustCompile(`\d+(\.\d+)*`)

// parseRelease returns the numbers at the start of a version, without a build's suffix.
func parseRelease(version string) (out []int) {
	for part := range strings.SplitSeq(releaseNumber.FindString(version), ".") {
		number, _ := strconv.Atoi(part) // a version without a number is the oldest
		out = append(out, number)
	}
	return out
}

func isVersionBefore(version, other string) bool {
	return slices.Compare(parseRelease(version), parseRelease(other)) < 0
}

// CheckCompose returns an error if a version of Docker Compose is too old.
func CheckCompose(version string) error {
	if isVersionBefore(version, minCompose) {
		return cnm.E("", cnm.Unsupported, fmt.Errorf("this host has Docker Compose %q; install %s or later",
			version, minCompose))
	}
	return nil
}

// checkStart checks all that is needed to create the containers of the command's services.
func (p *planner) checkStart() {
	p.checkHosts()
	p.checkUnlistedHosts()
	p.include(p.data.checkMoves())
	p.checkScheduledJobs()

	for _, h := range p.listedHosts() {
		services := p.ServicesOn(h.Name, p.Services)
		p.checkVersions(h)
		p.checkDockerAPI(h, p.Services)
		p.checkNetworks(h, services)
		p.include(p.files.checkPaths(h, services, p.data.movingPaths))
		p.checkDataStays(h, services)
		p.checkRequirements(h, services)
		p.warnOfExternalLinks(h, services)
	}
	for _, name := range p.Services {
		p.checkOlderHosts(name)
		p.warnOfDockerSocket(p.services[name])
	}

	// checkNetworks has found bridge networks that overlays must replace.
	if len(p.bridges) > 0 {
		p.ask("Project %s is on Docker's bridge on %s. Take it down to move it? Its volumes stay.",
			p.project.Name, joinWithCommas(sortedKeys(p.bridges)))
		p.planWayBack()
	}
}

// checkHosts checks that each listed host is a distinct member of this cluster, and that no unlisted host has the
// project.
func (p *planner) checkHosts() {
	nameByID := map[string]string{}

	for _, h := range p.Hosts {
		switch {
		case h.Unlisted:
			if services := h.Services(p.project.Name); len(services) > 0 {
				p.refuseUnlistedHost(h.Name, services)
			}
		case p.findMember(h) == nil:
			add := p.Cluster.Command("cluster add", p.sshDestination(h.Name))
			p.refuse("%s is not in this host's cluster; to add it, run: %s", h.Name, add)
		case nameByID[h.ID] != "":
			p.refuse("%s and %s are the same host; give it one line in %s", nameByID[h.ID], h.Name, FileName)
		default:
			p.askIfSameProject(h)
		}

		nameByID[h.ID] = h.Name
	}
}

// planWayBack lists the commands that return the project to Docker's bridge after a failed move. If containers have
// anonymous volumes, the commands avoid "down", after which new containers would start with empty volumes.
func (p *planner) planWayBack() {
	hosts := sortedKeys(p.bridges)
	keepsContainers := slices.ContainsFunc(hosts, func(name string) bool {
		return p.hasAnonymousVolume(p.findHost(name))
	})

	p.WayBack = []string{p.Command("down")}
	if keepsContainers {
		p.WayBack = []string{p.Command("stop")}
	}
	if p.HasDropIn {
		hostsFile := filepath.Join(p.project.WorkingDir, FileName)
		p.WayBack = append(p.WayBack, commandLine("mv", hostsFile, hostsFile+".off"))
	}

	for _, name := range hosts {
		h := p.findHost(name)
		up := []string{"up", "--detach"}

		if keepsContainers {
			// "stop" leaves the overlays, which have taken the bridges' names. Remove them, so that Compose creates
			// bridges again.
			remove := []string{"docker", "network", "rm", "--force"}
			for _, n := range p.bridges[name] {
				remove = append(remove, n.Name)
			}
			p.WayBack = append(p.WayBack, commandOn(h, commandLine(remove...)))
			up = append(up, "--force-recreate")
		}

		if compose := p.composeOnHostCommand(h); compose != nil {
			p.WayBack = append(p.WayBack, commandOn(h, commandLine(append(compose, up...)...)))
			continue
		}

		compose := p.plainComposeCommand(h, keepsContainers) // only down deletes the override
		p.WayBack = append(p.WayBack, commandLine(append(compose, up...)...))
	}
}

// hasAnonymousVolume reports whether a container of the project on a host mounts a volume that the Compose file does
// not name.
func (p *planner) hasAnonymousVolume(h *Facts) bool {
	isNamed := map[string]bool{}
	for _, volume := range p.project.Volumes {
		isNamed[volume.Name] = true
	}
	isAnonymous := func(m Mount) bool { return m.Type == types.VolumeTypeVolume && !isNamed[m.Name] }

	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		return container.Service(p.project.Name) != "" && slices.ContainsFunc(container.Mounts, isAnonymous)
	})
}

// plainComposeCommand returns the first words of a "docker compose" command that uses the local files and a host's
// Docker. With skipOverride it names the Compose files, so that Compose does not load the generated override.
func (p *planner) plainComposeCommand(h *Facts, skipOverride bool) []string {
	words := []string{"docker"}
	i := slices.IndexFunc(p.Placement.Hosts, func(line Host) bool { return line.Name == h.Name })
	if i >= 0 && !h.IsLocal {
		words = append(words, p.Placement.Hosts[i].dockerFlag())
	}

	words = append(words, "compose")
	if !skipOverride {
		return append(words, p.Selectors...)
	}

	words = append(words, "--project-name", p.project.Name)
	for _, file := range p.ComposeFiles {
		words = append(words, "--file", file)
	}
	return append(words, withoutFileAndNameFlags(p.Selectors)...)
}

// withoutFileAndNameFlags removes the flags --file and --project-name from flags of the form --NAME=VALUE.
func withoutFileAndNameFlags(flags []string) []string {
	return filter(flags, func(flag string) bool {
		name, _, _ := strings.Cut(flag, "=")
		return name != "--file" && name != "--project-name"
	})
}

// askIfSameProject guards against a different project with the same name. It asks the user for confirmation if all of
// the project's containers on a host were started from another directory.
func (p *planner) askIfSameProject(h *Facts) {
	var directory string
	for _, container := range h.Containers {
		if container.Service(p.project.Name) == "" {
			continue
		}
		if directory = container.Labels[LabelWorkingDir]; directory == p.project.WorkingDir {
			return
		}
	}
	if directory != "" {
		p.ask("On %s, a project called %s was started from %q. Is that this project?",
			h.Name, p.project.Name, directory)
	}
}

func (p *planner) checkVersions(h *Facts) {
	if isVersionBefore(h.DockerVersion, minDocker) {
		p.refuse("%s has Docker %s; install %s or later", h.Name, h.DockerVersion, minDocker)
	}
	if member := p.findMember(h); member != nil && runsUnsupportedRelease(*member) {
		p.refuse("%s runs release %s of dnet; upgrade it to 0.6.0 or later",
			h.Name, cmp.Or(h.Version, "0.5.0 or earlier"))
	}
	if h.Paths[pluginSocket] == Missing {
		p.refuse("%s: Docker lacks the network driver; run there: dnet setup docker --restart", h.Name)
	}
}

// CannotWithdraw reports whether the host's dnet is known to be too old to withdraw a backend for a limited time.
func (h *Facts) CannotWithdraw() bool {
	return h.Version != "" && isVersionBefore(h.Version, minWithdrawal)
}

// runsUnsupportedRelease reports whether a host runs dnet 0.5.0 or earlier, judging by its data format. A format of 0
// is unknown.
func runsUnsupportedRelease(h httpapi.Host) bool {
	return h.Format != 0 && h.Format < cnm.CanProxyIPv6.Format()
}

// checkOlderHosts refuses a service whose labels need a newer dnet than some host runs. For IPv6 ports it checks the
// whole cluster, because every host publishes the service's ports.
func (p *planner) checkOlderHosts(service string) {
	labels := p.overrideOwnService(p.services[service]).Labels

	needsLocalPorts := labels[labelLocal] != "" // a start-first service with ports, on a single host
	for _, h := range p.reachableHostsOf(service) {
		// checkHosts refuses a host that is no member. One without a shell reports no Version, so the cluster's record
		// stands in.
		member := p.findMember(h)
		if needsLocalPorts && member != nil && isVersionBefore(cmp.Or(h.Version, member.Release), minLocalPorts) {
			p.refuse("service %q: %s needs dnet %s or later to start a new container first; upgrade that host",
				service, h.Name, minLocalPorts)
		}
	}

	publishesIPv6 := strings.Contains(labels[LabelPublish], "[::]")
	if older := filter(p.Cluster.Hosts, runsUnsupportedRelease); len(older) > 0 && publishesIPv6 {
		p.refuse("service %q: host %q runs 0.5.0 or earlier, which cannot publish its ports for IPv6; "+
			"upgrade that host",
			service, older[0].Name)
	}
}
