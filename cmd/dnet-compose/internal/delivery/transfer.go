package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// transfer brings one image to the hosts that need it.
type transfer struct {
	*Provider
	action plan.ProvideImage
	// image is the copy that the host from has.
	from  *fleet.Host
	image *images.Image
	// sizes reads the sizes of its layers, once.
	sizes func() images.LayerSizes
}

// imageOrigin says how a host has got an image.
type imageOrigin int

const (
	// foundOnHost means that the host had the image before this command.
	foundOnHost imageOrigin = iota
	// broughtToHost means that this command has pulled or copied it, so dnet may later remove it.
	broughtToHost
)

// resolveSource sets d.from and d.image to the host and the image from which to deliver. If the plan has left the
// version undecided until a pull or a build, it also sets d.action.Version, from the image that now has the tag.
func (d *transfer) resolveSource(ctx context.Context) error {
	a := &d.action
	if a.From == "" { // no host has the image
		return d.pullOnEachHost(ctx)
	}

	d.from = d.fleet.FindHost(a.From)
	d.image = d.from.Images.Find(a.Name)
	if !a.IsUndecided() && d.image.Fingerprint() != a.Version.Image { // the tag is on another image
		d.image = d.from.Images.FindVersion(a.Version.Image)
	}
	if d.image == nil {
		return cnm.E("", cnm.NotFound, errors.New("is missing on "+a.From))
	}

	if a.IsUndecided() {
		a.Version = d.image.Version(a.Name)
	}

	return nil
}

// pullOnEachHost has every host that needs the image pull it by its digest, because no host can supply it. The last of
// them becomes the delivery's source.
func (d *transfer) pullOnEachHost(ctx context.Context) error {
	for _, h := range d.fleet.FindHosts(d.action.Hosts) {
		image, err := d.pullByDigest(ctx, h, d.ShowsProgress())
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", h.Name, err, d.action.Advice)
		}

		h.Images.Set(image.ID, image)
		d.from = h
		d.image = image
		d.action.Version.Image = image.Fingerprint()
	}

	return nil
}

// pullByDigest has a host pull the planned version of the image from its registry, and returns the image. It checks the
// image's fingerprint, if the plan knows it. No tag changes.
func (d *transfer) pullByDigest(ctx context.Context, h *fleet.Host, showsProgress bool) (*images.Image, error) {
	want := d.action.Version
	isOwnRepository := images.Repository(want.Digest) == images.Repository(d.action.Name) || images.IsKept(d.action.Name)
	if !images.HasDigest(want.Digest) || !isOwnRepository {
		return nil, fmt.Errorf("%q is no digest of this repository", want.Digest)
	}

	if err := d.runDockerPull(ctx, h, want.Digest, d.action.Architecture, showsProgress); err != nil {
		return nil, err
	}

	image, err := h.ImageStore().Inspect(ctx, want.Digest)
	if err != nil {
		return nil, err
	}
	if image == nil || (want.Image != "" && image.Fingerprint() != want.Image) {
		return nil, errors.New("the registry has sent another image")
	}

	return image, nil
}

// deliverToAll gives the image to each host whose tag does not point at it yet. The hosts first try, in parallel, to
// find or pull it themselves. The rest get a copy from d.from.
func (d *transfer) deliverToAll(ctx context.Context) error {
	hosts := lists.Filter(d.fleet.FindHosts(d.action.Hosts), func(h *fleet.Host) bool {
		return !d.image.Same(h.Images.Find(d.action.Name))
	})

	d.sizes = sync.OnceValue(func() images.LayerSizes { return d.from.ImageStore().ReadLayerSizes(ctx, d.image) })

	receivers := make([]*images.Receiver, len(hosts))
	errs := fleet.ForEachHost(hosts, func(i int, h *fleet.Host) (err error) {
		// The progress displays of parallel pulls would overwrite each other.
		receivers[i], err = d.deliverWithoutCopy(ctx, h, len(hosts) == 1 && d.ShowsProgress())
		return cnm.Wrap(h.Name+": image "+d.action.Name, err)
	})
	if err := errors.Join(errs...); err != nil {
		return err
	}

	return d.copyImage(ctx, slices.DeleteFunc(receivers, func(r *images.Receiver) bool { return r == nil }))
}

// deliverWithoutCopy tags the image if the host has it or can pull it, and then returns nil. Otherwise it returns the
// receiver with which copyImage can send the image to that host.
func (d *transfer) deliverWithoutCopy(ctx context.Context, h *fleet.Host, showsProgress bool) (*images.Receiver, error) {
	match := images.Match{Image: h.Images.FindVersion(d.action.Version.Image)}
	if match.Image == nil { // the survey has read only the images that the project refers to
		match = h.ImageStore().Search(ctx, images.Wanted{Image: d.image, Name: d.action.Name, Sizes: d.sizes}, h.Images.ListKnown())
	}
	if match.Image != nil {
		d.Notef("%s: tag image %s as %s\n", h.Name, images.ShortID(match.Image.ID), d.action.Name)
		return nil, d.tagImage(ctx, h, match.Image, foundOnHost)
	}

	// A failed pull is normal: containerd's store shows a digest even for a local build, which no registry has.
	if d.action.ByDigest && d.action.Version.Digest != "" {
		image, err := d.pullByDigest(ctx, h, showsProgress)
		if err == nil {
			return nil, d.tagImage(ctx, h, image, broughtToHost)
		}
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		d.Notef("%s: cannot pull %s, so it is copied between the hosts\n", h.Name, d.action.Name)
	}

	return &images.Receiver{Docker: h.ImageStore(), SharedLayers: match.Layers, IsClassic: match.IsClassic}, nil
}

// copyImage sends the image from d.from to all receivers, and tags it on each host that has loaded it.
func (d *transfer) copyImage(ctx context.Context, receivers []*images.Receiver) error {
	if len(receivers) == 0 {
		return nil
	}

	name := d.action.Name
	for _, r := range receivers {
		d.Notef("%s: get image %s from %s\n", r.Docker.Name, name, d.from.Name)
	}

	start := time.Now()
	d.sendWithProgress(ctx, receivers)
	seconds := time.Since(start).Seconds()

	errs := fanout.Each(receivers, len(receivers), func(_ int, r *images.Receiver) error {
		h := d.fleet.FindHost(r.Docker.Name)
		if r.Err != nil {
			return cnm.Wrap(h.Name+": image "+name, r.Err)
		}

		if r.FirstErr != nil {
			d.Notef("%s: image %s: %v; all layers were sent in a second attempt\n", h.Name, name, r.FirstErr)
		}
		d.Notef("%s: image %s: received %s in %.1fs\n", h.Name, name, console.FormatSize(r.Bytes), seconds)

		return cnm.Wrap(h.Name+": image "+name, d.tagImage(ctx, h, r.Loaded, broughtToHost))
	})

	return errors.Join(errs...)
}

// tagImage points the action's image name at the host's copy of the image. Except on the source host, it first records
// the delivery, so that a later deployment may remove what dnet has added.
func (d *transfer) tagImage(ctx context.Context, h *fleet.Host, image *images.Image, origin imageOrigin) error {
	name := d.action.Name
	if images.IsImmutable(name) { // the service names the image's ID, so there is no tag to set
		return nil
	}

	if h != d.from {
		err := record.UpdateImageRecord(ctx, d.fleet, h, d.project.Name, func(record *images.Record) {
			record.AddDelivery(images.Delivery{
				ID:        image.ID,
				Name:      images.Normalize(name),
				Image:     image.Fingerprint(),
				OwnsImage: origin == broughtToHost,
				OwnsTag:   true,
			})
		})
		if err != nil {
			return err
		}
	}

	err := d.moveTags(ctx, h, []string{name}, byDelivery, func() error {
		return h.ImageStore().Tag(ctx, image.ID, name)
	})
	if err != nil {
		return err
	}
	if !image.Same(h.Images.Find(name)) { // moveTags has read the tag again, and someone else has moved it
		return errors.New("has changed during the command; run it again")
	}

	return nil
}

// ShowsProgress reports whether pulls draw their progress.
func (p *Provider) ShowsProgress() bool {
	return console.IsTerminal(p.Stderr) && !p.options.QuietPull && !p.options.Quiet
}
