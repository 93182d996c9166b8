package recorder

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// NoteDataBeforeDown records where the data is, while the containers still show that. It leaves no record of a project
// that dnet compose has not deployed.
func NoteDataBeforeDown(ctx context.Context, store *record.Store, p *project.Project, found survey.Survey) {
	if !store.IsWritable() || (store.Record.Outline == nil && len(store.Record.Services) == 0) {
		return
	}

	store.Record.Data = dataplan.Observe(p, found)
	if store.Record.Outline == nil {
		store.UpdateOutline()
	}
	store.WarnOfFailure(store.Save(ctx))
}

// ForgetDeletedVolumes drops the volumes that "down --volumes" has removed from the record.
func ForgetDeletedVolumes(ctx context.Context, store *record.Store, f *fleet.Fleet, found survey.Survey) error {
	if !store.IsWritable() || len(store.Record.Data) == 0 {
		return nil
	}

	errs := fleet.ForEachHost(f.Hosts, func(_ int, h *fleet.Host) error { return cnm.Wrap(h.Name, h.ReadVolumes(ctx)) })
	if err := errors.Join(errs...); err != nil {
		return err
	}
	store.Record.Data = dataplan.ForgetDeletedVolumes(found)

	return store.Save(ctx)
}
