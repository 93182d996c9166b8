package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/recorder"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/rollout"
)

// recoverFrom repairs what it can after a failed "up", whose executor is failed. It rolls back the services that are
// configured for an automatic rollback, and restores the mounted files of the old containers that a failed start-first
// update has left serving. After an interruption it does neither. The result is text to add to the command's error (the
// outcome and advice), so it need not be nil on success.
func (r *rollback) recoverFrom(ctx context.Context, failed *rollout.Executor, recorded *recorder.Recorder) error {
	isInterrupted := ctx.Err() != nil
	const isNamed = false // the user has not asked for this rollback
	var advice, adviceByName error

	for _, service := range r.listUnproven(recorded) {
		past := r.record.Of(service)
		rollsBackNow := r.project.RollsBack(service) && !isInterrupted

		if reason := r.findReasonToStay(service, isNamed); reason != "" {
			if goesBackByName := r.findReasonToStay(service, !isNamed) == ""; goesBackByName {
				adviceByName = errors.Join(adviceByName, fmt.Errorf("%s does not go back unless you name it: %s", service, reason))
			} else if rollsBackNow {
				r.Notef("%s stays as it is: %s\n", service, reason)
			}
			continue
		}
		if rollsBackNow {
			r.addOrWarn(ctx, service)
			continue
		}

		// A rollback is possible, but is left to the user.
		advice = errors.New("to return to the previous version, run: " + r.options.RollbackCommand())

		hasNewFiles := !slices.Equal(past.Current.Mounts, past.Previous.Mounts)
		oldContainersSeeNewFiles := failed.KeptOld == service && hasNewFiles
		if oldContainersSeeNewFiles && !isInterrupted {
			r.filesOnly = append(r.filesOnly, service)
			r.addOrWarn(ctx, service)
		}
	}

	return errors.Join(r.deployAfterFailure(ctx, failed), adviceByName, advice)
}

// listUnproven returns the services of a failed deployment that the record counts as changed last, and whose new version
// has not been seen to work. That change may come from an earlier attempt with the same files.
func (r *rollback) listUnproven(failed *recorder.Recorder) []string {
	if r.record.LastDeployment == nil || failed.IsPending() {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(r.record.LastDeployment.Services), func(service string) bool {
		current := r.record.Of(service).Current
		return !failed.HasNextVersion(service) || current == nil || current.HasWorked
	})
}

func (r *rollback) addOrWarn(ctx context.Context, service string) {
	if err := r.addService(ctx, service); err != nil {
		r.Notef("warning: service %q cannot go back: %v\n", service, err)
	}
}

// deployAfterFailure runs the rollback that recoverFrom has prepared, if any. Even a success is returned as an error,
// such as "web is rolled back", because it becomes part of the failed command's message.
func (r *rollback) deployAfterFailure(ctx context.Context, failed *rollout.Executor) error {
	if len(r.restorations) == 0 {
		return nil
	}

	e, err := r.deploy(ctx)
	if e != nil { // one summary covers both deployments
		failed.AddChangedHosts(e)
	}
	if err != nil {
		return fmt.Errorf("the rollback has failed too: %w\nto try it again, run: %s",
			err, r.options.RollbackCommand(r.layout.Services...))
	}

	var outcome error
	for _, restoration := range r.restorations {
		format := "%s is rolled back"
		if slices.Contains(r.filesOnly, restoration.Service) {
			format = "the old version of %s has its old files again"
		}
		outcome = errors.Join(outcome, fmt.Errorf(format, restoration.Service))
	}

	return outcome
}
