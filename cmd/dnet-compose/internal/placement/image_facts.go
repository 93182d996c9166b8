package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// ImageFacts is what a host has reported about the project's images.
type ImageFacts struct {
	// Record is the project's. Tags has the records that all projects share, by repository.
	Record images.Record
	Tags   map[string]images.Tags
	// CreatedFrom has, by container ID, the normalized name of the image from which the container was created.
	CreatedFrom map[string]string

	// inspected has images by their normalized names and by their IDs.
	inspected map[string]*images.Image
}

// Find returns the image with a name or an ID, or nil if the host lacks it or was not asked for it.
func (f *ImageFacts) Find(name string) *images.Image {
	if image, found := f.inspected[name]; found {
		return image
	}

	return f.inspected[images.Normalize(name)]
}

// Set records an image under name, and also under its ID. A nil image means that the host lacks it.
func (f *ImageFacts) Set(name string, image *images.Image) {
	if f.inspected == nil {
		f.inspected = map[string]*images.Image{}
	}

	f.inspected[images.Normalize(name)] = image
	if image != nil {
		f.inspected[image.ID] = image
	}
}

// FindVersion returns the image with a fingerprint, or nil.
func (f *ImageFacts) FindVersion(fingerprint images.Fingerprint) *images.Image {
	for _, name := range sortedKeys(f.inspected) {
		if image := f.inspected[name]; image != nil && image.Fingerprint() == fingerprint {
			return image
		}
	}

	return nil
}

// OfContainer returns a container's image, or nil. containerd's store may drop an image that a container still runs.
func (f *ImageFacts) OfContainer(c Container) *images.Image {
	if image := f.inspected[c.ImageID]; image != nil {
		return image
	}

	for _, name := range sortedKeys(f.inspected) {
		// A rebuild that changes nothing may give the image another ID, but keeps the digest of its manifest.
		if image := f.inspected[name]; image.HasID(c.ImageManifestDescriptor.Digest) {
			return image
		}
	}

	return nil
}

// findTagMove returns the record of how dnet pointed a tag at its present image. found is false if dnet did not do
// that.
func (f *ImageFacts) findTagMove(name string) (_ images.Move, found bool) {
	tags := f.Tags[images.Repository(name)]
	return tags.FindMove(name, f.Find(name))
}

// HasImage reports whether Compose considers a container to run an image, and so would not recreate it. Newer releases
// of Compose compare a label with the digest of the image's manifest, which survives a rebuild that changes nothing.
func (c Container) HasImage(image *images.Image) bool {
	label := c.Labels["com.docker.compose.image"]
	return image.HasID(c.ImageID) || (label != "" && image.HasID(label))
}

// ImageUse is a place in the Compose file, and the image that it names.
type ImageUse struct {
	images.Use
	Name string
}

// ImageOf returns the name of a service's image, or "" if it has none.
func (p *Placement) ImageOf(service string) string {
	s := p.services[service]
	if s.Image == "" && s.Build != nil {
		return p.project.Name + p.Separator + service
	}

	return s.Image
}

// ImageUses returns the images that some services or their hooks run, or that they mount.
func (p *Placement) ImageUses(services []string) []ImageUse {
	var uses []ImageUse
	for _, service := range services {
		if name := p.ImageOf(service); name != "" {
			uses = append(uses, ImageUse{Use: images.Use{Service: service}, Name: name})
		}

		for _, mount := range p.services[service].Volumes {
			if mount.Type != types.VolumeTypeImage {
				continue
			}

			name := mount.Source
			if other := p.services[name]; other.Build != nil && other.Image == "" { // the source is a service
				name = p.ImageOf(name)
			}
			uses = append(uses, ImageUse{Use: images.Use{Service: service, Mount: mount.Target}, Name: name})
		}
		uses = append(uses, p.hookImageUses(service)...)
	}

	return uses
}

// Images returns the normalized names of the images that some services run or mount.
func (p *Placement) Images(services []string) []string {
	var names []string
	for _, use := range p.ImageUses(services) {
		names = append(names, images.Normalize(use.Name))
	}
	slices.Sort(names)

	return slices.Compact(names)
}

// CompareReplicas returns an error if the running containers of a service have different images of one architecture.
func (p *Placement) CompareReplicas(hosts []*Facts, service string) error {
	type version struct {
		image *images.Image
		hosts []string
	}

	byArchitecture := map[string][]*version{}
	for _, h := range hosts {
		for _, container := range p.containersOf(h, service) {
			image := h.Images.OfContainer(container)
			if image == nil || !container.Running() || !p.IsPlacedOn(h.Name, service) {
				continue
			}

			versions := byArchitecture[image.Architecture]
			i := slices.IndexFunc(versions, func(v *version) bool { return v.image.Same(image) })
			if i < 0 {
				i = len(versions)
				versions = append(versions, &version{image: image})
			}
			addOnce(&versions[i].hosts, h.Name)
			byArchitecture[image.Architecture] = versions
		}
	}

	for _, architecture := range sortedKeys(byArchitecture) {
		var parts []string
		for _, v := range byArchitecture[architecture] {
			parts = append(parts, images.ShortID(v.image.ID)+" on "+joinWithCommas(v.hosts))
		}
		if len(parts) > 1 {
			return fmt.Errorf("the replicas of service %q run different images: %s", service, strings.Join(parts, "; "))
		}
	}

	return nil
}

// noteImages names the replicas of a service that run different images.
func (p *planner) noteImages(service string) {
	if err := p.CompareReplicas(p.listedHosts(), service); err != nil {
		p.note("%v", err)
	}
}
