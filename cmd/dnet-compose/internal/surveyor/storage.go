package surveyor

import (
	"cmp"
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// readStorage inspects the places of the project's data on all hosts, and compares the hosts' stamps with the record. It
// does nothing for a command that neither starts nor removes containers.
func (s *surveyor) readStorage(ctx context.Context) error {
	if !s.want.Data {
		return nil
	}

	ctx, cancel := fleet.WithRequestTimeout(ctx)
	defer cancel()

	hosts := s.fleet.ListAll()
	errs := fleet.ForEachHost(hosts, func(_ int, h *fleet.Host) (err error) {
		paths, hasData := s.found.ListDataPaths(s.project, &h.Facts)
		if !hasData {
			return nil
		}

		h.Storage, err = h.Link.Agent.InspectStorage(ctx, agent.StorageQuery{Project: s.project.Name, Paths: paths})

		return cnm.Wrap(h.Name, err)
	})
	if err := cmp.Or(errs...); err != nil {
		return err
	}

	for _, h := range hosts {
		stamp := versions.HostStamp{HostID: h.ID, StateDirectory: h.Storage.State, Stamp: h.Storage.Stamp}
		if record := s.found.Record; record != nil && h.Storage.State != "" && record.HasReverted(stamp) {
			record.MarkReverted(stamp, func(service string) bool { return h.HasContainerOn(s.project, service) })
		}
	}

	return s.readLocalMarks(ctx)
}

// readLocalMarks finds the superseded copies among the checkout's writable paths. Any checkout may be a former directory of the project.
func (s *surveyor) readLocalMarks(ctx context.Context) error {
	paths := s.project.WritablePaths()
	if len(paths) == 0 || !s.project.HasFiles() {
		return nil
	}

	query := agent.StorageQuery{Project: s.project.Name, Paths: lists.Map(paths, s.project.LocalPath)}
	storage, err := s.fleet.Files.InspectStorage(ctx, query)

	s.found.LocalMarks = map[string]*datamove.Mark{}
	for i, path := range paths {
		s.found.LocalMarks[path] = storage.Places[query.Paths[i]].Mark
	}

	return err
}
