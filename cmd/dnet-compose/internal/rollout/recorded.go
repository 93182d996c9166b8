package rollout

import (
	"cmp"
	"context"
	"errors"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/recorder"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// ExecuteRecorded carries out the plan of a recorder's deployment, and records how far it has come if it fails.
func (e *Executor) ExecuteRecorded(ctx context.Context, r *recorder.Recorder) error {
	e.recorder = r
	err := e.Execute(ctx, r.Plan.Actions)

	if r.IsPending() && e.Signals.Abort.Err() == nil { // after a second signal, the next command settles the deployment
		e.endDeployment(err == nil)
	}

	return cmp.Or(err, context.Cause(ctx)) // a signal meanwhile still fails the command
}

func (e *Executor) beginDeployment(ctx context.Context) error {
	if e.recorder == nil {
		return nil
	}

	return e.recorder.Begin(ctx)
}

// endDeployment records the outcome of the deployment. Only a second signal interrupts it.
func (e *Executor) endDeployment(hasSucceeded bool) {
	if e.recorder == nil {
		return
	}

	for _, root := range e.writtenMounts {
		e.Store.Record.SetMountState(root, versions.Written)
	}

	running, completed := e.watcher.ListReady()
	outcome := versions.Outcome{Succeeded: hasSucceeded, GotFiles: e.gotFiles, Completed: completed, FirstStarts: e.listFirstStarts()}
	if hasSucceeded {
		outcome.Running = running
	}

	e.recorder.End(e.Signals.Abort, outcome, e.Inputs.checkUnchanged() != nil)
}

// forgetVersions drops the services' versions from the record, and removes all image tags that the hosts keep for rollbacks. The
// record keeps the outline and the locations of the data. The hosts keep their copies of mounted files.
func (e *Executor) forgetVersions(ctx context.Context, action plan.ForgetVersions) error {
	errs := fleet.ForEachHost(e.Fleet.Hosts, func(_ int, h *fleet.Host) error {
		repository := versions.KeptRepository(e.Project.Name)
		return cnm.Wrap(h.Name, h.ImageStore().RemoveTags(ctx, repository, nil, action.WithImages)) // nil keeps no tag
	})

	if store := e.Store; store.IsWritable() && len(store.Record.Services) > 0 {
		store.Record.ForgetAll()
		errs = append(errs, store.Save(ctx))
	}

	return errors.Join(errs...)
}
