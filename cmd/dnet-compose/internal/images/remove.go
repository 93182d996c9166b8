package images

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// Removal is the result of Remove.
type Removal struct {
	// Removed has one delivery for each image that was deleted.
	Removed []Delivery
	// Finished has the IDs of the images that need no further attempt: they are gone, or belong to the user now.
	Finished []string
}

// Remove deletes the images and tags that dnet has delivered to the host, without force. It leaves an image alone while
// that is kept for a rollback or awaits its first deployment, and never removes a tag that dnet has not delivered.
func (d Docker) Remove(ctx context.Context, deliveries []Delivery) (Removal, error) {
	var ids []string
	byID := map[string][]Delivery{}
	for _, delivery := range deliveries {
		if byID[delivery.ID] == nil {
			ids = append(ids, delivery.ID)
		}
		byID[delivery.ID] = append(byID[delivery.ID], delivery)
	}

	var result Removal
	var errs []error
	for _, id := range ids {
		if err := d.removeImage(ctx, byID[id], &result); err != nil {
			errs = append(errs, fmt.Errorf("image %s: %w", ShortID(id), err))
		}
	}

	return result, errors.Join(errs...)
}

// removeImage deletes the delivered tags of one image and, if it may, the image itself. All deliveries must have that
// image's ID. It adds the outcome to result, unless the image is still needed and must be tried again later.
func (d Docker) removeImage(ctx context.Context, deliveries []Delivery, result *Removal) error {
	id := deliveries[0].ID
	image, err := d.Inspect(ctx, id)
	if err != nil {
		return err
	}
	if image == nil {
		result.Finished = append(result.Finished, id)
		return nil
	}

	// The image is still needed if it has a tag from which no container has been started yet, or one that keeps it for
	// a rollback.
	awaitsDeployment := slices.ContainsFunc(deliveries, func(delivery Delivery) bool {
		return !delivery.Deployed && slices.Contains(image.RepoTags, delivery.Name)
	})
	if awaitsDeployment || slices.ContainsFunc(image.RepoTags, IsKept) {
		return nil
	}

	names := removableNames(image, deliveries)
	for _, name := range names {
		if _, err := d.call(ctx, http.MethodDelete, imagePath(name)); err != nil {
			return err
		}
	}

	result.Finished = append(result.Finished, id)
	if slices.Contains(names, id) { // otherwise the image stays, and has at most lost tags
		result.Removed = append(result.Removed, deliveries[0])
	}

	return nil
}

// removableNames returns the tags to delete, followed by the image's ID if the image itself is to go. An image goes
// only if dnet has sent or built it, and nobody else has tagged it.
func removableNames(image *Image, deliveries []Delivery) []string {
	var deliveredTags []string
	hasOtherTags := false
	for _, tag := range image.RepoTags {
		if slices.ContainsFunc(deliveries, func(d Delivery) bool { return d.OwnsTag && d.Name == tag }) {
			deliveredTags = append(deliveredTags, tag)
		} else if !IsImmutable(tag) { // containerd's store lists a pull by digest as a tag
			hasOtherTags = true
		}
	}
	if hasOtherTags {
		return deliveredTags
	}

	// Deleting the last tag would delete the image too, even if it is the user's. So that tag is left out. It goes with
	// the image if that is deleted by its ID.
	var names []string
	if len(deliveredTags) > 0 {
		names = deliveredTags[:len(deliveredTags)-1]
	}
	if slices.ContainsFunc(deliveries, func(d Delivery) bool { return d.OwnsImage }) {
		names = append(names, image.ID)
	}

	return names
}
