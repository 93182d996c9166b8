package composefile

import (
	"errors"
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Policies returns the policies under the key x-dnet, keyed by network name and then by policy name. It returns an error for
// anything else under x-dnet, because dnet compose would not apply it.
func (p *Project) Policies() (map[string]map[string]httpapi.DeclaredPolicy, error) {
	c := converter{Project: p.Project}
	misplaced := func(place string, extensions types.Extensions) {
		if _, is := extensions[declaration.ExtensionKey]; is {
			c.refuse(place, "%s belongs in a network or at the top level", declaration.ExtensionKey)
		}
	}
	services := p.AllServices()
	for _, name := range slices.Sorted(maps.Keys(services)) {
		misplaced("services/"+name, services[name].Extensions)
		for key, attachment := range services[name].Networks {
			if attachment != nil {
				misplaced("services/"+name+"/networks/"+key, attachment.Extensions)
			}
		}
	}
	for name, volume := range p.Volumes {
		misplaced("volumes/"+name, volume.Extensions)
	}
	for _, path := range p.strayExtensions {
		c.problems = append(c.problems, invalid("%s: Compose drops the top-level %s of an included file; move it into a network", inputfile.Name(path), declaration.ExtensionKey))
	}
	sections, names := c.extensions(), map[string]string{}
	if len(c.problems) > 0 {
		return nil, cnm.E("", cnm.Invalid, errors.Join(c.problems...))
	}
	if len(sections) == 0 {
		return nil, nil
	}
	for key, n := range p.Networks {
		names[key] = n.Name
	}
	return declaration.ReadPolicies(p.Files[0], sections, names)
}
