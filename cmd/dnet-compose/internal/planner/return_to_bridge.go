package planner

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// planReturnToBridge lists the commands that return the project to Docker's bridge after a failed move. If containers have
// anonymous volumes, the commands avoid "down", after which new containers would start with empty volumes.
func (p *planner) planReturnToBridge() {
	hosts := lists.SortedKeys(p.networks.Bridges)
	keepsContainers := slices.ContainsFunc(hosts, func(name string) bool {
		return p.hasAnonymousVolume(p.FindHost(name))
	})

	p.ReturnToBridge = []string{p.Command("down")}
	if keepsContainers {
		p.ReturnToBridge = []string{p.Command("stop")}
	}
	if p.HasDropIn {
		hostsFile := filepath.Join(p.project.Directory(), p.project.FileName())
		p.ReturnToBridge = append(p.ReturnToBridge, lists.CommandLine("mv", hostsFile, hostsFile+".off")+" && "+versions.ForgetCommand(p.project.Name))
	}

	up := []string{"up", "--detach"}
	if keepsContainers {
		p.ReturnToBridge = append(p.ReturnToBridge, p.listOverlayRemovals()...)
		up = append(up, "--force-recreate")
	}

	for _, name := range hosts {
		h := p.FindHost(name)
		if compose := p.composeOnHostCommand(h); compose != nil {
			p.ReturnToBridge = append(p.ReturnToBridge, survey.CommandOn(h, lists.CommandLine(append(compose, up...)...)))
			continue
		}

		compose := p.plainComposeCommand(h, keepsContainers) // only down deletes the override
		p.ReturnToBridge = append(p.ReturnToBridge, lists.CommandLine(append(compose, up...)...))
	}
}

// listOverlayRemovals returns the commands that remove what "stop" leaves in the bridges' way. The overlays have taken their
// names in Docker. An overlay with one interface also has its bridge's subnet, so it must leave the whole cluster.
func (p *planner) listOverlayRemovals() (commands []string) {
	keys := lists.Filter(lists.SortedKeys(p.overrides.Overlays), func(key string) bool {
		return p.project.ConvertsToOverlay(key) && p.overrides.HasOneInterface(key)
	})

	for _, h := range p.ListedHosts() {
		if bridges := p.networks.Bridges[h.Name]; len(bridges) > 0 {
			names := lists.Map(bridges, func(n survey.Network) string { return n.Name })
			remove := append([]string{"docker", "network", "rm", "--force"}, names...)
			commands = append(commands, survey.CommandOn(h, lists.CommandLine(remove...)))
		} else if len(keys) > 0 { // its containers are from the failed move
			const skipOverride = true
			commands = append(commands, lists.CommandLine(append(p.plainComposeCommand(h, skipOverride), "down")...))
		}
	}
	if len(keys) == 0 {
		return commands
	}

	overlays := lists.Map(keys, func(key string) string { return p.overrides.Overlays[key] })
	for _, r := range p.overrides.ListReservations(p.Services) {
		if slices.Contains(overlays, r.Network) {
			commands = append(commands, p.Cluster.Command("service rm", r.Service+"."+r.Network))
		}
	}

	return append(commands, p.Cluster.Command("network rm", overlays...))
}

// hasAnonymousVolume reports whether a container of the project on a host mounts a volume that the Compose file does
// not name.
func (p *planner) hasAnonymousVolume(h *survey.Facts) bool {
	isNamed := map[string]bool{}
	for _, volume := range p.project.Model.Volumes {
		isNamed[volume.Name] = true
	}
	isAnonymous := func(m survey.Mount) bool { return m.Type == types.VolumeTypeVolume && !isNamed[m.Name] }

	return slices.ContainsFunc(h.Containers, func(container survey.Container) bool {
		return container.Service(p.project.Name) != "" && slices.ContainsFunc(container.Mounts, isAnonymous)
	})
}

// plainComposeCommand returns the first words of a "docker compose" command that uses the local files and a host's
// Docker. With skipOverride it names the Compose files, so that Compose does not load the generated override.
func (p *planner) plainComposeCommand(h *survey.Facts, skipOverride bool) []string {
	words := []string{"docker"}
	i := slices.IndexFunc(p.project.Hosts, func(line project.Host) bool { return line.Name == h.Name })
	if i >= 0 && h.SSH != nil {
		words = append(words, p.project.Hosts[i].DockerFlag())
	}

	words = append(words, "compose")
	if !skipOverride {
		return append(words, p.Selectors...)
	}

	words = append(words, "--project-name", p.project.Name)
	words = append(words, plan.RepeatFlag("--file", p.project.ComposeFiles)...)
	return append(words, withoutFileAndNameFlags(p.Selectors)...)
}

// withoutFileAndNameFlags removes the flags --file and --project-name from flags of the form --NAME=VALUE.
func withoutFileAndNameFlags(flags []string) []string {
	return lists.Filter(flags, func(flag string) bool {
		name, _, _ := strings.Cut(flag, "=")
		return name != "--file" && name != "--project-name"
	})
}

// composeOnHostCommand returns the words of a "docker compose" command that runs on a host, with the files from which
// the project was started there. It returns nil unless the project was started from another directory than the checkout.
func (p *planner) composeOnHostCommand(h *survey.Facts) []string {
	for _, container := range h.Containers {
		directory := container.Labels[project.LabelWorkingDir]
		if container.Service(p.project.Name) == "" || directory == p.project.Checkout.Directory {
			continue
		}

		listed := func(label string) []string { return strings.FieldsFunc(container.Labels[label], isComma) }

		return slices.Concat(
			[]string{"docker", "compose", "--project-name", p.project.Name, "--project-directory", directory},
			plan.RepeatFlag("--file", listed(project.LabelProject+".config_files")),
			plan.RepeatFlag("--env-file", listed(project.LabelProject+".environment_file")),
			lists.Filter(p.Selectors, func(flag string) bool { return strings.HasPrefix(flag, "--profile=") }),
		)
	}

	return nil
}

func isComma(r rune) bool { return r == ',' }
