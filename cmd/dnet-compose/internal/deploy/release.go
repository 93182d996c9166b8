package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// recorder carries out the actions BeginRelease and ConfirmRelease.
type recorder interface {
	begin(context.Context) error
	// confirm gets the executor, which knows what has changed and what is failing.
	confirm(context.Context, *executor)
}

func (e *executor) beginRelease(ctx context.Context) error {
	if e.recorder == nil {
		return nil
	}

	return e.recorder.begin(ctx)
}

// confirmRelease records that the deployed versions work. Only a second signal interrupts it, because a version must
// not be recorded as good without the image and the files that a rollback needs.
func (e *executor) confirmRelease() {
	if e.recorder != nil {
		e.recorder.confirm(e.signals.abort, e)
	}
}

// release records the versions that one "up" deploys.
type release struct {
	*history
	request placement.Request
	model   versions.Model
	// files describes the local host's mounts, or is nil.
	files *mounted.Report

	// next has the version of each service, once its image is known. isNew is true if any of them is new.
	next  map[string]*versions.Version
	isNew bool
}

// prepareRelease returns the recorder for an "up", or nil, with a warning, if the record of versions cannot be read. It
// prints a note about the running services that have no recorded version to roll back to.
func (j *job) prepareRelease(ctx context.Context, found placement.Survey, request placement.Request) *release {
	hist, err := j.readHistory(ctx)
	if err != nil {
		j.warnOnce("this deployment cannot be rolled back: %v", err)
		return nil
	}
	hist.dropForeign()

	var unrecorded []string
	for _, service := range request.Services {
		runs := slices.ContainsFunc(j.fleet.hosts, func(h *host) bool {
			return len(selectRunning(j.project.containersOn(h, service))) > 0
		})
		if runs && hist.record.Of(service).LastGood() == nil {
			unrecorded = append(unrecorded, service)
		}
	}
	if len(unrecorded) > 0 {
		j.notef("this host has recorded no good version of %s, so a rollback cannot undo this deployment\n", strings.Join(unrecorded, ", "))
	}

	return &release{history: hist, request: request, model: j.model, files: found.Files}
}

// begin records the version of each service that is about to be rolled out. A failure to save the record is only a
// warning.
func (r *release) begin(ctx context.Context) error {
	r.next = map[string]*versions.Version{}

	for _, service := range r.request.Services {
		image := r.findImage(service)
		if image == nil { // without an image on a reachable host, the service has no version to record
			continue
		}

		traits := r.project.placement.TraitsOf(service, r.files)

		// A VOLUME of the image holds data too, although the Compose file does not show it.
		traits.HasData = traits.HasData || len(image.Config.Volumes) > 0
		r.next[service] = r.record.NewVersion(r.model, service, image.Fingerprint(), traits)
	}

	r.isNew = r.record.Begin(r.next)
	r.warnOfFailure(r.beginRollout(ctx))

	return nil
}

// findImage returns the image that a service is about to run on the first of its hosts, or nil.
func (r *release) findImage(service string) *images.Image {
	for _, h := range r.fleet.hosts {
		if r.project.placement.IsPlacedOn(h.Name, service) {
			return h.Images.Find(r.project.placement.ImageOf(service))
		}
	}

	return nil
}

// confirm marks the deployed version of each service that is not failing as good, and has the hosts keep its image and
// files for a rollback. It also forgets the services that the project no longer has.
func (r *release) confirm(ctx context.Context, e *executor) {
	// begin counts only a deployment with a new version. Count one that has changed containers in another way too, or
	// a rollback would undo the deployment before it.
	if !r.isNew && e.hasUpdatedServices() {
		r.record.Deployment++
	}

	isUnverified := r.request.NoWait || r.request.NoStart || r.request.NoRecreate
	if isUnverified { // no version has been seen to work
		return
	}

	var confirmed []string
	for _, service := range slices.Sorted(maps.Keys(r.next)) {
		if e.watcher.hasCompleted(service) { // it ran to its end, so it is a job even if no depends_on says so
			r.next[service].IsJob = true
		}
		if !e.watcher.isFailing(service) {
			r.record.Services[service].Confirm(r.next[service])
			confirmed = append(confirmed, service)
		}
	}

	inProject := r.project.AllServices()
	maps.DeleteFunc(r.record.Services, func(service string, _ *versions.History) bool {
		isRemovedFromProject := inProject[service].Name == ""
		return isRemovedFromProject
	})

	r.warnOfFailure(r.keepVersions(ctx, confirmed))
}

// keepVersions has each host keep what a rollback to the services' last good versions needs: a tag on the image, and
// copies of the mounted files (pins). Where that succeeds, it records the host's containers as replicas of those
// versions. It skips the replicas that are already recorded, so the next deployment retries only the others.
func (r *release) keepVersions(ctx context.Context, services []string) error {
	unrecordedByHost := make([][]string, len(r.fleet.hosts))
	for i, h := range r.fleet.hosts {
		unrecordedByHost[i] = r.findUnrecorded(h, services)
	}

	allUnrecorded := sortUnique(slices.Concat(unrecordedByHost...))
	if len(allUnrecorded) == 0 {
		return nil
	}

	hostErrs := forEachHost(r.fleet.hosts, func(i int, h *host) error {
		if err := r.keepImages(ctx, h, unrecordedByHost[i]); err != nil {
			return cnm.Wrap(h.Name, err)
		}
		if h.IsLocal { // its files are kept below
			return nil
		}
		return h.callIfAgentKeepsState(func() error {
			return h.link.agent.UpdatePins(ctx, r.buildPinUpdate(h, unrecordedByHost[i]))
		})
	})

	// The local host keeps the files of all these services, for hosts that get a service later. If compose.hosts does
	// not list it, an empty host stands in: buildPinUpdate reads only the host's containers.
	localHost := cmp.Or(r.fleet.findListedLocalHost(), &host{})
	if err := r.fleet.local.UpdatePins(ctx, r.buildPinUpdate(localHost, allUnrecorded)); err != nil {
		return err
	}

	for i, h := range r.fleet.hosts {
		if hostErrs[i] == nil {
			r.recordReplicas(h, unrecordedByHost[i])
		}
	}

	return cmp.Or(hostErrs...) // the first error, if any
}

// findUnrecorded returns the services whose present containers on a host are not yet recorded as replicas of their last
// good version.
func (r *release) findUnrecorded(h *host, services []string) []string {
	containers := r.project.fingerprintContainers(h)

	var unrecorded []string
	for _, service := range r.project.placement.ServicesOn(h.Name, services) {
		recorded, isRecorded := r.record.Of(service).LastGood().Replicas[h.ID]
		if !isRecorded || !slices.Equal(recorded, containers[service]) {
			unrecorded = append(unrecorded, service)
		}
	}

	return unrecorded
}

// recordReplicas records the services' present containers on a host as replicas of their last good version.
func (r *release) recordReplicas(h *host, services []string) {
	containers := r.project.fingerprintContainers(h)

	for _, service := range services {
		r.record.Of(service).LastGood().Replicas[h.ID] = containers[service]
	}
}

// keepImages gives the services' images on a host an internal tag that keeps them for a rollback. It removes such tags
// for the versions that the record no longer has.
func (r *release) keepImages(ctx context.Context, h *host, services []string) error {
	for _, service := range services {
		image := h.Images.Find(r.project.placement.ImageOf(service))
		if image == nil {
			continue
		}

		tag := r.record.Of(service).LastGood().KeptTag(r.project.Name, service)
		if err := h.imageStore().Tag(ctx, image.ID, tag); err != nil {
			return err
		}
	}

	var needed []string
	for service, past := range r.record.Services {
		for _, version := range past.Good {
			needed = append(needed, version.KeptTag(r.project.Name, service))
		}
	}

	const withImages = false // only retireImages knows whether an image may be removed

	return h.imageStore().RemoveTags(ctx, versions.KeptRepository(r.project.Name), needed, withImages)
}

// buildPinUpdate returns the request that has a host pin (copy for a rollback) the mounted files of the services' last
// good versions. The host removes its other pins, so the request also lists the pins of all good versions, and the
// paths that containers still mount.
func (r *release) buildPinUpdate(h *host, services []string) mounted.PinUpdate {
	var mounts []versions.Mount
	for _, service := range services {
		mounts = append(mounts, r.record.Of(service).LastGood().Mounts...)
	}
	update := mounted.PinUpdate{PinSet: r.buildPinSet(mounts)}

	for _, past := range r.record.Services {
		for _, version := range past.Good {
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

// buildPinSet names the pins of some mounts. A pin is a copy of mounted files that a host keeps for a rollback.
func (hist *history) buildPinSet(mounts []versions.Mount) mounted.PinSet {
	set := mounted.PinSet{Project: hist.project.Name, Roots: map[string]string{}, Skipped: hist.project.placement.UnversionedPaths()}
	for _, m := range mounts {
		set.Roots[hist.record.PinName(m)] = m.Root
	}

	return set
}
