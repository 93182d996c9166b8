package fleet

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// ImageStore returns the client for the images of the host's Docker.
func (h *Host) ImageStore() images.Docker {
	return images.Docker{
		Name:        h.Name,
		Local:       h.IsLocal,
		Request:     h.Request,
		MaxRequests: h.RequestLimit(),
		Export:      h.Link.exportImage,
	}
}

// ReadImages reads images by their names or IDs into h.Images.
func (h *Host) ReadImages(ctx context.Context, names ...string) error {
	found, err := h.ImageStore().InspectAll(ctx, names)
	if err != nil {
		return err
	}

	for i, name := range names {
		h.Images.Set(name, found[i])
	}

	return nil
}

// ReadUnknownImages reads images by their IDs into h.Images. It skips empty and repeated IDs, and the images that are
// already there.
func (h *Host) ReadUnknownImages(ctx context.Context, ids []string) error {
	unknown := lists.Filter(lists.SortUnique(ids), func(id string) bool { return id != "" && h.Images.Find(id) == nil })

	return h.ReadImages(ctx, unknown...)
}
