package override

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// Interfaces says whether the containers on an overlay have one interface, or a second one on docker_gwbridge.
type Interfaces struct {
	// One is true if the network uses, or will use, the option one_interface.
	One bool
	// IsChosen is true if a line of compose.hosts sets the number of interfaces.
	IsChosen bool
	// Exists is true if the overlay exists, and HasOne if it uses one interface. One differs from an existing overlay's HasOne only if
	// IsChosen is true.
	Exists, HasOne bool
	// Obstacle is why the project needs the second interface, or "".
	Obstacle string
}

// chooseInterfaces returns the value of Set.Interfaces. A line of compose.hosts takes precedence. Otherwise an existing network keeps
// its setting. A new network gets one interface, unless something needs the second.
func chooseInterfaces(p *project.Project, s survey.Survey, overlays map[string]string) map[string]Interfaces {
	mayHaveProxy := func(key string) bool {
		hasOne, _ := s.FindInterfaces(p, key, overlays[key])
		return !hasOne // otherwise Docker lists no ports, whatever the project's own networks have
	}

	out := map[string]Interfaces{}
	for key, name := range overlays {
		isConverted := p.ConvertsToOverlay(key)
		if p.Model.Networks[key].Internal || (!isConverted && !bool(p.Model.Networks[key].External)) {
			continue // it is internal, or the Compose file sets its options
		}

		var choice Interfaces
		choice.HasOne, choice.Exists = s.FindInterfaces(p, key, name)

		// Log viewers and watchdogs mount Docker's socket too, so a socket alone is no reason to change a network that works.
		countsSockets := !choice.HasOne
		choice.Obstacle = cmp.Or(p.FindPortReader(mayHaveProxy, countsSockets), findDockerObstacle(p, s))

		wantsOne := p.HasNetworkOption(key, cnm.OptOneInterface)
		choice.IsChosen = wantsOne || p.HasNetworkOption(key, project.OptTwoInterfaces)

		switch {
		case choice.IsChosen:
			choice.One = wantsOne
		case choice.Exists || !isConverted:
			choice.One = choice.HasOne
		default:
			choice.Obstacle = cmp.Or(choice.Obstacle, findObstacleToGateway(p, s, key))
			choice.One = choice.Obstacle == ""
		}
		out[key] = choice
	}

	return out
}

// findDockerObstacle names a setting of dockerd under which Docker's ports are less open than dnet's, or returns "".
func findDockerObstacle(p *project.Project, s survey.Survey) string {
	for _, h := range s.ListedHosts() {
		setting := cmp.Or(h.PortSettings.FirewallOff(false), h.PortSettings.FirewallOff(true))
		if setting == "" && h.PortSettings.NoProxy {
			setting = "userland-proxy"
		}
		if setting != "" && len(p.ServicesOn(h.Name, p.All())) > 0 {
			return fmt.Sprintf("Docker on %s has %s off, and ports that dnet publishes ignore that setting", h.Name, setting)
		}
	}

	return ""
}

// findObstacleToGateway returns why a new network cannot have a gateway on every host, or "".
func findObstacleToGateway(p *project.Project, s survey.Survey, key string) string {
	for _, h := range s.ListedHosts() {
		if !h.PortSettings.Known && slices.Contains(p.HostsOnNetwork(key), h.Name) {
			return fmt.Sprintf("it is unknown whether Docker on %s has iptables off", h.Name)
		}
	}

	for _, subnet := range p.FixedSubnets(key) {
		if host := s.FindHostWithRoute(p, subnet); host != "" {
			return fmt.Sprintf("%s has a route that overlaps its subnet %s", host, subnet)
		}
	}
	if service := p.FindServiceAtGateway(key); service != "" {
		return fmt.Sprintf("service %q has the address of its gateway", service)
	}

	return ""
}

// HasOneInterface reports whether one of the project's overlays has, or will get, the option one_interface.
func (o *Set) HasOneInterface(key string) bool { return o.Interfaces[key].One }
