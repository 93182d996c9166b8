package override

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file says which names the project's services have on its overlays. Another project may own such a name there.

// ListNames returns the sorted names that some Compose services claim on one of the project's overlays, in lower case.
func (o *Set) ListNames(services []string, key string) (names []string) {
	for _, name := range services {
		s := o.project.Services[name]
		if o.HasContainersOn(s, key) {
			names = append(names, strings.ToLower(name), strings.ToLower(o.findLabelledBalancerOn(name, key)))
		}
	}

	return lists.SortUnique(lists.Filter(names, func(name string) bool { return name != "" }))
}

// HasContainersOn reports whether a service has containers on one of the project's overlays.
func (o *Set) HasContainersOn(s types.ServiceConfig, key string) bool {
	return o.Overlays[key] != "" && project.IsOnNetwork(s, key) && s.GetScale() > 0 && !o.project.IsProvider(s.Name)
}

// DescribeKeptName returns the entry that keeps a service's names on one of its overlays. It has addresses only if they are fixed.
func (o *Set) DescribeKeptName(s types.ServiceConfig, key string) httpapi.KeptName {
	attachment := project.AttachmentOf(s, key)
	entry := httpapi.KeptName{Project: o.project.Name, Holder: o.HolderOf(s, key), Names: []string{strings.ToLower(s.Name)}}

	others := slices.Concat(o.listSharedNames(s, key), o.findLinkAliases(s.Name, key), attachment.Aliases)
	if s.ContainerName == "" && s.GetScale() == 1 && !o.project.Replicated(s.Name) {
		others = append(others, o.project.Name+"-"+s.Name+"-1")
	}
	for _, name := range others {
		if cnm.CheckHostName(name) == nil && len(entry.Names) < cnm.MaxNamesOfService {
			lists.AddOnce(&entry.Names, strings.ToLower(name))
		}
	}

	// A dnet service with another name leaves the Compose service's name to the containers.
	if balancer := o.FindBalancerOn(s.Name, key); balancer == o.NameOn(o.Overlays[key], s.Name) {
		entry.Service = balancer
		return entry
	}

	for _, text := range append(o.project.FixedAddresses(s, key), strings.Split(attachment.DriverOpts["ip"], ",")...) {
		address, err := netip.ParseAddr(strings.TrimSpace(text))
		if err == nil && !slices.ContainsFunc(entry.Addresses, func(other netip.Addr) bool { return other.Is4() == address.Is4() }) {
			entry.Addresses = append(entry.Addresses, address)
		}
	}

	return entry
}

// NameOn returns the name under which all clients on an overlay reach one of the project's services or dnet services.
func (o *Set) NameOn(network, name string) string {
	return o.cluster.NameClaims(network).NameFor(o.project.Name, name)
}

// namesBalancer reports whether a value of the label "dnet.service" makes one of the project's containers a backend of the dnet
// service called balancer.
func (o *Set) namesBalancer(label, balancer, network string) bool {
	return o.NameOn(network, strings.TrimSuffix(label, "."+network)) == balancer
}

// ListLinkAliases returns the names that the "links" of other services give a service on a network.
func (o *Set) ListLinkAliases(service, key string) []string { return o.findLinkAliases(service, key) }
