package project

import (
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// A sidecar is a service with "network_mode: service:OWNER". Docker gives the owner a new network namespace at each start, and
// leaves a running sidecar in the old one. Commands therefore treat an owner and its sidecars as one unit.

// NamespaceOwnerOf returns the service whose network namespace a service joins, or "" if it is not a sidecar.
func (p *Project) NamespaceOwnerOf(service string) string {
	if owner, isSidecar := strings.CutPrefix(p.Services[service].NetworkMode, types.ServicePrefix); isSidecar {
		return owner
	}

	return ""
}

// IsSidecar reports whether a service joins the network namespace of another.
func (p *Project) IsSidecar(service string) bool { return p.NamespaceOwnerOf(service) != "" }

// WithSidecars returns the given services, followed by their sidecars. A sidecar is included only if it is active, or shares a profile
// with its owner.
func (p *Project) WithSidecars(services []string) []string {
	unit := slices.Clone(services)
	sidecars := lists.Filter(p.All(), func(name string) bool {
		_, isActive := p.Model.Services[name]
		owner := p.NamespaceOwnerOf(name)

		return owner != "" && (isActive || len(lists.Intersect(p.Services[name].Profiles, p.Services[owner].Profiles)) > 0)
	})

	for i := 0; i < len(unit); i++ { // the list grows while it is read
		lists.AddOnce(&unit, lists.Filter(sidecars, func(name string) bool { return p.NamespaceOwnerOf(name) == unit[i] })...)
	}

	return unit
}

// SelectUnits is like Select, but also returns the sidecars of the selected services.
func (p *Project) SelectUnits(names []string, withDependencies bool) ([]string, error) {
	selected, err := p.Select(names, withDependencies)
	if unit := p.WithSidecars(selected); err == nil && len(unit) > len(selected) {
		return p.SelectUnits(unit, withDependencies)
	}

	return selected, err
}

// ListNeeded returns a service and all services that it needs, directly or not. A service needs those in its depends_on, and
// the other members of its unit.
func (p *Project) ListNeeded(service string) []string {
	needed := []string{service}
	for i := 0; i < len(needed); i++ { // the list grows while it is read
		lists.AddOnce(&needed, lists.SortedKeys(p.Services[needed[i]].DependsOn)...)
		lists.AddOnce(&needed, p.WithSidecars(needed[i:i+1])...)
	}

	return needed
}
