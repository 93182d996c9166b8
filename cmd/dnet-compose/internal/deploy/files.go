package deploy

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// readFiles reads the checksums of bind-mounted files, so that the plan can tell which to copy. It scans each remote
// host's copies into h.Files and the local originals into s.found.Files, all in parallel.
func (s *surveyor) readFiles(ctx context.Context) error {
	if !s.placement.HasFiles() {
		return nil
	}

	localQuery := s.placement.LocalFileQuery(s.want.files)
	if !s.want.lock { // a read-only command needs only the files that other hosts have too, added below
		localQuery.Copied = nil
	}

	var scans []func() error
	var remoteReports []*mounted.Report
	for _, h := range s.fleet.hosts {
		query := s.placement.FileQuery(s.found, &h.Facts, s.want.files)
		hasRemoteAgent := !h.IsLocal && h.link.agent != nil
		if !hasRemoteAgent || isEmptyQuery(query) {
			continue
		}

		// Each path that is scanned on the host needs its local original for the comparison.
		localQuery.Copied = sortUnique(append(localQuery.Copied, query.Copied...))
		localQuery.Compared = sortUnique(append(localQuery.Compared, query.Compared...))

		h.Files = &mounted.Report{}
		remoteReports = append(remoteReports, h.Files)
		scans = append(scans, func() (err error) {
			*h.Files, err = h.link.agent.Scan(ctx, query)
			return cnm.Wrap(h.Name, err)
		})
	}
	if isEmptyQuery(localQuery) {
		return nil
	}

	localQuery.HostID = s.fleet.checkoutID()
	s.found.Files = &mounted.Report{}
	scans = append(scans, func() (err error) {
		*s.found.Files, err = s.fleet.local.Scan(ctx, localQuery)
		return err
	})
	if err := runParallel(scans...); err != nil {
		return err
	}

	// Ask Git about the remote files that come from another checkout, to tell whether they may be replaced.
	s.found.Files.ReadHistory(ctx, remoteReports...)

	return nil
}

func isEmptyQuery(query mounted.Query) bool {
	return len(query.Copied) == 0 && len(query.Compared) == 0
}

// recordFiles saves the checksums of the local mounted files, which a later deployment from another host needs in order
// to update them.
func (e *executor) recordFiles(ctx context.Context, action placement.RecordFiles) error {
	noContents := strings.NewReader("") // the files are already here
	err := e.fleet.local.Stage(ctx, action.Batch, noContents)
	if isUnwritable(err) { // the user has no home directory
		e.warnOnce("a deployment from another host will not update this host's mounted files: %v", err)
		return nil
	}

	return err
}

// stageFiles sends mounted files to a host's staging area. Containers do not see them until installFiles.
func (e *executor) stageFiles(ctx context.Context, h *host, action placement.StageFiles) error {
	err := runPipeline(
		func(contents io.Writer) error { return e.fleet.local.Send(ctx, action.Batch, contents) },
		func(contents io.Reader) error { return h.link.agent.Stage(ctx, action.Batch, contents) },
	)

	return cnm.Wrap(h.Name, err)
}

// installFiles moves a host's staged files into place, unless a container that the command has started has failed
// meanwhile. On the local host nothing is staged, and the agent only records the user's own edits.
func (e *executor) installFiles(ctx context.Context, h *host, action placement.InstallFiles) (err error) {
	if err := e.watcher.recheck(ctx); err != nil {
		return err
	}

	e.announce(action)
	if len(action.Changes) > 0 {
		e.markChanged(h, action.Changed...)
	}

	_, err = h.link.agent.Install(ctx, agent.Mounts{Directory: e.project.placement.Directory(), Roots: action.Roots})
	hasNoHomeDirectory := h.IsLocal && isUnwritable(err)
	if err != nil && !hasNoHomeDirectory {
		return cnm.Wrap(h.Name, err)
	}
	e.gotFiles[h.ID] = append(e.gotFiles[h.ID], action.Services...)

	return nil
}

// isUnwritable reports whether a write has failed for lack of permission, or on a read-only file system.
func isUnwritable(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS)
}
