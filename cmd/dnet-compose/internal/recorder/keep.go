package recorder

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file makes the hosts keep what a rollback needs: a tag on each version's image, and a copy of its mounted files, which is
// called a pin.

// keepRunningImages tags the images of the versions that run and work. The last command has done that too, but "docker
// system prune --all" removes such a tag, and a killed command has set none.
func (r *Recorder) keepRunningImages(ctx context.Context) error {
	tagged := make([][]string, len(r.fleet.Hosts))
	errs := fleet.ForEachHost(r.fleet.Hosts, func(i int, h *fleet.Host) (err error) {
		tagged[i], err = r.tagCurrentImages(ctx, h, r.pending.Healthy)
		return cnm.Wrap(h.Name, err)
	})

	for i, h := range r.fleet.Hosts {
		r.tagged[h] = tagged[i]
	}

	return cmp.Or(errs...)
}

// tagCurrentImages gives the images of some services' containers on a host their kept tags, if these containers run the
// current version. It returns the tags that it has added.
func (r *Recorder) tagCurrentImages(ctx context.Context, h *fleet.Host, services []string) (added []string, _ error) {
	fingerprints := record.FingerprintContainers(r.Project, h)

	for _, service := range services {
		current := r.record.Of(service).Current
		if !current.RunsOn(h.ID, fingerprints[service]) {
			continue
		}

		container := h.ContainersOf(r.Project, service)[0]
		if err := h.ReadUnknownImages(ctx, []string{container.ImageID}); err != nil {
			return added, err
		}

		image := h.Images.OfContainer(container)
		tag := current.KeptTag(r.Project.Name, service)
		if image == nil || slices.Contains(image.RepoTags, tag) || slices.Contains(r.tagged[h], tag) {
			continue
		}

		if err := h.ImageStore().Tag(ctx, image.ID, tag); err != nil {
			return added, err
		}
		added = append(added, tag)
	}

	return added, nil
}

// keepOriginalFiles pins the files of the next versions on a host that deploys in place, before the user can edit them again. It also
// keeps them for hosts that get a service later.
//
// On any other host, the files of the running versions are still in place. That host pins those that a killed command has left unpinned.
func (r *Recorder) keepOriginalFiles(ctx context.Context) error {
	var next []versions.Mount
	for _, version := range r.pending.Next {
		next = append(next, version.Mounts...)
	}

	if len(next) > 0 {
		if err := r.fleet.Files.UpdatePins(ctx, r.buildPinUpdate(next, r.fleet.ListAll()...)); err != nil {
			return err
		}
	}

	return cmp.Or(fleet.ForEachHost(r.fleet.Hosts, func(_ int, h *fleet.Host) error {
		replaced := r.findReplacedMounts(h)
		if len(replaced) == 0 {
			return nil
		}
		return cnm.Wrap(h.Name, h.Link.Agent.UpdatePins(ctx, r.buildPinUpdate(replaced, h)))
	})...)
}

// findReplacedMounts returns the mounts of the running versions that are still unchanged on a remote host, and that the command is
// about to change.
func (r *Recorder) findReplacedMounts(h *fleet.Host) []versions.Mount {
	if h.Files == nil {
		return nil
	}

	var replaced []versions.Mount
	for _, service := range r.Project.ServicesOn(h.Name, r.pending.Healthy) {
		for _, m := range r.record.Of(service).Current.Mounts {
			next := r.pending.Next[service]
			changes := next != nil && !slices.Contains(next.Mounts, m)
			if changes && h.Files.Trees[m.Root].Checksum(m.Root, r.Project.UnversionedPaths()) == m.Sum {
				replaced = append(replaced, m)
			}
		}
	}

	return replaced
}

// keepVersions makes each host keep the images and files of the versions that the command has deployed there. If the command has
// changed a service, the hosts also drop those of the versions that are no longer in the record.
func (r *Recorder) keepVersions(ctx context.Context, hasChanged bool) error {
	services := lists.SortedKeys(r.pending.Next)

	var needed []string
	for _, service := range r.record.ListServices() {
		for _, version := range r.record.VersionsOf(service) {
			needed = append(needed, version.KeptTag(r.Project.Name, service))
		}
	}

	return cmp.Or(fleet.ForEachHost(r.fleet.Hosts, func(_ int, h *fleet.Host) error {
		added, err := r.tagCurrentImages(ctx, h, services)
		if err == nil && (hasChanged || len(added) > 0) {
			const withImages = false // only RetireImages knows whether an image may be removed
			err = h.ImageStore().RemoveTags(ctx, versions.KeptRepository(r.Project.Name), needed, withImages)
		}
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}

		mounts := r.findDeliveredMounts(h, services)
		if len(mounts) == 0 && !hasChanged {
			return nil
		}
		return cnm.Wrap(h.Name, h.Link.Agent.UpdatePins(ctx, r.buildPinUpdate(mounts, h)))
	})...)
}

// findDeliveredMounts returns the mounts of the services' current versions whose files the command has put on a host.
func (r *Recorder) findDeliveredMounts(h *fleet.Host, services []string) []versions.Mount {
	if r.Request.Kind == plan.Restore { // a rolled-back container mounts pins, and not the host's usual files
		return nil
	}

	fingerprints := record.FingerprintContainers(r.Project, h)

	var mounts []versions.Mount
	for _, service := range services {
		if current := r.record.Of(service).Current; current.RunsOn(h.ID, fingerprints[service]) && current.Equal(r.pending.Next[service]) {
			mounts = append(mounts, current.Mounts...)
		}
	}

	return mounts
}

// buildPinUpdate returns the request that makes a host pin some mounts. The host removes its other pins, so the request also lists the
// pins of all recorded versions, and the paths that the containers of some hosts still mount.
func (r *Recorder) buildPinUpdate(mounts []versions.Mount, hosts ...*fleet.Host) mounted.PinUpdate {
	update := mounted.PinUpdate{PinSet: r.store.BuildPinSet(mounts)}

	for _, service := range r.record.ListServices() {
		for _, version := range r.record.VersionsOf(service) {
			update.Keep = slices.AppendSeq(update.Keep, maps.Keys(r.store.BuildPinSet(version.Mounts).Roots))
		}
	}
	for _, c := range lists.FlatMap(hosts, func(h *fleet.Host) []survey.Container { return h.Containers }) {
		for _, m := range c.Mounts {
			update.Mounted = append(update.Mounted, m.Source)
		}
	}

	return update
}
