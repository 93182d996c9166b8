package images

import (
	"context"
	"net/http"
	"slices"
)

// Rebuild keeps an image's ID across a build that changes nothing. In containerd's store, the ID covers BuildKit's
// attestation, which differs for each build. Older releases of Compose recreate a container whose image has a new ID.
type Rebuild struct {
	// Name is the tag that the build sets, and Earlier the image that has it before the build.
	Name    string
	Earlier *Image
	// HoldingTag keeps Earlier during the build, which would otherwise delete it.
	HoldingTag string
}

// BeginRebuild sets the holding tag. Call it before the build.
func (d Docker) BeginRebuild(ctx context.Context, r Rebuild) error {
	return d.Tag(ctx, r.Earlier.ID, r.HoldingTag)
}

// EndRebuild moves the name back to the earlier image if only the attestations are new, and removes the holding tag.
// Call it after a failed build too.
func (d Docker) EndRebuild(ctx context.Context, r Rebuild) error {
	built, err := d.Inspect(ctx, r.Name)
	if err != nil || built == nil {
		return err
	}

	switch {
	case built.ID == r.Earlier.ID:
	case built.Same(r.Earlier) && slices.Equal(built.listPlatformManifests(), r.Earlier.listPlatformManifests()):
		err = d.discardRebuilt(ctx, r, built)
	default: // Docker refuses to remove the last tag of an image that a container uses, but lets that tag move
		err = d.Tag(ctx, built.ID, r.HoldingTag)
	}
	if err != nil {
		return err
	}

	_, err = d.call(ctx, http.MethodDelete, imagePath(r.HoldingTag))

	return err
}

// discardRebuilt moves the name back to the earlier image, and removes the built one unless that has other tags.
func (d Docker) discardRebuilt(ctx context.Context, r Rebuild, built *Image) error {
	if err := d.Tag(ctx, r.Earlier.ID, r.Name); err != nil {
		return err
	}

	if len(built.RepoTags) == 1 {
		_, _ = d.call(ctx, http.MethodDelete, imagePath(built.ID)) // Docker refuses if a container uses the image
	}

	return nil
}

// listPlatformManifests returns the sorted IDs of the image's manifests, without its attestations.
func (i *Image) listPlatformManifests() (ids []string) {
	for _, manifest := range i.Manifests {
		if manifest.Kind == kindImage {
			ids = append(ids, manifest.ID)
		}
	}
	slices.Sort(ids)

	return ids
}
