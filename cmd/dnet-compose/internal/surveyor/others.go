package surveyor

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
)

// readOthers fills s.found.Others for a command that creates containers or deletes volumes. The records are large, so it reads them
// only if the project could collide with another: it uses a name or path that is not specific to it, or it gets a new mount or
// network. Scope.Others forces the read.
func (s *surveyor) readOthers(ctx context.Context) error {
	createsContainers := s.want.Cluster && s.want.Lock && len(s.want.Files) > 0
	if s.store == nil {
		return nil
	}
	if mayCollide := createsContainers && (s.project.MayShare() || s.getsNewResources()); !mayCollide && !s.want.Others {
		return nil
	}

	parts, err := s.readAllProjects(ctx)

	byProject := map[string][]*versions.Record{}
	for _, part := range slices.Concat(parts, s.unlistedParts) {
		byProject[part.Outline.Project] = append(byProject[part.Outline.Project], part.Clone())
	}
	delete(byProject, s.project.Name)

	s.found.Others = lists.Map(lists.SortedKeys(byProject), func(name string) *versions.Record { return versions.Merge(byProject[name]) })

	return err
}

// getsNewResources reports whether a service's mounts or networks differ from those of the last deployment.
func (s *surveyor) getsNewResources() bool {
	record := s.found.Record
	if record == nil || record.Outline == nil || len(record.Services) == 0 {
		return true
	}

	recorded := project.ReadFootprint(*record.Outline)
	for name, own := range s.project.Footprint() {
		if !slices.Equal(own.Mounts, recorded[name].Mounts) || !slices.Equal(own.Networks, recorded[name].Networks) {
			return true
		}
	}

	return false
}

// readAllProjects returns the parts of all projects' records that this project's keepers store. It asks them only once.
func (s *surveyor) readAllProjects(ctx context.Context) (_ []*versions.Record, err error) {
	if !s.hasAllParts {
		ctx, cancel := fleet.WithRequestTimeout(ctx)
		defer cancel()

		s.allParts, err = s.store.ReadAllProjects(ctx)
		s.hasAllParts = true
	}

	return s.allParts, err
}

// readUnlistedParts reads the records on administrator hosts that compose.hosts does not list. A network spans the cluster, but while
// its project is down, only that project's hosts know who uses it. Errors are ignored, as in the rest of such a host's survey.
func (s *surveyor) readUnlistedParts(ctx context.Context, hosts []*fleet.Host) {
	if !s.project.MayShare() {
		return
	}

	parts := make([][]*versions.Record, len(hosts))
	fleet.ForEachHost(hosts, func(i int, h *fleet.Host) error {
		if slices.ContainsFunc(s.found.Cluster.Hosts, func(m httpapi.Host) bool { return m.ID == h.ID && !m.Worker }) {
			blobs, _ := h.Link.Agent.ReadBlobs(ctx, versions.PartBlob)
			parts[i] = versions.ParseOutlined(blobs)
		}
		return nil
	})
	s.unlistedParts = slices.Concat(parts...)
}

// adoptFormerData adds the data of each project that this one takes over to this one's record, which is stored only if the
// command goes ahead. The usual checks then refuse to start a service without that data.
func (s *surveyor) adoptFormerData(ctx context.Context) error {
	record := s.found.Record
	if record == nil || !s.want.Cluster || len(s.want.Files) == 0 {
		return nil
	}

	former := lists.Filter(s.found.Others, func(other *versions.Record) bool {
		isAdopted := record.Outline != nil && record.Succeeds(other)
		return s.found.TakesOver(s.project, other, s.want.TakeOver) && !isAdopted
	})
	if len(former) == 0 {
		return nil
	}

	for _, other := range former {
		for _, entry := range other.Data {
			record.Data.AddIfNewer(entry)
		}
	}

	return s.readStorage(ctx) // the hosts have not been asked about these paths
}
