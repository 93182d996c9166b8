package record

import (
	"cmp"
	"context"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file replaces the record that release 0.8.0 has stored on the deploying host with the hosts' parts.

// migrateFirstRecords takes the versions from a record of release 0.8.0 if that explains the containers in found better than
// the parts do. That release has then deployed last.
func (s *Store) migrateFirstRecords(firstRecords []*versions.Record, found map[string]versions.Containers) {
	s.hasFirstRecord = len(firstRecords) > 0

	for _, first := range firstRecords {
		foreign := first.FindForeign(found)
		if len(s.Record.Services) == 0 || len(foreign) < len(s.Foreign) {
			s.Record.AdoptVersions(first)
			s.Foreign = foreign
		}
	}
}

// deleteFirstRecords deletes what release 0.8.0 has stored, which has the variables of all services.
func (s *Store) deleteFirstRecords(ctx context.Context) error {
	if !s.hasFirstRecord {
		return nil
	}

	deleteBlob := func(name string, hosts []*fleet.Host) []error {
		return fleet.ForEachHost(hosts, func(_ int, h *fleet.Host) error {
			return cnm.Wrap(h.Name, h.Link.Agent.WriteBlob(ctx, s.project.Name, name, nil))
		})
	}

	err := cmp.Or(slices.Concat(deleteBlob(versions.FirstDeployerBlob, s.fleet.Hosts), deleteBlob(versions.FirstRecordBlob, s.Keepers))...)
	s.hasFirstRecord = err != nil

	return err
}
