package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

func (h *host) imageStore() images.Docker {
	return images.Docker{
		Name:        h.Name,
		Local:       h.IsLocal,
		Request:     h.request,
		MaxRequests: h.requestLimit(),
		Export:      h.link.exportImage,
	}
}

// readImages reads images by their names or IDs into h.Images.
func (h *host) readImages(ctx context.Context, names ...string) error {
	found, err := h.imageStore().InspectAll(ctx, names)
	if err != nil {
		return err
	}

	for i, name := range names {
		h.Images.Set(name, found[i])
	}

	return nil
}

// readUnknownImages reads images by their IDs into h.Images. It skips empty and repeated IDs, and the images that are
// already there.
func (h *host) readUnknownImages(ctx context.Context, ids []string) error {
	var unknown []string
	for _, id := range ids {
		if id != "" && h.Images.Find(id) == nil && !slices.Contains(unknown, id) {
			unknown = append(unknown, id)
		}
	}

	return h.readImages(ctx, unknown...)
}

// readTaggedImages fills h.Images with three things, read in parallel: the images that the surveyed services name, the
// project's record of images, and the shared record of tags for each repository.
func (s *surveyor) readTaggedImages(ctx context.Context, h *host) error {
	if len(s.want.images) == 0 {
		return nil
	}

	names := s.placement.Images(s.want.images)
	tags := make([]images.Tags, len(names))

	err := runParallel(
		func() error { return h.readImages(ctx, names...) },
		func() (err error) {
			blob := imageBlob{fleet: s.fleet, host: h, owner: s.project.Name, name: recordBlob}
			h.Images.Record, err = loadRecord[images.Record](ctx, blob)
			return err
		},
		func() error {
			errs := forEach(names, h.requestLimit(), func(i int, name string) (err error) {
				tags[i], err = s.fleet.readTags(ctx, h, name)
				return err
			})
			return cmp.Or(errs...)
		},
	)

	h.Images.Tags = map[string]images.Tags{}
	for i, name := range names {
		h.Images.Tags[images.Repository(name)] = tags[i]
	}

	return err
}

// readUntaggedImages adds to h.Images the images that may have lost their tags, but that the project's containers or
// the host's records still refer to by ID. It must follow readTaggedImages. If no tag has moved since the last
// deployment, it sends no request.
func (s *surveyor) readUntaggedImages(ctx context.Context, h *host) error {
	if len(s.want.images) == 0 {
		return nil
	}

	var ids []string
	var containers []placement.Container
	for _, c := range h.Containers {
		if isInProject := c.Service(s.project.Name) != ""; isInProject {
			containers = append(containers, c)
			ids = append(ids, c.ImageID)
		}
	}

	for _, choice := range h.Images.Record.Choices {
		ids = append(ids, choice.ID)
	}

	// If another project has moved a tag, add the image that had the tag before. If no move is recorded, the
	// ID is empty, and readUnknownImages skips it.
	for _, name := range s.placement.Images(s.want.images) {
		tags := h.Images.Tags[images.Repository(name)]
		if move, _ := tags.FindMove(name, h.Images.Find(name)); move.Project != s.project.Name {
			ids = append(ids, move.OriginalID)
		}
	}

	return runParallel(
		func() error { return h.readUnknownImages(ctx, ids) },
		func() error { return h.readImageNames(ctx, containers) },
	)
}

// readImageNames sets h.Images.CreatedFrom to the image name from which each container was created. Once a tag has
// moved, Docker's list shows the image's ID instead of the name, so such a container is inspected.
func (h *host) readImageNames(ctx context.Context, containers []placement.Container) error {
	names := make([]string, len(containers))
	errs := forEach(containers, h.requestLimit(), func(i int, c placement.Container) error {
		if c.Image != c.ImageID {
			names[i] = c.Image
			return nil
		}

		container, err := h.inspect(ctx, c.ID)
		if errors.Is(err, cnm.NotFound) {
			return nil
		}
		names[i] = container.Config.Image

		return err
	})

	h.Images.CreatedFrom = map[string]string{}
	for i, c := range containers {
		h.Images.CreatedFrom[c.ID] = images.Normalize(names[i])
	}

	return cmp.Or(errs...)
}
