package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// release records what one command does to the containers and their files. It carries out the actions BeginRelease and
// ConfirmRelease.
type release struct {
	*history
	job *job
	deployment

	// rollout lacks the next versions until begin, unless the command is a rollback.
	rollout versions.Rollout
	// tagged is the set of the kept tags that the command has set, for each host.
	tagged map[*host][]string
}

// newRelease returns the recorder of an approved plan, or nil if the record cannot be stored, or the Compose files have
// only a part of the project.
func (j *job) newRelease(d deployment) *release {
	if !j.history.isWritable() || j.project.placement.Partial {
		return nil
	}

	j.history.record.Forget(j.history.foreign)
	j.history.foreign = nil

	r := &release{history: j.history, job: j, deployment: d, tagged: map[*host][]string{}}
	r.rollout.KeepsContainers = j.options.verb != "up" || d.request.NoRecreate

	return r
}

// executeRecorded carries out a plan that may change containers or their files, and keeps the record. It returns the
// release, or nil if there is none.
func (j *job) executeRecorded(ctx context.Context, e *executor, d deployment) (*release, error) {
	r := j.newRelease(d)
	if r == nil && j.options.verb == "up" {
		j.warnOnce("this deployment cannot be rolled back: %v", j.history.explainUnwritable())
	}
	if r == nil || !r.mayChangeRecord() {
		return nil, e.execute(ctx, d.plan.Actions)
	}

	r.prepare(ctx)

	return r, r.execute(ctx, e)
}

// mayChangeRecord reports whether the command is an "up", or else brings other files or creates a container. A restart
// or a run from cron then writes nothing, and cannot make the parts diverge while hosts are cut off from each other.
func (r *release) mayChangeRecord() bool {
	if r.job.options.verb == "up" || placement.CreatesContainer(r.plan.Actions) {
		return true
	}

	for service, next := range r.describeNextVersions() {
		if !next.Equal(r.record.Of(service).Current) {
			return true
		}
	}

	return len(r.project.placement.ListServicesWithNewFiles(r.found, r.plan.Actions)) > 0
}

// execute carries out the plan, and records how far it has come if it fails.
func (r *release) execute(ctx context.Context, e *executor) error {
	e.release = r
	err := e.execute(ctx, r.plan.Actions)

	// Unlike ctx, abort outlasts the first signal. After that, the next command settles the rollout.
	if abort := r.job.signals.abort; r.record.Rollout != nil && abort.Err() == nil {
		r.end(abort, e, err == nil)
	}

	return cmp.Or(err, context.Cause(ctx)) // a signal meanwhile still fails the command
}

// prepare finds the services whose running version becomes the way back if the command changes them. It has the hosts
// keep these images before a build or a pull can take their tags.
func (r *release) prepare(ctx context.Context) {
	_ = runParallel( // neither fails
		func() error {
			r.rollout.Healthy = r.findHealthy(ctx)
			return nil
		},
		func() error {
			r.rollout.Commit = r.job.readCommit(ctx)
			return nil
		},
	)
	if r.job.options.verb != "up" {
		return
	}

	r.warnOfMissingWayBack()
	if !r.job.options.dryRun {
		r.warnOfFailure(r.keepRunningImages(ctx))
	}
}

// findHealthy returns those of the command's services whose replicas all have the current version, and work.
func (r *release) findHealthy(ctx context.Context) []string {
	var alike []string
	var containers []*watched
	for _, service := range r.request.Services {
		if !r.isEverywhere(service, r.record.Of(service).Current) || r.project.placement.IsJob(service) {
			continue
		}

		alike = append(alike, service)
		for _, h := range r.fleet.hosts {
			for _, c := range r.project.containersOn(h, service) {
				containers = append(containers, &watched{host: h, container: c})
			}
		}
	}

	return slices.DeleteFunc(alike, r.judgeContainers(ctx, containers).isFailing)
}

// isEverywhere reports whether all containers that a service has on the reachable hosts run a version, which may be nil.
func (hist *history) isEverywhere(service string, version *versions.Version) bool {
	return version != nil && !slices.ContainsFunc(hist.fleet.hosts, func(h *host) bool {
		fingerprints := hist.project.fingerprintContainers(h)[service]
		return len(fingerprints) > 0 && !version.RunsOn(h.ID, fingerprints)
	})
}

// health says which services have a container that serves, and which have one that has failed.
type health struct {
	record          *versions.Record
	serving, failed map[string]bool
}

// isFailing reports whether a service is not known to work. If it has been stopped, its last run counts.
func (h health) isFailing(service string) bool {
	current := h.record.Of(service).Current

	return h.failed[service] || current.IsJob || (!h.serving[service] && !current.HasWorked)
}

// judgeContainers inspects some containers once.
func (r *release) judgeContainers(ctx context.Context, containers []*watched) health {
	found := health{record: r.record, serving: map[string]bool{}, failed: map[string]bool{}}
	if len(containers) == 0 {
		return found
	}

	balanced, balancedErr := r.fleet.daemon.BalancedServices(ctx, allNetworks)
	errs := inspectAll(ctx, containers)

	for i, c := range containers {
		service := c.container.Service(r.project.Name)
		state := c.latest.State
		if errs[i] == nil && state.IsStopped() {
			continue
		}

		// A container that crashes again and again may be running at this moment.
		hasJustRestarted := c.latest.RestartCount > 0 && c.latest.uptime < proofTime
		progress, _ := r.project.placement.Progress(c.container, state, balanced)
		isReady := progress == placement.Done || progress == placement.Running || progress == placement.NotListening
		isUnknown := errs[i] != nil || (balancedErr != nil && c.isBackend())

		if isReady && !hasJustRestarted && !isUnknown {
			found.serving[service] = true
		} else {
			found.failed[service] = true
		}
	}

	return found
}

// findWayBack returns the version to which a service would return after this command, or nil.
func (r *release) findWayBack(service string) *versions.Version {
	if slices.Contains(r.rollout.Healthy, service) {
		return r.record.Of(service).Current
	}

	return r.record.Of(service).Previous
}

// warnOfMissingWayBack names the running services that a rollback could not bring back, and warns of each service that
// asks for an automatic rollback which it cannot have.
func (r *release) warnOfMissingWayBack() {
	placed := r.project.placement

	var unrecorded []string
	for _, service := range r.request.Services {
		runs := slices.ContainsFunc(r.fleet.hosts, func(h *host) bool {
			return len(selectRunning(r.project.containersOn(h, service))) > 0
		})
		if runs && r.findWayBack(service) == nil && !placed.IsJob(service) {
			unrecorded = append(unrecorded, service)
		}

		if !placed.RollsBack(service) {
			continue
		}
		if obstacle := r.findObstacleToAutomaticRollback(service); obstacle != "" {
			r.notef("warning: service %q asks for an automatic rollback, but %s\n", service, obstacle)
		}
	}

	if len(unrecorded) > 0 {
		r.notef("the hosts have recorded no healthy version of %s, so a rollback cannot undo this deployment\n", strings.Join(unrecorded, ", "))
	}
}

// findObstacleToAutomaticRollback returns why a failed update of a service might not be undone, or "".
func (r *release) findObstacleToAutomaticRollback(service string) string {
	traits := r.findTraits(service, r.findImages(service))
	wayBack := r.findWayBack(service)

	switch {
	case traits.IsJob:
		return "it is a job, and what a job has done cannot be undone"
	case wayBack != nil && traits.CheckReturn(wayBack.Traits) != nil:
		return traits.CheckReturn(wayBack.Traits).Error()
	case traits.HasData || (wayBack != nil && wayBack.HasData):
		return "it has data, which a new image, command or environment may convert; if such an update fails, run: " +
			r.request.RollbackCommand(service)
	default:
		return ""
	}
}

// findImages returns the images that a service is about to run on its hosts. Those of administrators come first,
// because a rollback looks for them on the other hosts.
func (r *release) findImages(service string) []*images.Image {
	var found []*images.Image
	for _, h := range slices.Concat(r.keepers, r.fleet.hosts) {
		image := h.Images.Find(r.project.placement.ImageOf(service))
		if image != nil && r.project.placement.IsPlacedOn(h.listedName(), service) {
			found = append(found, image)
		}
	}

	return found
}

func (r *release) findTraits(service string, replicaImages []*images.Image) versions.Traits {
	traits := r.project.placement.TraitsOf(service, r.found.Files)

	// A VOLUME of the image holds data too, although the Compose file does not show it.
	traits.HasData = traits.HasData || (len(replicaImages) > 0 && len(replicaImages[0].Config.Volumes) > 0)

	return traits
}

// begin stores what the command is about to do. It runs before any container changes, because the command may be
// killed. Only a rollback fails if the record cannot be stored.
func (r *release) begin(ctx context.Context) error {
	r.rollout.Time = time.Now()
	if !r.rollout.IsRollback {
		r.rollout.Next = r.describeNextVersions()
		r.rollout.NewFiles = r.project.placement.ListServicesWithNewFiles(r.found, r.plan.Actions)
	}
	r.record.Begin(r.rollout, r.fingerprintHosts(r.fleet.hosts))

	if r.hasSurveyedData() {
		r.record.Data = r.job.project.placement.ObserveData(r.found)
	}
	if r.job.options.verb == "up" && !r.rollout.IsRollback {
		r.updateOutline()
		for service := range r.rollout.Next {
			r.record.Details[service] = r.job.model.DetailsOf(service)
		}
	}

	err := r.save(ctx)
	if r.rollout.IsRollback {
		return err
	}
	r.warnOfFailure(cmp.Or(err, r.keepOriginalFiles(ctx)))

	return nil
}

// hasSurveyedData reports whether the survey has read the hosts' volumes and paths, which start and restart do not.
func (r *release) hasSurveyedData() bool {
	return r.job.options.verb == "up" || r.job.options.verb == "run"
}

// describeNextVersions returns the version that each of the command's services is to get. A verb other than up leaves
// their definitions alone, and may only bring other files.
func (r *release) describeNextVersions() map[string]*versions.Version {
	next := map[string]*versions.Version{}

	for _, service := range r.request.Services {
		current := r.record.Of(service).Current
		replicaImages := r.findImages(service)
		traits := r.findTraits(service, replicaImages)
		getsFiles := r.project.placement.HasFiles() && !r.project.placement.IsRolledBack(r.found, service)

		switch isUp := r.job.options.verb == "up"; {
		case isUp && len(replicaImages) > 0:
			next[service] = r.record.NewVersion(r.job.model, service, replicaImages, traits)
		case !isUp && current != nil && getsFiles:
			next[service] = r.record.WithMounts(current, current.WithSumsOf(traits.Mounts))
		default: // it has no image on a reachable host, or stays as it is
			continue
		}

		next[service].Deployed = r.rollout.Time
		next[service].Commit = r.rollout.Commit
	}

	return next
}

// end records what the command has changed, and has the hosts keep what a rollback needs.
func (r *release) end(ctx context.Context, e *executor, hasSucceeded bool) {
	outcome := r.describeOutcome(ctx, e, hasSucceeded)
	changed := r.record.Settle(outcome)
	r.recordCheckout(hasSucceeded)

	if r.hasSurveyedData() {
		r.record.Data = r.job.project.placement.SettleData(r.found, r.request)
	}
	if hasSucceeded && r.job.options.verb == "up" {
		maps.DeleteFunc(r.record.Services, func(service string, _ *versions.History) bool { return !r.project.hasService(service) })
	}

	r.warnOfFailure(runParallel(
		func() error { return r.keepVersions(ctx, len(changed) > 0) },
		func() error { return r.save(ctx) },
	))
}

// describeOutcome returns what the executor has done. After a failure, the lists of containers may be stale, so it reads
// them again.
func (r *release) describeOutcome(ctx context.Context, e *executor, hasSucceeded bool) versions.Outcome {
	errs := forEachHost(r.fleet.hosts, func(_ int, h *host) error {
		if hasSucceeded {
			return nil
		}

		ctx, cancel := withRequestTimeout(ctx)
		defer cancel()

		return h.refreshContainers(ctx)
	})

	var answered []*host
	for i, h := range r.fleet.hosts {
		if errs[i] == nil {
			answered = append(answered, h)
		}
	}

	outcome := versions.Outcome{Succeeded: hasSucceeded, Containers: r.fingerprintHosts(answered), GotFiles: e.gotFiles}
	for _, c := range e.watcher.ready {
		service := c.container.Service(r.project.Name)
		if e.watcher.hasCompleted(service) { // it ran to its end, so it is a job even if no depends_on says so
			outcome.Completed = append(outcome.Completed, service)
		} else if hasSucceeded && !e.watcher.isFailing(service) {
			outcome.Running = append(outcome.Running, service)
		}
	}

	return outcome
}

func (e *executor) beginRelease(ctx context.Context) error {
	if e.release == nil {
		return nil
	}

	return e.release.begin(ctx)
}

// confirmRelease records that the command has succeeded. Only a second signal interrupts it.
func (e *executor) confirmRelease() {
	if e.release != nil {
		const hasSucceeded = true
		e.release.end(e.signals.abort, e, hasSucceeded)
	}
}
