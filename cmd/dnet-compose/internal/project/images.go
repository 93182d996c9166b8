package project

import (
	"cmp"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// HookImageUses returns the images of a service's pre_start hooks, except for the service's own.
func (p *Project) HookImageUses(service string) []ImageUse {
	var uses []ImageUse
	for i, hook := range p.Services[service].PreStart {
		if hook.Image != "" && images.Normalize(hook.Image) != images.Normalize(p.ImageOf(service)) {
			uses = append(uses, ImageUse{Use: images.HookUse(service, i), Name: hook.Image})
		}
	}

	return uses
}

// AlwaysPulls reports whether "docker compose pull" without flags either pulls a service's image or fails.
func (p *Project) AlwaysPulls(service string) bool {
	s := p.Services[service]
	return s.Build == nil && (s.PullPolicy == "" || s.PullPolicy == types.PullPolicyAlways)
}

// ImageUse is a place in the Compose file, and the image that it names.
type ImageUse struct {
	images.Use
	Name string
}

// ImageOf returns the name of a service's image, or "" if it has none.
func (p *Project) ImageOf(service string) string {
	s := p.Services[service]
	if s.Image == "" && s.Build != nil {
		return p.Name + p.Separator + service
	}

	return s.Image
}

// Builds reports whether one of the project's services builds the image with a name.
func (p *Project) Builds(image string) bool {
	return slices.ContainsFunc(p.All(), func(service string) bool {
		return p.Services[service].Build != nil && images.Normalize(p.ImageOf(service)) == images.Normalize(image)
	})
}

// ImageUses returns the images that some services or their hooks run, or that they mount.
func (p *Project) ImageUses(services []string) []ImageUse {
	var uses []ImageUse
	for _, service := range services {
		if name := p.ImageOf(service); name != "" {
			uses = append(uses, ImageUse{Use: images.Use{Service: service}, Name: name})
		}

		for _, mount := range p.Services[service].Volumes {
			if mount.Type != types.VolumeTypeImage {
				continue
			}

			name := mount.Source
			if other := p.Services[name]; other.Build != nil && other.Image == "" { // the source is a service
				name = p.ImageOf(name)
			}
			uses = append(uses, ImageUse{Use: images.Use{Service: service, Mount: mount.Target}, Name: name})
		}
		uses = append(uses, p.HookImageUses(service)...)
	}

	return uses
}

// Images returns the normalized names of the images that some services run or mount.
func (p *Project) Images(services []string) []string {
	names := lists.Map(p.ImageUses(services), func(use ImageUse) string { return images.Normalize(use.Name) })
	return lists.SortUnique(names)
}

// ArePeers reports whether two different long-running services have their images from the same repository.
func (p *Project) ArePeers(service, other string) bool {
	image := p.ImageOf(service)

	return service != other && image != "" && images.Repository(image) == images.Repository(p.ImageOf(other)) &&
		!p.IsJob(service) && !p.IsJob(other)
}

// EnvDefaultPlatform names the variable with the platform of the services that name none.
const EnvDefaultPlatform = "DOCKER_DEFAULT_PLATFORM"

// PlatformOf returns the platform for which Compose builds, pulls and runs a service, or "" for that of its host.
func (p *Project) PlatformOf(service string) string {
	return cmp.Or(p.Services[service].Platform, p.Model.Environment[EnvDefaultPlatform])
}
