package fleet

import (
	"context"
	"io"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// LargeTransfer is the size, in bytes, from which a transfer is announced.
const LargeTransfer = 10e6

// imageExporter is the type of images.Docker.Export.
type imageExporter func(ctx context.Context, id string, selection images.Selection, to io.Writer) error

// newImageExporter returns a function that makes an agent export an image from the Docker at a socket of its machine.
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
		Dial:        h.Link.dialDocker,
		Peer:        h.newImagePeer(),
	}
}

// findOwnSockets returns the sockets of this machine's Docker and daemon, or nil if the daemon is not at a Unix socket.
func findOwnSockets(daemon *client.Client, dockerSocket string) *agent.Sockets {
	if daemon == nil {
		return nil
	}
	path, isUnix := strings.CutPrefix(daemon.Address(), "unix://")
	if !isUnix {
		return nil
	}

	return &agent.Sockets{Docker: dockerSocket, Daemon: path}
}

// newImagePeer returns the value for images.Docker.Peer.
func (h *Host) newImagePeer() *images.Peer {
	if h.Link.sockets == nil || h.ID == "" {
		return nil
	}

	return &images.Peer{
		HostID: h.ID,
		Push: func(ctx context.Context, id string, targets []images.Target, progress func(int64)) error {
			return h.Link.Agent.PushImage(ctx, agent.PushQuery{Sockets: *h.Link.sockets, ID: id, Targets: targets}, progressWriter(progress))
		},
		Load: func(ctx context.Context, from images.Stream) (images.Loaded, error) {
			return h.Link.Agent.LoadImage(ctx, agent.LoadQuery{Sockets: *h.Link.sockets, From: from})
		},
	}
}

// progressWriter passes the numbers that agent.Images.PushImage writes to a function, which may be nil.
type progressWriter func(bytes int64)

// Write implements io.Writer. A line that arrives in pieces only shows a wrong number for a moment.
func (report progressWriter) Write(lines []byte) (int, error) {
	for line := range strings.FieldsSeq(string(lines)) {
		if bytes, err := strconv.ParseInt(line, 10, 64); err == nil && report != nil {
			report(bytes)
		}
	}

	return len(lines), nil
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
