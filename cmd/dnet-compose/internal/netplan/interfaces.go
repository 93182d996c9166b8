package netplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file checks that each service gets as many interfaces as it needs. Package override makes the choice.

// checkInterfaces explains a choice of two interfaces, and refuses one that would break a service unnoticed.
func (p *Planner) checkInterfaces() {
	for _, key := range lists.SortedKeys(p.overrides.Interfaces) {
		choice, isOwn := p.overrides.Interfaces[key], p.project.ConvertsToOverlay(key)

		switch {
		case choice.Exists && choice.One != choice.HasOne:
			p.refuseOtherInterfaces(key)
		case choice.IsChosen || p.Kind == plan.Restore: // a rollback returns to what has run on this network
		case choice.One && isOwn:
			if choice.Obstacle != "" {
				p.Refuse("network %q has one interface, but %s; to give it the second, first run: %s; to keep it as it is, add to %s: network %[1]s: %[5]s",
					key, choice.Obstacle, p.Command("down"), p.project.FileName(), cnm.OptOneInterface)
			}
		case choice.One:
			p.checkReadersOfExternal(key)
		default:
			if isOwn && !choice.Exists {
				p.Note("network %q gets a second interface, because %s; to choose otherwise, add to %s: network %[1]s: %[4]s",
					key, choice.Obstacle, p.project.FileName(), cnm.OptOneInterface)
			}
			p.checkNetworkManagers(key)
		}
	}
}

// refuseOtherInterfaces refuses a line of compose.hosts that an existing overlay contradicts.
func (p *Planner) refuseOtherInterfaces(key string) {
	name := p.overrides.Overlays[key]
	has := "two interfaces"
	if p.overrides.Interfaces[key].HasOne {
		has = "one interface"
	}

	if p.project.ConvertsToOverlay(key) {
		p.Refuse("network %s exists with %s, which cannot change while it is in use; first run: %s", name, has, p.Command("down"))
	} else {
		p.Refuse("the external network %s has %s; correct the line for network %q in %s", name, has, key, p.project.FileName())
	}
}

// listServicesOn returns the command's services that are on a network.
func (p *Planner) listServicesOn(key string) []string {
	return lists.Filter(p.project.All(), func(name string) bool {
		isStarted := slices.Contains(p.Services, name) || name == p.OneOff.Service
		return isStarted && project.IsOnNetwork(p.project.Services[name], key)
	})
}

// hasRunOn reports whether an earlier deployment has put a service on an overlay.
func (p *Planner) hasRunOn(service, key string) bool {
	if !p.overrides.Interfaces[key].Exists {
		return false
	}

	var containers []survey.Container
	for _, h := range p.Hosts {
		containers = append(containers, h.ContainersOf(p.project, service)...)
	}
	if len(containers) == 0 { // its host may not have answered
		return p.Record.Of(service).Current != nil
	}

	return slices.ContainsFunc(containers, func(c survey.Container) bool {
		_, attached := c.NetworkSettings.Networks[p.project.Model.Networks[key].Name]
		return attached
	})
}

// checkNetworkManagers refuses to give the second interface to a service with NET_ADMIN. Its default route would be on eth1, which the
// firewall rules of a VPN container do not name. If the service already runs with that interface, it only warns.
func (p *Planner) checkNetworkManagers(key string) {
	choice := p.overrides.Interfaces[key]

	for _, name := range p.listServicesOn(key) {
		s := p.project.Services[name]
		hasOtherGateway := slices.ContainsFunc(lists.SortedKeys(s.Networks), p.overrides.HasOneInterface)
		if !project.ManagesNetwork(s) || hasOtherGateway {
			continue
		}

		cure := "add to " + p.project.FileName() + ": network " + key + ": " + cnm.OptOneInterface
		switch {
		case !p.project.ConvertsToOverlay(key):
			cure = "have its owner create it with the option " + cnm.OptOneInterface
		case choice.Exists && choice.Obstacle == "":
			cure = "run " + p.Command("down") + ", and then " + p.Command("up")
		case choice.Exists:
			cure = "run " + p.Command("down") + ", and " + cure
		}

		p.WarnOrRefuse(p.hasRunOn(name, key), "service %q has NET_ADMIN, but on network %q its default route is on a second interface, eth1, "+
			"so firewall rules for eth0 do not apply to it; to give it one interface, %s; to accept that, add to %s: network %[2]s: %[5]s",
			name, key, cure, p.project.FileName(), project.OptTwoInterfaces)
	}
}

// checkReadersOfExternal refuses to put a service whose port a proxy reads from Docker on another project's network, if that
// network has one interface.
func (p *Planner) checkReadersOfExternal(key string) {
	for _, name := range p.listServicesOn(key) {
		if !p.project.LeavesPortToProxy(p.project.Services[name]) {
			continue
		}

		p.WarnOrRefuse(p.hasRunOn(name, key), "service %q: the external network %s has one interface, so Docker lists no ports there, and a proxy "+
			"finds none; have its owner create it with %s; or tell the proxy each port, and add to %s: network %s: %s",
			name, p.overrides.Overlays[key], project.OptTwoInterfaces, p.project.FileName(), key, cnm.OptOneInterface)
	}
}
