package fileplan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// maxNamed is how many files a message names.
const maxNamed = 20

// copiesPath reports whether the plan keeps a host's path equal to the project's.
func (p *Planner) copiesPath(h *survey.Facts, path string) bool {
	if h.Files == nil || p.Files == nil || p.isFrozenByRollback(h, path) { // nil: the files were not scanned
		return false
	}
	return slices.Contains(p.project.CopiedMounts(p.project.All()), path) && mounted.Copies(p.Files, h.Files, path)
}

// CheckPaths refuses to let Docker mount an empty directory in the place of files that the plan does not copy. It skips the paths in
// moving, which move to the host together with their services.
func (p *Planner) CheckPaths(h *survey.Facts, services, moving []string) plan.Plan {
	awaited := slices.Concat(moving, p.ListUnanswered())

	var toCopy []string
	for _, name := range services {
		paths := p.project.MountedPaths(p.project.Services[name])
		for _, path := range lists.SortedKeys(paths) {
			if project.BelowAny(path, awaited) || !p.willLackPath(h, path, paths[path]) {
				continue
			}

			isMissingLocally := p.LocalPaths[path] == survey.Missing || !p.project.HasFiles()
			belongsToSystem := project.IsSystemPath(path) && !mounted.Below(path, p.project.Directory())
			if mark := p.LocalMarks[path]; mark != nil {
				p.Refuse("%s lacks %s, which service %q mounts, and this machine has only a superseded copy: project %s has been "+
					"using the copy on %s since %s; move that copy to this path, or to start empty, create the path there",
					h.Name, mergeQuoted(path), name, mark.Project, mark.Successor, versions.FormatTime(mark.Time))
			} else if slices.Contains(p.project.Checkout.PersonalPaths, path) {
				p.Refuse("%s is missing on %s; this machine has expanded ~ or .. in the Compose file, and the result means nothing there: "+
					"write the path that it has on the hosts, or move it into the project", mergeQuoted(path), plan.Merge(lists.Join, h.Name))
			} else if isMissingLocally || belongsToSystem || p.Untracked[path].State != "" { // copying it from this machine would not help
				p.Refuse("%s lacks %s, which service %q mounts; create it there", h.Name, mergeQuoted(path), name)
			} else {
				lists.AddOnce(&toCopy, path)
			}
		}
	}

	if len(toCopy) > 0 {
		p.refuseUncopied(h, toCopy)
	}

	return p.Take()
}

// willLackPath reports whether a mount's source is missing on a host, and nothing is going to supply it.
func (p *Planner) willLackPath(h *survey.Facts, path string, use project.HostPath) bool {
	if h.Paths[path] != survey.Missing {
		return false
	}

	// If the path is missing locally too, the empty directory that Docker creates is what the user expects.
	isMeantToStartEmpty := p.LocalPaths[path] == survey.Missing && use.Created && !slices.Contains(p.project.Checkout.PersonalPaths, path)

	// If a mount that dnet copies is now empty in the checkout, checkMissingMount refuses it instead.
	isCleaned := p.Untracked[path].State == versions.Copied && p.Untracked[path].HasCopies && !p.Untracked[path].HasContent

	return !isMeantToStartEmpty && !isCleaned && !p.copiesPath(h, path) && !slices.Contains(p.listCreated(h, p.Services), path)
}

// refuseUncopied refuses the command because some local paths are missing on a host. The message gives the commands that copy them.
func (p *Planner) refuseUncopied(h *survey.Facts, toCopy []string) {
	origin := p.FindCheckoutHost()
	if origin == nil {
		p.refuseUncopiedData(h, toCopy)
		return
	}

	if writers := p.findWriters(origin, toCopy); len(writers) > 0 {
		stop := p.Command(append([]string{"stop"}, writers...)...)
		p.Refuse("%s lacks files that its services mount, and that a running container may write to; "+
			"a copy would miss later writes, so use this order:\n%s",
			h.Name, plan.Numbered([]string{stop, p.copyCommand(h, toCopy), p.Command("up")}))
		return
	}
	p.Refuse("%s lacks files that its services mount; copy them: %s", h.Name, p.copyCommand(h, toCopy))
}

// findWriters returns the services whose running containers on a host may write to any of some paths.
func (p *Planner) findWriters(h *survey.Facts, paths []string) (services []string) {
	canWrite := func(m survey.Mount) bool {
		return m.RW && slices.ContainsFunc(paths, func(path string) bool { return project.PathsOverlap(path, m.Source) })
	}
	for _, container := range lists.Filter(h.Containers, survey.Container.Running) {
		name := container.Service(p.project.Name)
		if _, isInFile := p.project.Services[name]; isInFile && slices.ContainsFunc(container.Mounts, canWrite) {
			lists.AddOnce(&services, name)
		}
	}

	return services
}

// copyCommand returns a shell command that copies local paths to the same place on another host, with their owners.
func (p *Planner) copyCommand(to *survey.Facts, paths []string) string {
	if !p.project.Checkout.IsInPlace {
		return p.copyRelocatedCommand(to, paths)
	}

	pack := []string{"tar", "--numeric-owner", "-cPf", "-"}
	containsProject := func(path string) bool { return mounted.Below(p.project.Directory(), path) }
	if slices.ContainsFunc(paths, containsProject) {
		// The overrides would start this host's services there.
		pack = append(pack, "--exclude="+composefile.FoundName, "--exclude="+composefile.ListedName)
	}

	source := withSudo(p.Files, lists.CommandLine(append(pack, paths...)...))
	unpack := strings.Fields(withSudo(loginOn(to), "tar -xpPf -"))
	return source + " | " + lists.CommandLine(append(to.SSHCommand(), unpack...)...)
}

// summarizePaths lists paths for a message.
func summarizePaths(paths []string) string {
	if len(paths) > maxNamed {
		return fmt.Sprintf("%s and %d more", lists.CommandLine(paths[:maxNamed]...), len(paths)-maxNamed)
	}
	return lists.CommandLine(paths...)
}

// mergePaths formats paths for a refusal, so that the same refusal for several mounts is printed once.
func mergePaths(paths []string) plan.Merged { return plan.Merge(summarizePaths, paths...) }

// mergeQuoted is mergePaths for the source of a mount.
func mergeQuoted(path string) plan.Merged { return plan.Merge(lists.Join, strconv.Quote(path)) }

// mergeRemedy is an optional line of a refusal that other mounts may share. The line is advice, followed by what format makes of
// the items of all those mounts. It is omitted if there are no items.
func mergeRemedy(advice string, format func([]string) string, items []string) plan.Merged {
	return plan.Merge(func(all []string) string {
		if len(all) == 0 {
			return ""
		}

		return "\n" + advice + format(all)
	}, items...)
}
