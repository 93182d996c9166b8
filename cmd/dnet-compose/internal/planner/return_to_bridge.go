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

	for _, name := range hosts {
		h := p.FindHost(name)
		up := []string{"up", "--detach"}

		if keepsContainers {
			// "stop" leaves the overlays, which have taken the bridges' names. Remove them, so that Compose creates
			// bridges again.
			remove := []string{"docker", "network", "rm", "--force"}
			for _, n := range p.networks.Bridges[name] {
				remove = append(remove, n.Name)
			}
			p.ReturnToBridge = append(p.ReturnToBridge, survey.CommandOn(h, lists.CommandLine(remove...)))
			up = append(up, "--force-recreate")
		}

		if compose := p.composeOnHostCommand(h); compose != nil {
			p.ReturnToBridge = append(p.ReturnToBridge, survey.CommandOn(h, lists.CommandLine(append(compose, up...)...)))
			continue
		}

		compose := p.plainComposeCommand(h, keepsContainers) // only down deletes the override
		p.ReturnToBridge = append(p.ReturnToBridge, lists.CommandLine(append(compose, up...)...))
	}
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
