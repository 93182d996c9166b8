package fileplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// CheckRunMounts refuses the mounts of "run --volume" through which a container would see other files than the user.
func (p *Planner) CheckRunMounts(h *survey.Facts, service string) plan.Plan {
	if h.HasCheckout {
		return plan.Plan{}
	}

	for _, mount := range p.RunMounts {
		path := mount.Source
		describesHost := mount.ReadOnly && project.IsHostSpecificPath(path) && !mounted.Below(path, p.project.Directory())

		var problem string
		switch {
		case describesHost || project.IsDockerSocket(mount):
			p.Note("service %q runs on %s, so --volume mounts %q of that host", service, h.Name, path)
		case !mount.ReadOnly:
			problem = "is not copied there or back, because the mount is writable"
		case !p.copiesPath(h, path):
			problem = "is not copied there, because dnet copies only the project's own read-only files"
		case !p.willEqual(h, path):
			problem = "may have other contents there"
		}

		if problem != "" {
			p.Refuse("service %q runs on %s, and %s of --volume %s; "+
				"use a pipe or cp, or add %s to mount that host's path",
				service, h.Name, mergeQuoted(path), problem, lists.CommandLine("--on", h.Name))
		}
	}

	return p.Take()
}

// willEqual reports whether a host will have the same files below a path as the project, after the plan's copies.
func (p *Planner) willEqual(h *survey.Facts, path string) bool {
	if p.Files.Trees[path].TooLarge || h.Files.Trees[path].TooLarge { // such a tree is not compared
		return false
	}

	// The copy leaves out writable mounts below the path, and the files that stay on the host as they are.
	containsWritablePath := slices.ContainsFunc(p.project.WritablePaths(), func(data string) bool {
		return mounted.Below(data, path)
	})

	d := h.Comparisons[path].Difference
	staying := slices.Concat(d.Kept, d.Untracked, d.Unclaimed, d.Missing, d.Denied.CompareHere, d.Denied.CompareThere)

	return !containsWritablePath && !h.Files.Trees[path].HasOthers && len(staying) == 0
}
