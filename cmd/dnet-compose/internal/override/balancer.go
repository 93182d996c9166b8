package override

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
)

// This file turns a Compose service with replicas into a dnet service.

// BalancerOf returns the name of the dnet service that balances over a Compose service's containers (their label
// "dnet.service"), or "". publishes is true if the dnet service takes over their published ports from Docker.
func (o *Set) BalancerOf(s types.ServiceConfig) (name string, publishes bool) {
	name = s.Labels[project.LabelService]
	overlayKeys := lists.Filter(lists.SortedKeys(s.Networks), func(key string) bool { return o.Overlays[key] != "" })
	needsBalancer := o.project.Replicated(s.Name) || o.StartsFirst(s) || o.KeepsBalancer(s.Name)
	if !needsBalancer || len(overlayKeys) == 0 { // only the user's own label counts
		return name, false
	}

	if name == "" {
		name = o.chooseBalancerName(s.Name, overlayKeys)
	}
	userPublishes := s.Labels[project.LabelPublish] != ""

	return name, slices.ContainsFunc(overlayKeys, o.publishesOnHost) && !userPublishes
}

// chooseBalancerName names the dnet service of a Compose service on some overlay networks. It avoids the plain name on
// an external network, where another project's containers of the same name would become backends too.
func (o *Set) chooseBalancerName(service string, overlayKeys []string) string {
	isExternal := func(key string) bool { return bool(o.project.Model.Networks[key].External) }
	if !slices.ContainsFunc(overlayKeys, isExternal) {
		return service
	}

	// SERVICE.NETWORK limits the dnet service to one of the project's own networks.
	for _, key := range overlayKeys {
		isOwnAndReachable := !o.project.Model.Networks[key].Internal && !isExternal(key)
		if isOwnAndReachable && !strings.Contains(o.Overlays[key], ".") {
			return service + "." + o.Overlays[key]
		}
	}

	// No network can limit it, so make the name unique to the project.
	return o.project.Name + "-" + service
}

// Declares reports whether the containers of a Compose service are labelled as backends of the dnet service called
// balancer on an overlay network.
func (o *Set) Declares(service, balancer, network string) bool {
	s := o.project.Services[service]
	label, _ := o.BalancerOf(s)
	isLabelled := o.namesBalancer(label, balancer, network)

	return isLabelled &&
		slices.ContainsFunc(lists.SortedKeys(s.Networks), func(key string) bool { return o.Overlays[key] == network })
}

// Conflicts returns the warnings about the published ports of the dnet services that the project declares.
func (o *Set) Conflicts(services []httpapi.BalancedService) []string {
	return lists.FlatMap(o.BalancersWithWarnings(services), func(s httpapi.BalancedService) []string { return s.Warnings })
}

// BalancersWithWarnings returns the project's dnet services for which the daemon warns about a published port, as when they wait for a
// port that is taken.
func (o *Set) BalancersWithWarnings(services []httpapi.BalancedService) []httpapi.BalancedService {
	return lists.Filter(services, func(s httpapi.BalancedService) bool {
		declares := func(name string) bool { return o.Declares(name, s.Name, s.Network) }
		return len(s.Warnings) > 0 && slices.ContainsFunc(o.project.All(), declares)
	})
}

// DockerPorts returns the fixed ports of a service that Docker publishes, without the ports of its dnet service.
func (o *Set) DockerPorts(service string) []project.HostPort {
	ports := o.project.Services[service].Ports
	if _, publishes := o.BalancerOf(o.project.Services[service]); publishes {
		_, ports = project.SplitPorts(ports)
	}

	return project.SelectFixedPorts(ports)
}

// keptBalancer is a dnet service that an earlier deployment has given a Compose service.
type keptBalancer struct {
	// exists is false for a service without one.
	exists bool
	// publishesEverywhere is true if it publishes ports on every host of compose.hosts.
	publishesEverywhere bool
}

// findKeptBalancers returns the dnet services that the labels of the surveyed containers name, by Compose service.
func (o *Set) findKeptBalancers(s survey.Survey) map[string]keptBalancer {
	balancers := map[string]keptBalancer{}

	for _, h := range s.ListedHosts() {
		for _, c := range h.Containers {
			service, isInFile := o.project.Services[c.Service(o.project.Name)]
			if !isInFile || !o.hasGeneratedBalancer(service, c) {
				continue
			}

			kept := balancers[service.Name]
			kept.exists = true
			if c.Labels[project.LabelPublish] != "" && c.Labels[project.LabelLocal] == "" {
				kept.publishesEverywhere = true
			}
			balancers[service.Name] = kept
		}
	}

	return balancers
}

// hasGeneratedBalancer reports whether a container's labels for a dnet service come from an override, and not only from the user's
// present or earlier Compose file.
func (o *Set) hasGeneratedBalancer(s types.ServiceConfig, c survey.Container) bool {
	if s.Labels[project.LabelService] != "" {
		return c.Labels[project.LabelPublish] != "" && s.Labels[project.LabelPublish] == ""
	}

	overlayKeys := lists.Filter(lists.SortedKeys(s.Networks), func(key string) bool { return o.Overlays[key] != "" })
	if c.Labels[project.LabelService] != o.chooseBalancerName(s.Name, overlayKeys) {
		return false
	}

	// An override would have taken these ports from Docker.
	_, kept := project.SplitPorts(s.Ports)
	return c.Labels[project.LabelPublish] != "" || !slices.ContainsFunc(o.project.FixedPorts(s.Name), func(port project.HostPort) bool {
		byDocker, _ := c.HoldsPort(port)
		return byDocker && !slices.Contains(project.SelectFixedPorts(kept), port)
	})
}

// KeepsBalancer reports whether an earlier deployment has given a service a dnet service, which then stays.
func (o *Set) KeepsBalancer(service string) bool { return o.keptBalancers[service].exists }

// PublishesEverywhere reports whether the ports of a service's dnet service, if it has any, are open on every host of compose.hosts.
func (o *Set) PublishesEverywhere(service string) bool {
	return o.project.Replicated(service) || o.keptBalancers[service].publishesEverywhere
}
