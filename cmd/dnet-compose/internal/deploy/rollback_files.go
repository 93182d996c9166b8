package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// findChangedMounts returns the mounts of a version whose files differ on a host, or are not in the project's
// directory any more.
func (r *rollback) findChangedMounts(
	ctx context.Context, hostAgent agent.Host, version *versions.Version,
) ([]versions.Mount, error) {
	if len(version.Mounts) == 0 || hostAgent == nil { // a host without an agent gets no files
		return nil, nil
	}

	query := mounted.Query{
		Project:   r.project.Name,
		Directory: r.project.WorkingDir,
		Data:      r.project.placement.UnversionedPaths(),
	}
	for _, m := range version.Mounts {
		query.Copied = append(query.Copied, m.Root)
	}

	report, err := hostAgent.Scan(ctx, query)
	if err != nil {
		return nil, err
	}

	var changed []versions.Mount
	for _, m := range version.Mounts {
		if report.Trees[m.Root].Checksum(m.Root, query.Data) != m.Sum || !mounted.Below(m.Root, query.Directory) {
			changed = append(changed, m)
		}
	}

	return changed, nil
}

// addReplica plans the rollback of a service on one host, in r.layout. It notes whether the containers can stay as they
// are. If not, each mount whose files have changed is redirected to its pin, the copy that was kept of the earlier
// files. A host that lacks a pin gets it from the local host.
func (r *rollback) addReplica(ctx context.Context, h *host, restoration versions.Restoration) error {
	replica := placement.Replica{Host: h.Name, Service: restoration.Service}

	staysAsItIs, err := r.isUntouched(ctx, h, restoration)
	r.layout.Untouched[replica] = staysAsItIs
	if err != nil {
		return err
	}

	// A service that shares a namespace may still be recreated with its owner.
	needsNoFiles := staysAsItIs && !r.project.placement.HasPartners(replica.Service)
	if needsNoFiles || len(restoration.Pinned) == 0 { // Pinned has the mounts whose files have changed
		return nil
	}
	if h.link.agent == nil {
		return errors.New("its mounted files have changed, and it has no agent that could have kept them")
	}

	copies, err := h.link.agent.FindPins(ctx, r.buildPinSet(restoration.Pinned))
	if err != nil {
		return cnm.Wrap("the earlier mounted files", err)
	}

	for _, m := range restoration.Pinned {
		pinned := copies[r.record.PinName(m)]
		if !pinned.Exists {
			if err := r.addCopy(ctx, h, m, &pinned); err != nil {
				return err
			}
		}
		r.layout.AddPinnedMount(replica, m, pinned)
	}

	return nil
}

// isUntouched reports whether a rollback can leave a service's containers on a host alone. There are two such cases.
// Either they still run the earlier version, with unchanged files. Or the rollback only restores the files of old
// containers (r.filesOnly), and this host has none.
func (r *rollback) isUntouched(ctx context.Context, h *host, restoration versions.Restoration) (bool, error) {
	service := restoration.Service
	containers := r.project.containersOn(h, service)

	fingerprints := r.project.fingerprintContainers(h)[service]
	runsEarlierVersion := len(containers) > 0 && slices.Equal(fingerprints, restoration.Version.Replicas[h.ID])
	if !runsEarlierVersion {
		// A container from a previous rollback to this version has another fingerprint, but counts as an old one.
		isRestored := func(c placement.Container) bool {
			return c.Labels[versions.LabelRolledBack] == restoration.Marker()
		}
		hasOldContainer := slices.ContainsFunc(containers, isRestored)

		return slices.Contains(r.filesOnly, service) && !hasOldContainer, nil
	}

	for _, c := range containers {
		hasTemporaryName := c.Name() != r.project.placement.RegularName(c) // from an unfinished update
		if !c.Running() || hasTemporaryName {
			return false, nil
		}
	}

	changed, err := r.findChangedMounts(ctx, h.link.agent, restoration.Version)

	return len(changed) == 0, err
}

// addCopy plans to send the local host's pin of a mount to a host that lacks it. It adjusts missing.Holes to the copy
// that will arrive.
func (r *rollback) addCopy(ctx context.Context, h *host, m versions.Mount, missing *mounted.PinnedCopy) error {
	copies, err := r.fleet.local.FindPins(ctx, r.buildPinSet([]versions.Mount{m}))
	if err != nil {
		return err
	}

	local := copies[r.record.PinName(m)]
	if !local.Exists {
		return fmt.Errorf("the earlier version of %q has not been kept", m.Root)
	}

	// Holes are the paths that a copy omits (data and secrets). Keep those for which the local copy has a mount point.
	missing.Holes = slices.DeleteFunc(missing.Holes, func(hole string) bool {
		return !slices.Contains(local.Holes, hole)
	})

	var action placement.Action = placement.CopyPinned{Host: h.Name, Root: m.Root, From: local.Path, To: missing.Path}
	if !slices.Contains(r.layout.Copies, action) {
		r.layout.Copies = append(r.layout.Copies, action)
	}

	return nil
}

// copyPinned sends a pin (mounted files kept for a rollback) from the local host to h. It copies the pin's parent
// directory, which also holds the marker that protects the pin from eviction.
func (e *executor) copyPinned(ctx context.Context, h *host, action placement.CopyPinned) error {
	e.announce(action)
	from := filepath.Dir(action.From)

	original, err := e.fleet.local.DescribeData(ctx, datamove.Query{Path: from})
	if err != nil {
		return err
	}

	target := datamove.Target{Path: filepath.Dir(action.To), Original: original}
	err = runPipeline(
		func(archive io.Writer) error { return e.fleet.local.ExportData(ctx, from, archive) },
		func(archive io.Reader) error { return h.link.agent.ImportData(ctx, target, archive) },
	)
	if err != nil {
		return cnm.Wrap(h.Name, err)
	}

	return cnm.Wrap(h.Name, h.link.agent.CommitData(ctx, target.Path))
}
