package fileplan

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// Many projects mount their configuration without ":ro". Unless such a mount is project.Configuration, it may hold data, and gets
// no files.

// listUndeployed returns the files of a writable mount that may be configuration, and that differ on a host.
func (p *Planner) listUndeployed(h *survey.Facts, root string) []string {
	configuration := lists.Map(p.TrackedFiles[root], func(name string) string { return filepath.Join(h.Files.Trees[root].Real, name) })

	return lists.Filter(mounted.Differing(p.Files, h.Files, root), func(path string) bool { return slices.Contains(configuration, path) })
}

// describeUndeployed returns the message about a result of listUndeployed.
func describeUndeployed(h *survey.Facts, service string, paths []string) string {
	return fmt.Sprintf("%s keeps its own version of %s, because service %q may write there; if that is configuration, add :ro to the mount",
		h.Name, summarizePaths(paths), service)
}

// loginOn returns what is known of the login on another host, also if none of its files were scanned.
func loginOn(h *survey.Facts) *mounted.Report {
	if h.Files != nil {
		return h.Files
	}

	return &mounted.Report{Sudo: h.Ownership.Sudo}
}
