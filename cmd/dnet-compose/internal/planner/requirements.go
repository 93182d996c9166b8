package planner

import (
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// checkRequirements checks what Compose needs on the same host as some services.
func (p *planner) checkRequirements(h *survey.Facts, services []string) {
	for _, name := range services {
		p.checkExternalVolumes(h, p.project.Services[name])
		p.checkBridgeLinks(h, p.project.Services[name])
		p.checkProviders(h, p.project.Services[name])
	}
}

func (p *planner) checkExternalVolumes(h *survey.Facts, s types.ServiceConfig) {
	for _, mount := range s.Volumes {
		volume := p.project.Model.Volumes[mount.Source]
		if mount.Type == types.VolumeTypeVolume && bool(volume.External) && h.FindVolume(volume.Name) == nil {
			createAll := func(commands []string) string { return survey.CommandOn(h, strings.Join(commands, " && ")) }

			p.Refuse("%s lacks the external volume %s of service %q; to create an empty one, run: %s",
				h.Name, plan.Merge(lists.Join, strconv.Quote(volume.Name)), s.Name,
				plan.Merge(createAll, lists.CommandLine("docker", "volume", "create", volume.Name)))
		}
	}
}

// checkBridgeLinks refuses a link to another host on Docker's default bridge, which does not span hosts.
func (p *planner) checkBridgeLinks(h *survey.Facts, s types.ServiceConfig) {
	if s.NetworkMode != "bridge" && s.NetworkMode != "default" {
		return
	}

	for _, link := range s.Links {
		if target, _, _ := strings.Cut(link, ":"); !p.project.IsPlacedOn(h.Name, target) {
			p.Refuse("service %q links to %q on Docker's default bridge, and %s does not run that; "+
				"give both the same hosts, or remove network_mode", s.Name, target, h.Name)
		}
	}
}

// checkProviders refuses a service on a host that does not run a provider service on which it depends. A provider
// passes its variables only to the services in the same run of Compose.
func (p *planner) checkProviders(h *survey.Facts, s types.ServiceConfig) {
	for _, name := range lists.SortedKeys(s.DependsOn) {
		if p.project.IsProvider(name) && slices.Contains(p.Services, name) && !p.project.IsPlacedOn(h.Name, name) {
			p.Refuse("service %q gets variables from the provider %q, which %s does not run; give both the same hosts",
				s.Name, name, h.Name)
		}
	}
}

// checkStepHasContainers refuses a step of providers alone, at which Compose would fail.
func (p *planner) checkStepHasContainers(step project.Step) {
	if providers := lists.Filter(step.Services, p.project.IsProvider); len(providers) > 0 && len(providers) == len(step.Services) {
		p.Refuse("%s: the provider %q would start without a service that uses it; give both the same hosts, "+
			"and start them together with up", step.Host, providers[0])
	}
}
