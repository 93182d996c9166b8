package fleet

import (
	"context"
	"io"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// LargeTransfer is the size, in bytes, from which a transfer is announced.
const LargeTransfer = 10e6

// imageExporter is the type of images.Docker.Export.
type imageExporter func(ctx context.Context, id string, selection images.Selection, to io.Writer) error

// newImageExporter returns a function that has an agent export an image from the Docker at a socket of its machine.
func newImageExporter(exporter agent.Host, socket string) imageExporter {
	return func(ctx context.Context, id string, selection images.Selection, to io.Writer) error {
		return exporter.ExportImage(ctx, agent.ImageQuery{Socket: socket, ID: id, Selection: selection}, to)
	}
}

// ImageStore returns the client for the images of the host's Docker.
func (h *Host) ImageStore() images.Docker {
	return images.Docker{
		Name:        h.Name,
		Local:       h.Socket != "",
		Request:     h.Request,
		MaxRequests: MaxRequests,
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
