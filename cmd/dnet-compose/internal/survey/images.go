package survey

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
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

func (f ImageFacts) clone() ImageFacts {
	f.Record.Choices = slices.Clone(f.Record.Choices)
	f.Record.Deployed = slices.Clone(f.Record.Deployed)
	f.Record.Deliveries = slices.Clone(f.Record.Deliveries)
	f.inspected = maps.Clone(f.inspected)

	f.Tags = maps.Clone(f.Tags)
	for repository, tags := range f.Tags {
		f.Tags[repository] = images.Tags{Moves: slices.Clone(tags.Moves), Needs: maps.Clone(tags.Needs)}
	}

	return f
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

// ListKnown returns the images that have been read.
func (f *ImageFacts) ListKnown() []*images.Image {
	return lists.Map(lists.SortedKeys(f.inspected), f.Find)
}

// FindVersion returns the image with a fingerprint, or nil.
func (f *ImageFacts) FindVersion(fingerprint images.Fingerprint) *images.Image {
	for _, name := range lists.SortedKeys(f.inspected) {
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

	for _, name := range lists.SortedKeys(f.inspected) {
		// A rebuild that changes nothing may give the image another ID, but keeps the digest of its manifest.
		if image := f.inspected[name]; image.HasID(c.ImageManifestDescriptor.Digest) {
			return image
		}
	}

	return nil
}

// FindTagMove returns the record of how dnet pointed a tag at its present image. found is false if dnet did not do
// that.
func (f *ImageFacts) FindTagMove(name string) (_ images.Move, found bool) {
	tags := f.Tags[images.Repository(name)]
	return tags.FindMove(name, f.Find(name))
}

// HasOthersBuild reports whether dnet has put another project's build under a tag. A move that an earlier release has recorded
// does not say so, and counts if this project builds the tag too, or no registry has the image.
func (f *ImageFacts) HasOthersBuild(p *project.Project, name string) bool {
	move, found := f.FindTagMove(name)
	image := f.Find(name)
	if !found || image == nil || move.Project == p.Name {
		return false
	}
	isInNoRegistry := image.IsBuilt() || (move.Requested && !image.MayBePulled())

	return move.IsBuilt || p.Builds(name) || isInNoRegistry
}

// HasImage reports whether Compose considers a container to run an image, and so would not recreate it. Newer releases
// of Compose compare a label with the digest of the image's manifest, which survives a rebuild that changes nothing.
func (c Container) HasImage(image *images.Image) bool {
	label := c.Labels["com.docker.compose.image"]
	return image.HasID(c.ImageID) || (label != "" && image.HasID(label))
}

// HasBuilt reports whether the host has built an image. It may also have a copy of that under another ID.
func (f *ImageFacts) HasBuilt(fingerprint images.Fingerprint) bool {
	for _, image := range f.inspected {
		if image.IsBuilt() && image.Fingerprint() == fingerprint {
			return true
		}
	}

	return false
}
