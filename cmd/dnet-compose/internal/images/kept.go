package images

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"
)

// RemoveTags removes the tags of a repository, except for those in keep. Unless withImages is set, it removes no image:
// the tag may be all that is left of an image that the user has built, or that another project needs.
func (d Docker) RemoveTags(ctx context.Context, repository string, keep []string, withImages bool) error {
	inRepository := func(tag string) bool { return strings.HasPrefix(tag, repository+":") }
	tagStays := func(tag string) bool { return !inRepository(tag) || slices.Contains(keep, tag) }

	list, err := d.listImages(ctx, repository)
	if err == nil {
		err = d.completeTags(ctx, list, tagStays)
	}
	if err != nil {
		return err
	}
	survivorID := findSurvivingImage(list, inRepository, tagStays)

	for _, image := range list {
		// Docker removes an image with its last tag, but not if that tag has first moved to another image.
		losesAllTags := !slices.ContainsFunc(image.RepoTags, tagStays)
		mustMove := losesAllTags && !withImages
		if mustMove && survivorID == "" { // no other image can take the tags, so they stay
			continue
		}

		tagsToRemove := slices.DeleteFunc(image.RepoTags, tagStays)
		for _, tag := range tagsToRemove {
			if mustMove {
				if err := d.Tag(ctx, survivorID, tag); err != nil {
					return err
				}
			}
			_, _ = d.call(ctx, http.MethodDelete, imagePath(tag)) // Docker refuses if a container needs the image
		}
	}

	return ctx.Err() // the deletions ignore their errors, even a cancellation
}

// completeTags gives all their tags to the listed images that are about to lose one. An image that is gone gets none.
func (d Docker) completeTags(ctx context.Context, list []summary, tagStays func(tag string) bool) error {
	var losers []*summary
	var ids []string
	for i, entry := range list {
		if slices.ContainsFunc(entry.RepoTags, func(tag string) bool { return !tagStays(tag) }) {
			losers = append(losers, &list[i])
			ids = append(ids, entry.ID)
		}
	}

	found, err := d.InspectAll(ctx, ids)
	for i, image := range found {
		losers[i].RepoTags = cmp.Or(image, &Image{}).RepoTags
	}

	return err
}

// findSurvivingImage returns the ID of an image that keeps at least one tag, or "". RemoveTags moves a tag to that
// image to delete the tag without deleting any image. Tagging resets an image's LastTagTime, so the result is the
// newest of the images in the repository, which dnet has tagged anyway.
func findSurvivingImage(list []summary, inRepository, tagStays func(tag string) bool) string {
	var newest summary
	for _, image := range list {
		isCandidate := slices.ContainsFunc(image.RepoTags, inRepository) && slices.ContainsFunc(image.RepoTags, tagStays)
		if isCandidate && (newest.ID == "" || image.Created > newest.Created) {
			newest = image
		}
	}

	return newest.ID
}

// FindByFingerprint returns the host's images that have one of some fingerprints, whatever their tags. It returns one that
// lacks blobs, and may still run, only if the host has no complete copy.
func (d Docker) FindByFingerprint(ctx context.Context, wanted []Fingerprint) ([]*Image, error) {
	list, err := d.listImages(ctx, allRepositories)
	if err != nil {
		return nil, err
	}

	var ids []string
	for _, entry := range list {
		ids = append(ids, entry.ID)
	}
	found, err := d.InspectAll(ctx, ids)

	found = slices.DeleteFunc(found, func(image *Image) bool { return image == nil || !slices.Contains(wanted, image.Fingerprint()) })

	return slices.DeleteFunc(slices.Clone(found), func(image *Image) bool {
		return !image.isComplete() && slices.ContainsFunc(found, func(other *Image) bool { return other.isComplete() && other.Same(image) })
	}), err
}
