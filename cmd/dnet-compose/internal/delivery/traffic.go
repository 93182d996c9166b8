package delivery

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// The hosts have no logins to each other, so all that one sends to another passes through the machine of the command.
// Outside the cluster, that machine's connection may be slow or metered.

// noteImageTraffic announces a large image that is about to pass through a machine outside the cluster.
func (d *transfer) noteImageTraffic(ctx context.Context, receivers []*images.Receiver) {
	if !d.fleet.FromCheckout || d.image.Size < fleet.LargeTransfer {
		return
	}

	fewestShared := receivers[0].SharedLayers
	for _, r := range receivers {
		fewestShared = min(fewestShared, r.SharedLayers)
	}
	size := d.from.ImageStore().EstimateMissing(ctx, d.image, fewestShared)

	var reason string
	if isOverNetwork := d.from.Socket == ""; isOverNetwork && !d.from.FiltersImages() {
		size = d.image.Size
		reason = "; with an SSH login and the current dnet there, only the missing layers would"
	}

	switch {
	case size < fleet.LargeTransfer:
	case d.from.IsLocal:
		d.Notef("image %s: uploading up to %s\n", d.action.Name, console.FormatSize(size))
	default:
		d.Notef("image %s: up to %s from %s pass through this machine%s\n",
			d.action.Name, console.FormatSize(size), d.from.Name, reason)
	}
}
