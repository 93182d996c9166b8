package project

import (
	"cmp"
	"path"

	"github.com/compose-spec/compose-go/v2/types"
)

// A secret or config is "injected" if its value comes from a variable or from the Compose file itself. Compose copies
// the value into a container when it creates that, and never compares it again.

// InjectedFiles returns the values of a service's injected secrets and configs, by their paths in the container. It
// returns nil if one of their variables is not set, since Compose could then create no container.
func (p *Project) InjectedFiles(service string) map[string]string {
	sources := map[string]types.FileObjectConfig{}
	for _, secret := range p.Services[service].Secrets {
		target := cmp.Or(secret.Target, secret.Source)
		if !path.IsAbs(target) {
			target = path.Join("/run/secrets", target)
		}
		sources[target] = types.FileObjectConfig(p.Model.Secrets[secret.Source])
	}
	for _, config := range p.Services[service].Configs {
		target := path.Join("/", cmp.Or(config.Target, config.Source))
		sources[target] = types.FileObjectConfig(p.Model.Configs[config.Source])
	}

	files := map[string]string{}
	for target, source := range sources {
		value, isSet := p.Model.Environment[source.Environment]
		switch {
		case source.Content != "": // the loader also puts the variables of an included project here
			files[target] = source.Content
		case source.Environment == "":
		case !isSet:
			return nil
		default:
			files[target] = value
		}
	}

	return files
}
