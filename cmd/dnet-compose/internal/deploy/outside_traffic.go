package deploy

import (
	"context"

	"github.com/docker/go-units"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// The hosts have no logins to each other, so all that one sends to another passes through the machine of the command.
// Outside the cluster, that machine's connection may be slow or metered.

// largeTransfer is the size, in bytes, from which a transfer is announced.
const largeTransfer = 10e6

// noteImageTraffic announces a large image that is about to pass through a machine outside the cluster.
func (d *delivery) noteImageTraffic(ctx context.Context, receivers []*images.Receiver) {
	if !d.fleet.isOutside || d.image.Size < largeTransfer {
		return
	}

	fewestShared := receivers[0].SharedLayers
	for _, r := range receivers {
		fewestShared = min(fewestShared, r.SharedLayers)
	}
	size := d.from.imageStore().EstimateMissing(ctx, d.image, fewestShared)

	var reason string
	if isOverNetwork := d.from.socket == ""; isOverNetwork && !d.from.FiltersImages() {
		size = d.image.Size
		reason = "; with an SSH login and the current dnet there, only the missing layers would"
	}

	switch {
	case size < largeTransfer:
	case d.from.IsLocal:
		d.notef("image %s: uploading up to %s\n", d.action.Name, formatSize(size))
	default:
		d.notef("image %s: up to %s from %s pass through this machine%s\n",
			d.action.Name, formatSize(size), d.from.Name, reason)
	}
}

// checkMove checks, before any container stops, that a move's data can be copied. It announces a large copy that would
// pass through a machine outside the cluster.
func (e *executor) checkMove(ctx context.Context, action placement.CheckMove) error {
	m := e.newDataMove(action.Move)
	if err := m.planCopies(ctx); err != nil {
		return err
	}

	var size int64
	for _, planned := range m.copies {
		size += planned.target.Original.Bytes
	}
	if e.fleet.isOutside && size >= largeTransfer {
		e.notef("%s of data from %s pass through this machine while their service is stopped; "+
			"on a slow connection, run the command on a host\n", formatSize(size), m.from.Name)
	}

	return nil
}

func formatSize(bytes int64) string {
	const digits = 4

	return units.HumanSizeWithPrecision(float64(bytes), digits)
}
