package surveyor

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// readTaggedImages fills h.Images with three things, read in parallel: the images that the surveyed services name, the
// project's record of images, and the shared record of tags for each repository.
func (s *surveyor) readTaggedImages(ctx context.Context, h *fleet.Host) error {
	if len(s.want.Images) == 0 {
		return nil
	}

	names := s.project.Images(s.want.Images)
	tags := make([]images.Tags, len(names))

	err := fanout.Run(
		func() error { return h.ReadImages(ctx, names...) },
		func() (err error) {
			h.Images.Record, err = record.ReadImageRecord(ctx, s.fleet, h, s.project.Name)
			return err
		},
		func() error {
			errs := fanout.Each(names, fleet.MaxRequests, func(i int, name string) (err error) {
				tags[i], err = record.ReadTags(ctx, s.fleet, h, name)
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
func (s *surveyor) readUntaggedImages(ctx context.Context, h *fleet.Host) error {
	if len(s.want.Images) == 0 {
		return nil
	}

	var ids []string
	var containers []survey.Container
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
	// ID is empty, and ReadUnknownImages skips it.
	for _, name := range s.project.Images(s.want.Images) {
		tags := h.Images.Tags[images.Repository(name)]
		if move, _ := tags.FindMove(name, h.Images.Find(name)); move.Project != s.project.Name {
			ids = append(ids, move.OriginalID)
		}
	}

	return fanout.Run(
		func() error { return h.ReadUnknownImages(ctx, ids) },
		func() error { return readImageNames(ctx, h, containers) },
	)
}

// readImageNames sets h.Images.CreatedFrom to the image name from which each container was created. Once a tag has
// moved, Docker's list shows the image's ID instead of the name, so such a container is inspected.
func readImageNames(ctx context.Context, h *fleet.Host, containers []survey.Container) error {
	names := make([]string, len(containers))
	errs := fanout.Each(containers, fleet.MaxRequests, func(i int, c survey.Container) error {
		if c.Image != c.ImageID {
			names[i] = c.Image
			return nil
		}

		container, err := h.Inspect(ctx, c.ID)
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

// readOwnImages surveys the images of the user's own Docker, for --local-images. Its containers and volumes belong to
// the user's development, and are no part of the deployment.
func (s *surveyor) readOwnImages(ctx context.Context) error {
	ctx, cancel := fleet.WithRequestTimeout(ctx)
	defer cancel()

	h, err := s.fleet.AddOwnEngine(ctx)
	if err == nil {
		err = fanout.Run(func() error { return h.ReadVersion(ctx) }, func() error { return s.readTaggedImages(ctx, h) })
	}
	if err != nil {
		return fmt.Errorf("--local-images needs a Docker engine on this machine: %w", err)
	}

	s.found.OwnEngine = &h.Facts

	return nil
}
