// Package recorder keeps the project's record during a deployment. It notes the next versions before a container changes and the
// outcome afterwards, and makes the hosts keep the images and files of the rollback targets.
package recorder

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/console"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fileplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// Deployment is a command that may change containers or their files, with its plan and the inputs of the plan.
type Deployment struct {
	Project *project.Project
	Request plan.Request
	Survey  survey.Survey
	Plan    *plan.Plan
	// Model holds the rendered definitions of the services, if the command deploys definitions.
	Model versions.Model
	// Selection is nil for a command without the project's files.
	Selection *versions.Selection
	// ReadCommit returns the Git commit of the project's files, or "".
	ReadCommit func(context.Context) string
	// EnvReplaced lists the services whose env_file names the selected environment's files instead of the default .env.
	EnvReplaced []string
	IsDryRun    bool
	// Restored maps each service to the version that it gets in a rollback.
	Restored map[string]*versions.Version
}

// Recorder records what a deployment does to the containers and their files.
type Recorder struct {
	*console.Console
	Deployment
	fleet  *fleet.Fleet
	store  *record.Store
	record *versions.Record
	// pending gets its next versions from Begin, or from New in a rollback.
	pending versions.PendingDeployment
	// tagged lists, by host, the tags that the command has set to keep images for a rollback.
	tagged map[*fleet.Host][]string
}

// New returns the recorder of an approved deployment. It returns nil if the record cannot be stored, or if the Compose files define
// only a part of the project.
func New(hist *record.Store, f *fleet.Fleet, d Deployment) *Recorder {
	if !hist.IsWritable() || d.Project.Partial {
		return nil
	}

	hist.ForgetForeign()

	r := &Recorder{Console: f.Console, Deployment: d, fleet: f, store: hist, record: hist.Record, tagged: map[*fleet.Host][]string{}}
	r.pending = versions.PendingDeployment{
		Next:            d.Restored,
		KeepsContainers: d.Request.Kind != plan.Deploy || d.Request.NoRecreate,
		IsRollback:      d.Request.Kind == plan.Restore,
	}

	return r
}

// observe returns the hosts and the record as the deployment has left them so far.
func (r *Recorder) observe() survey.Survey { return observe(r.Survey, r.fleet, r.store) }

// observe returns a survey like an earlier one, with the present state of the hosts and the record.
func observe(earlier survey.Survey, f *fleet.Fleet, store *record.Store) survey.Survey {
	now := f.Observe(earlier)
	now.Record = store.Record

	return now
}

// IsPending reports whether the deployment has begun, and has not ended.
func (r *Recorder) IsPending() bool { return r.record.Pending != nil }

// HasNextVersion reports whether the deployment plans a new version of a service.
func (r *Recorder) HasNextVersion(service string) bool { return r.pending.Next[service] != nil }

// MayChangeRecord reports whether the command is an "up", changes mounted files, or creates a container. Any other command, such as a
// restart or a run from cron, writes no record. It therefore cannot make the record's parts diverge during a network partition.
func (r *Recorder) MayChangeRecord() bool {
	if r.Request.Kind == plan.Deploy || plan.CreatesContainer(r.Plan.Actions) {
		return true
	}

	for service, next := range r.describeNextVersions() {
		if !next.Equal(r.record.Of(service).Current) {
			return true
		}
	}

	return len(fileplan.ListServicesWithNewFiles(r.Project, r.Survey, r.Plan)) > 0
}

// Prepare finds the services whose running version becomes the rollback target if the command changes them. It makes the hosts
// keep these images before a build or a pull can take their tags.
func (r *Recorder) Prepare(ctx context.Context) {
	_ = fanout.Run( // neither fails
		func() error {
			r.pending.Healthy = r.findHealthy(ctx)
			return nil
		},
		func() error {
			r.pending.Commit = r.ReadCommit(ctx)
			return nil
		},
	)
	if r.Request.Kind != plan.Deploy {
		return
	}

	r.warnOfMissingTargets()
	if !r.IsDryRun {
		r.store.WarnOfFailure(r.keepRunningImages(ctx))
	}
}

// FindRollbackTarget returns the version to which a service would return after this command, or nil.
func (r *Recorder) FindRollbackTarget(service string) *versions.Version {
	if slices.Contains(r.pending.Healthy, service) {
		return r.record.Of(service).Current
	}

	return r.record.Of(service).Previous
}

// warnOfMissingTargets names the running services that a rollback could not bring back. It also warns of each service that asks for an
// automatic rollback if that is impossible.
func (r *Recorder) warnOfMissingTargets() {
	placed := r.Project

	var unrecorded []string
	for _, service := range r.Request.Services {
		runs := slices.ContainsFunc(r.fleet.Hosts, func(h *fleet.Host) bool {
			return len(survey.SelectRunning(h.ContainersOf(r.Project, service))) > 0
		})
		if runs && r.FindRollbackTarget(service) == nil && !placed.IsJob(service) {
			unrecorded = append(unrecorded, service)
		}

		if !placed.AsksForRollback(service) {
			continue
		}
		if obstacle := r.findObstacleToAutomaticRollback(service); obstacle != "" {
			r.Notef("warning: service %q asks for an automatic rollback, but %s\n", service, obstacle)
		}
	}

	if len(unrecorded) > 0 {
		r.Notef("the hosts have recorded no healthy version of %s, so a rollback cannot undo this deployment\n", strings.Join(unrecorded, ", "))
	}
}

// findObstacleToAutomaticRollback returns why a failed update of a service might not be undone, or "".
func (r *Recorder) findObstacleToAutomaticRollback(service string) string {
	traits := r.findTraits(service, r.findImages(service))
	target := r.FindRollbackTarget(service)

	switch {
	case traits.IsJob:
		return "it is a job, and what a job has done cannot be undone"
	case target != nil && traits.CheckReturn(target.Traits) != nil:
		return traits.CheckReturn(target.Traits).Error()
	default:
		return ""
	}
}

// findImages returns the images that a service is about to run on its hosts. Those of administrators come first,
// because a rollback looks for them on the other hosts.
func (r *Recorder) findImages(service string) []*images.Image {
	var found []*images.Image
	for _, h := range slices.Concat(r.store.Keepers, r.fleet.Hosts) {
		image := h.Images.Find(r.Project.ImageOf(service))
		if image != nil && r.Project.IsPlacedOn(h.ListedName(), service) {
			found = append(found, image)
		}
	}

	return found
}

func (r *Recorder) findTraits(service string, replicaImages []*images.Image) versions.Traits {
	traits := r.Project.TraitsOf(service, r.Survey.Files)

	// A VOLUME of the image holds data too, although the Compose file does not show it.
	if len(replicaImages) > 0 {
		for target := range replicaImages[0].Config.Volumes {
			traits.HasData = traits.HasData || !r.Project.IsPlainData(service, target)
		}

		// Several services may run the image that one of them builds.
		traits.IsBuilt = !replicaImages[0].IsKnownPulled() && slices.ContainsFunc(r.Project.All(), func(name string) bool {
			return r.Project.Services[name].Build != nil && images.Normalize(r.Project.ImageOf(name)) == images.Normalize(r.Project.ImageOf(service))
		})
	}

	return traits
}

// Begin stores what the command is about to do. It runs before any container changes, because the command may be
// killed. Only a rollback fails if the record cannot be stored.
func (r *Recorder) Begin(ctx context.Context) error {
	r.pending.Time = time.Now()
	if r.Request.Kind != plan.Restore {
		r.pending.Next = r.describeNextVersions()
		r.pending.Settings = r.sumPlannedSettings()
		r.pending.NewFiles = fileplan.ListServicesWithNewFiles(r.Project, r.observe(), r.Plan)
	}
	r.noteListening()
	r.record.Begin(r.pending, r.store.FingerprintHosts(r.fleet.Hosts))

	if r.Survey.IsComplete {
		r.record.Data = dataplan.Observe(r.Project, r.observe())
		r.recordMountStates()
		r.publishNotices(ctx)
	}
	if r.Request.Kind == plan.Deploy {
		r.recordOwnership()
		r.recordEnvReplacement()
		r.store.UpdateOutline()
		r.record.Selection = r.Selection
		for service := range r.pending.Next {
			r.record.Details[service] = r.Model.DetailsOf(service)
		}
	}

	err := r.store.Save(ctx)
	if r.Request.Kind == plan.Restore {
		return err
	}
	r.store.WarnOfFailure(cmp.Or(err, r.keepOriginalFiles(ctx)))

	return nil
}

// describeNextVersions returns the version that each of the command's services is to get. A verb other than up leaves
// their definitions alone, and may only bring other files.
func (r *Recorder) describeNextVersions() map[string]*versions.Version {
	next := map[string]*versions.Version{}

	for _, service := range r.Request.Services {
		current := r.record.Of(service).Current
		replicaImages := r.findImages(service)
		traits := r.findTraits(service, replicaImages)
		getsFiles := r.Project.HasFiles() && r.Survey.RolledBackTo(r.Project, service) == ""

		switch isDeploy := r.Request.Kind == plan.Deploy; {
		case isDeploy && len(replicaImages) > 0:
			next[service] = r.record.NewVersion(r.Model, service, replicaImages, traits)
		case !isDeploy && current != nil && getsFiles:
			next[service] = r.record.WithMounts(current, current.WithSumsOf(traits.Mounts))
		default: // it has no image on a reachable host, or stays as it is
			continue
		}

		next[service].Deployed = r.pending.Time
		next[service].Commit = r.pending.Commit
	}

	return next
}

// End records what the command has changed, and makes the hosts keep what a rollback needs. It fills in the containers of
// the outcome. wasEdited is true if the project's files have changed since the plan, so that Compose may have read either version.
func (r *Recorder) End(ctx context.Context, outcome versions.Outcome, wasEdited bool) {
	outcome.Containers = r.fingerprintAnswering(ctx, outcome.Succeeded)

	r.record.Pending.Settings = nil
	if !wasEdited {
		r.noteSettings(outcome.Succeeded)
	}

	changed := r.record.Settle(outcome)
	r.recordCheckout(outcome.Succeeded)
	if outcome.Succeeded {
		r.forgetListening()
	}

	if r.Survey.IsComplete {
		r.settleData(ctx)
	}
	if outcome.Succeeded && r.Request.Kind.ReplacesDefinitions() {
		maps.DeleteFunc(r.record.Services, func(service string, _ *versions.ServiceVersions) bool { return !r.Project.HasService(service) })
	}

	r.store.WarnOfFailure(fanout.Run(
		func() error { return r.keepVersions(ctx, len(changed) > 0) },
		func() error { return r.store.Save(ctx) },
	))
}

// fingerprintAnswering returns the containers of the hosts that still answer. After a failure, the lists of containers may be
// stale, so it reads them again.
func (r *Recorder) fingerprintAnswering(ctx context.Context, hasSucceeded bool) map[string]versions.Containers {
	errs := fleet.ForEachHost(r.fleet.Hosts, func(_ int, h *fleet.Host) error {
		if hasSucceeded {
			return nil
		}

		ctx, cancel := fleet.WithRequestTimeout(ctx)
		defer cancel()

		return h.RefreshProject(ctx)
	})

	return r.store.FingerprintHosts(fleet.SelectSucceeded(r.fleet.Hosts, errs))
}

// recordCheckout records the variables and the commit that the command's checkout has deployed. Call it after Record.Settle.
func (r *Recorder) recordCheckout(hasSucceeded bool) {
	if !r.Request.Kind.ReplacesDefinitions() {
		return
	}

	source := versions.Source{Commit: r.pending.Commit, Checkout: r.fleet.CheckoutID()}
	for service, next := range r.pending.Next {
		if r.Request.Kind == plan.Restore {
			source.Commit = next.Commit
		} else {
			r.record.AddMark(service, source.Checkout, next.Definition)
		}
	}

	if hasSucceeded {
		// Keep the last known commit, or a later deployment from a stale checkout would not ask for confirmation.
		source.Commit = cmp.Or(source.Commit, r.record.Source.Commit)
		r.record.Source = source
	}
}
