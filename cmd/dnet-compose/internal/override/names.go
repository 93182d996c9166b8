package override

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// This file says which names the project's services have on its overlays. Another project may own such a name there.

// ListNames returns the sorted names that some Compose services claim on one of the project's overlays, in lower case.
func (o *Set) ListNames(services []string, key string) (names []string) {
	for _, name := range services {
		s := o.project.Services[name]
		if project.IsOnNetwork(s, key) && s.GetScale() > 0 && !o.project.IsProvider(name) {
			names = append(names, strings.ToLower(name), strings.ToLower(o.findLabelledBalancerOn(name, key)))
		}
	}

	return lists.SortUnique(lists.Filter(names, func(name string) bool { return name != "" }))
}

// NameOn returns the name under which all clients on an overlay reach one of the project's services or dnet services.
func (o *Set) NameOn(network, name string) string {
	return o.cluster.NameClaims(network).NameFor(o.project.Name, name)
}

// HasNamesakes reports whether another project has the name of one of the project's services, on any of its overlays.
func (o *Set) HasNamesakes() bool {
	isOther := func(name string) bool { return name != o.project.Name }

	for _, network := range o.Overlays {
		claims := o.cluster.NameClaims(network)
		if slices.ContainsFunc(o.project.All(), func(service string) bool { return slices.ContainsFunc(claims.Of(service).Projects, isOther) }) {
			return true
		}
	}

	return false
}

// namesBalancer reports whether a value of the label "dnet.service" makes one of the project's containers a backend of the dnet
// service called balancer.
func (o *Set) namesBalancer(label, balancer, network string) bool {
	return o.NameOn(network, strings.TrimSuffix(label, "."+network)) == balancer
}

// ListLinkAliases returns the names that the "links" of other services give a service on a network.
func (o *Set) ListLinkAliases(service, key string) []string { return o.findLinkAliases(service, key) }
