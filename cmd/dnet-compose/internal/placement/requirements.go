package placement

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// checkRequirements checks what Compose needs on the same host as some services.
func (p *planner) checkRequirements(h *Facts, services []string) {
	for _, name := range services {
		p.checkExternalVolumes(h, p.services[name])
		p.checkBridgeLinks(h, p.services[name])
		p.checkProviders(h, p.services[name])
	}
}

func (p *planner) checkExternalVolumes(h *Facts, s types.ServiceConfig) {
	for _, mount := range s.Volumes {
		volume := p.project.Volumes[mount.Source]
		if mount.Type == types.VolumeTypeVolume && bool(volume.External) && h.findVolume(volume.Name) == nil {
			p.refuse("%s lacks the external volume %q of service %q; to create an empty one, run: %s",
				h.Name, volume.Name, s.Name, commandOn(h, commandLine("docker", "volume", "create", volume.Name)))
		}
	}
}

// checkBridgeLinks refuses a link to another host on Docker's default bridge, which does not span hosts.
func (p *planner) checkBridgeLinks(h *Facts, s types.ServiceConfig) {
	if s.NetworkMode != "bridge" && s.NetworkMode != "default" {
		return
	}

	for _, link := range s.Links {
		if target, _, _ := strings.Cut(link, ":"); !p.IsPlacedOn(h.Name, target) {
			p.refuse("service %q links to %q on Docker's default bridge, and %s does not run that; "+
				"give both the same hosts, or remove network_mode", s.Name, target, h.Name)
		}
	}
}

// checkProviders refuses a service on a host that does not run a provider service on which it depends. A provider
// passes its variables only to the services in the same run of Compose.
func (p *planner) checkProviders(h *Facts, s types.ServiceConfig) {
	for _, name := range sortedKeys(s.DependsOn) {
		if p.isProvider(name) && slices.Contains(p.Services, name) && !p.IsPlacedOn(h.Name, name) {
			p.refuse("service %q gets variables from the provider %q, which %s does not run; give both the same hosts",
				s.Name, name, h.Name)
		}
	}
}

// checkStepHasContainers refuses a step of providers alone, at which Compose would fail.
func (p *planner) checkStepHasContainers(step Step) {
	if providers := filter(step.Services, p.isProvider); len(providers) > 0 && len(providers) == len(step.Services) {
		p.refuse("%s: the provider %q would start without a service that uses it; give both the same hosts, "+
			"and start them together with up", step.Host, providers[0])
	}
}

func (p *Placement) isProvider(name string) bool { return p.services[name].Provider != nil }
