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

// findMountsToPin returns the mounts of a version whose files the project no longer has. Without the project's files,
// the copies on the service's hosts stand for them.
func (r *rollback) findMountsToPin(ctx context.Context, service string, version *versions.Version) ([]versions.Mount, error) {
	if r.project.placement.HasFiles() {
		return r.findChangedMounts(ctx, r.fleet.local, version)
	}

	changed := make([][]versions.Mount, len(r.fleet.hosts))
	errs := forEachHost(r.fleet.hosts, func(i int, h *host) (err error) {
		if r.project.placement.IsPlacedOn(h.Name, service) {
			changed[i], err = r.findChangedMounts(ctx, h.link.agent, version)
		}
		return cnm.Wrap(h.Name, err)
	})

	anywhere := slices.Concat(changed...)
	isUnchanged := func(m versions.Mount) bool { return !slices.Contains(anywhere, m) }

	return slices.DeleteFunc(slices.Clone(version.Mounts), isUnchanged), errors.Join(errs...)
}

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
		Directory: r.project.placement.Directory(),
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
// files. A host that lacks a pin gets it from an administrator.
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
	if !restoration.Version.RunsOn(h.ID, fingerprints) {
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

// findPin returns an administrator host that has the pin of a mount, and that pin.
func (r *rollback) findPin(ctx context.Context, m versions.Mount) (*host, mounted.PinnedCopy, error) {
	for _, keeper := range r.keepers {
		copies, err := keeper.link.agent.FindPins(ctx, r.buildPinSet([]versions.Mount{m}))
		if err != nil {
			return nil, mounted.PinnedCopy{}, cnm.Wrap(keeper.Name, err)
		}
		if pinned := copies[r.record.PinName(m)]; pinned.Exists {
			return keeper, pinned, nil
		}
	}

	return nil, mounted.PinnedCopy{}, fmt.Errorf("the earlier version of %q has not been kept", m.Root)
}

// addCopy plans to send another host's pin of a mount to a host that lacks it. It adjusts missing.Holes to the copy that
// will arrive.
func (r *rollback) addCopy(ctx context.Context, h *host, m versions.Mount, missing *mounted.PinnedCopy) error {
	source, kept, err := r.findPin(ctx, m)
	if err != nil {
		return err
	}

	// Holes are the paths that a copy omits (data and secrets). Keep those for which the kept copy has a mount point.
	missing.Holes = slices.DeleteFunc(missing.Holes, func(hole string) bool {
		return !slices.Contains(kept.Holes, hole)
	})

	var action placement.Action = placement.CopyPinned{Host: h.Name, SourceID: source.ID, Root: m.Root, From: kept.Path, To: missing.Path}
	if !slices.Contains(r.layout.Copies, action) {
		r.layout.Copies = append(r.layout.Copies, action)
	}

	return nil
}

// copyPinned sends a pin (mounted files kept for a rollback) from an administrator to h. It copies the pin's parent
// directory, which also holds the marker that protects the pin from eviction.
func (e *executor) copyPinned(ctx context.Context, h *host, action placement.CopyPinned) error {
	e.announce(action)
	from := filepath.Dir(action.From)

	keepers := e.history.keepers
	source := keepers[slices.IndexFunc(keepers, func(keeper *host) bool { return keeper.ID == action.SourceID })].link.agent

	original, err := source.DescribeData(ctx, datamove.Query{Path: from})
	if err != nil {
		return err
	}

	target := datamove.Target{Path: filepath.Dir(action.To), Original: original}
	err = runPipeline(
		func(archive io.Writer) error { return source.ExportData(ctx, from, archive) },
		func(archive io.Reader) error { return h.link.agent.ImportData(ctx, target, archive) },
	)
	if err != nil {
		return cnm.Wrap(h.Name, err)
	}

	return cnm.Wrap(h.Name, h.link.agent.CommitData(ctx, target.Path))
}

// findKeptImages searches the hosts for the images of a rollback that have lost their kept tags, and adds them to the
// hosts' facts.
func (j *job) findKeptImages(ctx context.Context) error {
	wanted := j.project.placement.ListUntaggedVersions(j.fleet.listFacts())
	if len(wanted) == 0 {
		return nil
	}

	hosts := slices.Clone(j.fleet.hosts)
	if j.fleet.unlistedLocal != nil {
		hosts = append(hosts, j.fleet.unlistedLocal)
	}

	return errors.Join(forEachHost(hosts, func(_ int, h *host) error {
		found, err := h.imageStore().FindByFingerprint(ctx, wanted)
		for _, image := range found {
			h.Images.Set(image.ID, image)
		}
		return cnm.Wrap(h.Name, err)
	})...)
}
