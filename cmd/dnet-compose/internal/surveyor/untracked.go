package surveyor

import (
	"context"
	"errors"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// decideUntracked fills s.found.Untracked for the writable mounts that are not among tracked, and returns those that dnet copies.
// writable is sorted, so a mount is decided before those inside it. reports are the results of probeWritable.
func (s *surveyor) decideUntracked(ctx context.Context, writable, tracked []string, reports []mounted.Report) (copied []string, err error) {
	s.found.Untracked = map[string]survey.UntrackedMount{}

	var uncopied []string
	for _, root := range writable {
		if slices.Contains(tracked, root) {
			continue
		}
		if root == s.project.Directory() { // it would contain every ignored file of the project
			uncopied = append(uncopied, root)
			continue
		}

		mount := s.describeUntracked(root, reports)
		mount.IsInsideData = project.BelowAny(root, uncopied)
		if mount.MayBeAdopted() {
			if mount.IsCompared, mount.IsEqual, err = s.compareUnrecorded(ctx, root, reports); err != nil {
				return nil, err
			}
		}

		mount = mount.Decide()
		s.found.Untracked[root] = mount

		if mount.State == versions.Copied {
			copied = append(copied, root)
		} else {
			uncopied = append(uncopied, root)
		}
	}

	return copied, nil
}

// describeUntracked collects what the checkout, the hosts and the record say about a mount.
func (s *surveyor) describeUntracked(root string, reports []mounted.Report) survey.UntrackedMount {
	listing, exists := s.found.Listings[root]

	mount := survey.UntrackedMount{
		Recorded:         s.findMountState(root),
		Answer:           s.findAnswer(root),
		HasContent:       exists && listing.Empty == nil,
		IsFile:           listing.IsFile,
		IsUsedInCheckout: s.isUsedInCheckout(root),
		HasCopies:        anyTree(reports, root, mounted.Tree.HasCopies),
		HasData:          anyTree(reports, root, mounted.Tree.IsWritten),
	}

	for i, h := range s.fleet.ListReceivers() {
		isMissing := slices.Contains(reports[i].Lacking, root)
		mount.Exists = mount.Exists || !isMissing
		mount.IsLacking = mount.IsLacking || (isMissing && s.isDeployedOn(h, root))
	}

	for _, entry := range s.listRecordedCopies(root) {
		if h := s.found.FindByID(entry.HostID); entry.State == versions.Live {
			mount.WasUsed = true
			mount.IsOutOfReach = mount.IsOutOfReach || h == nil || h.Unlisted
		}
	}

	return mount
}

// findMountState returns the recorded state of a mount, or "".
func (s *surveyor) findMountState(root string) versions.MountState {
	if s.found.Record == nil {
		return ""
	}

	return s.found.Record.Mounts[root]
}

// listRecordedCopies returns the record's entries for a path.
func (s *surveyor) listRecordedCopies(root string) versions.Copies {
	if s.found.Record == nil {
		return nil
	}

	return slices.DeleteFunc(slices.Clone(s.found.Record.Data), func(entry versions.Copy) bool { return entry.Path != root })
}

func (s *surveyor) findAnswer(root string) survey.Answer {
	switch {
	case slices.Contains(s.want.CopyMounts, root):
		return survey.AnswerCopy
	case slices.Contains(s.want.EmptyMounts, root):
		return survey.AnswerStartEmpty
	default:
		return survey.NoAnswer
	}
}

// isDeployedOn reports whether one of the command's services mounts a path on a host.
func (s *surveyor) isDeployedOn(h *fleet.Host, root string) bool {
	return s.project.AnyMounts(s.project.ServicesOn(h.Name, s.want.Files), root)
}

// isUsedInCheckout reports whether the checkout's own files at a path are, or have been, the data of a service.
func (s *surveyor) isUsedInCheckout(root string) bool {
	h := s.found.FindCheckoutHost()
	isRecorded := h != nil && slices.ContainsFunc(s.listRecordedCopies(root), func(entry versions.Copy) bool { return entry.HostID == h.ID })

	return isRecorded || s.found.LocalMarks[root] != nil || s.isMountedInCheckout(root)
}

// compareUnrecorded compares a mount in the checkout with the hosts' files at the same path. It compares only if the command deploys
// the mount to every host on which the path exists, because only then do the hosts record the equal files as dnet's copies.
func (s *surveyor) compareUnrecorded(ctx context.Context, root string, reports []mounted.Report) (isCompared, isEqual bool, _ error) {
	var holders []*fleet.Host
	for i, h := range s.fleet.ListReceivers() {
		if slices.Contains(reports[i].Lacking, root) {
			continue
		}
		if !s.want.Lock || !s.want.Cluster || !s.isDeployedOn(h, root) {
			return false, false, nil
		}
		holders = append(holders, h)
	}

	query := s.project.FileQuery(nil)
	query.Copied = []string{root}

	originals, err := s.fleet.Files.Scan(ctx, query)
	if err != nil || originals.Trees[root].TooLarge {
		return true, false, err
	}
	query.Known = originals.SumTrees()

	differs := make([]bool, len(holders))
	errs := fleet.ForEachHost(holders, func(i int, h *fleet.Host) error {
		report, err := scanAndExpand(ctx, h, query, &originals)
		differs[i] = !mounted.SameFiles(originals.Trees[root], report.Trees[root])

		return cnm.Wrap(h.Name, err)
	})

	return true, !slices.Contains(differs, true), errors.Join(errs...)
}
