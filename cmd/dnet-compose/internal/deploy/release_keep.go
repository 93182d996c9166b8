package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file has the hosts keep what a rollback needs: a tag on each version's image, and a copy of its mounted files,
// which is called a pin.

// keepRunningImages tags the images of the versions that run and work. The last command has done that too, but "docker
// system prune --all" removes such a tag, and a killed command has set none.
func (r *release) keepRunningImages(ctx context.Context) error {
	tagged := make([][]string, len(r.fleet.hosts))
	errs := forEachHost(r.fleet.hosts, func(i int, h *host) (err error) {
		tagged[i], err = r.tagCurrentImages(ctx, h, r.rollout.Healthy)
		return cnm.Wrap(h.Name, err)
	})

	for i, h := range r.fleet.hosts {
		r.tagged[h] = tagged[i]
	}

	return cmp.Or(errs...)
}

// tagCurrentImages gives the images of some services' containers on a host their kept tags, if these containers run the
// current version. It returns the tags that it has added.
func (r *release) tagCurrentImages(ctx context.Context, h *host, services []string) (added []string, _ error) {
	fingerprints := r.project.fingerprintContainers(h)

	for _, service := range services {
		current := r.record.Of(service).Current
		if !current.RunsOn(h.ID, fingerprints[service]) {
			continue
		}

		container := r.project.containersOn(h, service)[0]
		if err := h.readUnknownImages(ctx, []string{container.ImageID}); err != nil {
			return added, err
		}

		image := h.Images.OfContainer(container)
		tag := current.KeptTag(r.project.Name, service)
		if image == nil || slices.Contains(image.RepoTags, tag) || slices.Contains(r.tagged[h], tag) {
			continue
		}

		if err := h.imageStore().Tag(ctx, image.ID, tag); err != nil {
			return added, err
		}
		added = append(added, tag)
	}

	return added, nil
}

// keepOriginalFiles pins the files of the next versions on the local host, before the user can edit them again. It
// also keeps them for hosts that get a service later.
//
// Another host still has the files of the running versions. It pins those that a killed command has left unpinned.
func (r *release) keepOriginalFiles(ctx context.Context) error {
	var next []versions.Mount
	for _, version := range r.rollout.Next {
		next = append(next, version.Mounts...)
	}

	// If compose.hosts does not list the local host, an empty one stands in: only its containers matter.
	if localHost := cmp.Or(r.fleet.findListedLocalHost(), &host{}); len(next) > 0 {
		if err := r.fleet.local.UpdatePins(ctx, r.buildPinUpdate(localHost, next)); err != nil {
			return err
		}
	}

	return cmp.Or(forEachHost(r.fleet.hosts, func(_ int, h *host) error {
		replaced := r.findReplacedMounts(h)
		if len(replaced) == 0 {
			return nil
		}
		return h.callIfAgentKeepsState(func() error { return h.link.agent.UpdatePins(ctx, r.buildPinUpdate(h, replaced)) })
	})...)
}

// findReplacedMounts returns the mounts of the running versions that a remote host has unchanged, and that the command
// is about to change.
func (r *release) findReplacedMounts(h *host) []versions.Mount {
	if h.Files == nil {
		return nil
	}

	var replaced []versions.Mount
	for _, service := range r.project.placement.ServicesOn(h.Name, r.rollout.Healthy) {
		for _, m := range r.record.Of(service).Current.Mounts {
			next := r.rollout.Next[service]
			isPresent := h.Files.Trees[m.Root].Checksum(m.Root, r.project.placement.UnversionedPaths()) == m.Sum
			if isPresent && next != nil && !slices.Contains(next.Mounts, m) {
				replaced = append(replaced, m)
			}
		}
	}

	return replaced
}

// keepVersions has each host keep the images and files of the versions that the command has brought it. If the command
// has changed a service, the hosts also drop those of the versions that the record no longer has.
func (r *release) keepVersions(ctx context.Context, hasChanged bool) error {
	services := slices.Sorted(maps.Keys(r.rollout.Next))

	var needed []string
	for _, service := range r.record.ListServices() {
		for _, version := range r.record.VersionsOf(service) {
			needed = append(needed, version.KeptTag(r.project.Name, service))
		}
	}

	return cmp.Or(forEachHost(r.fleet.hosts, func(_ int, h *host) error {
		added, err := r.tagCurrentImages(ctx, h, services)
		if err == nil && (hasChanged || len(added) > 0) {
			const withImages = false // only retireImages knows whether an image may be removed
			err = h.imageStore().RemoveTags(ctx, versions.KeptRepository(r.project.Name), needed, withImages)
		}
		if err != nil {
			return cnm.Wrap(h.Name, err)
		}

		mounts := r.findDeliveredMounts(h, services)
		if len(mounts) == 0 && !hasChanged {
			return nil
		}
		return h.callIfAgentKeepsState(func() error { return h.link.agent.UpdatePins(ctx, r.buildPinUpdate(h, mounts)) })
	})...)
}

// findDeliveredMounts returns the mounts of the services' current versions whose files the command has put on a remote
// host.
func (r *release) findDeliveredMounts(h *host, services []string) []versions.Mount {
	if h.IsLocal || r.rollout.IsRollback { // a rolled-back container mounts pins, and not the host's usual files
		return nil
	}

	fingerprints := r.project.fingerprintContainers(h)

	var mounts []versions.Mount
	for _, service := range services {
		if current := r.record.Of(service).Current; current.RunsOn(h.ID, fingerprints[service]) && current.Equal(r.rollout.Next[service]) {
			mounts = append(mounts, current.Mounts...)
		}
	}

	return mounts
}

// buildPinUpdate returns the request that has a host pin some mounts. The host removes its other pins, so the request
// also lists the pins of all recorded versions, and the paths that containers still mount.
func (r *release) buildPinUpdate(h *host, mounts []versions.Mount) mounted.PinUpdate {
	update := mounted.PinUpdate{PinSet: r.buildPinSet(mounts)}

	for _, service := range r.record.ListServices() {
		for _, version := range r.record.VersionsOf(service) {
			update.Keep = slices.AppendSeq(update.Keep, maps.Keys(r.buildPinSet(version.Mounts).Roots))
		}
	}
	for _, c := range h.Containers {
		for _, m := range c.Mounts {
			update.Mounted = append(update.Mounted, m.Source)
		}
	}

	return update
}

// buildPinSet names the pins of some mounts.
func (hist *history) buildPinSet(mounts []versions.Mount) mounted.PinSet {
	set := mounted.PinSet{Project: hist.project.Name, Roots: map[string]string{}, Skipped: hist.project.placement.UnversionedPaths()}
	for _, m := range mounts {
		set.Roots[hist.record.PinName(m)] = m.Root
	}

	return set
}
