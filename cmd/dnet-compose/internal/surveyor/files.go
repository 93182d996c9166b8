package surveyor

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fanout"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/cnm"
)

// readFiles reads the checksums of bind-mounted files, so that the plan can tell which to copy. It scans each remote
// host's copies into h.Files and the local originals into s.found.Files, all in parallel.
func (s *surveyor) readFiles(ctx context.Context) error {
	if !s.project.HasFiles() {
		return nil
	}

	localQuery := s.project.LocalFileQuery(s.want.Files)
	if !s.want.Lock { // a read-only command needs only the files that other hosts have too, added below
		localQuery.Copied = nil
	}

	var scans []func() error
	var remoteReports []*mounted.Report
	for _, h := range s.fleet.Hosts {
		query := s.found.FileQuery(s.project, &h.Facts, s.want.Files)
		hasRemoteAgent := !h.IsLocal && h.Link.Agent != nil
		if !hasRemoteAgent || isEmptyQuery(query) {
			continue
		}

		// Each path that is scanned on the host needs its local original for the comparison.
		localQuery.Copied = lists.SortUnique(append(localQuery.Copied, query.Copied...))
		localQuery.Compared = lists.SortUnique(append(localQuery.Compared, query.Compared...))

		h.Files = &mounted.Report{}
		remoteReports = append(remoteReports, h.Files)
		scans = append(scans, func() (err error) {
			*h.Files, err = h.Link.Agent.Scan(ctx, query)
			return cnm.Wrap(h.Name, err)
		})
	}
	if isEmptyQuery(localQuery) {
		return nil
	}

	localQuery.HostID = s.fleet.CheckoutID()
	s.found.Files = &mounted.Report{}
	scans = append(scans, func() (err error) {
		*s.found.Files, err = s.fleet.Local.Scan(ctx, localQuery)
		return err
	})
	if err := fanout.Run(scans...); err != nil {
		return err
	}

	// Ask Git about the remote files that come from another checkout, to tell whether they may be replaced.
	s.found.Files.AskGit(ctx, remoteReports...)

	return nil
}

func isEmptyQuery(query mounted.Query) bool {
	return len(query.Copied) == 0 && len(query.Compared) == 0
}
