package fileplan

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file builds the question and the note about a writable mount in which Git tracks no file. The decision is in
// survey.UntrackedMount.

const copyFlag = "--copy-mount"

// nameInProject returns a path in the project's directory as the Compose file would write it.
func (p *Planner) nameInProject(path string) string {
	name, _ := mounted.Rebase(path, p.project.Directory(), ".")

	return "./" + name
}

// ListUnanswered returns the mounts about which the user must be asked.
func (p *Planner) ListUnanswered() []string {
	return lists.Filter(lists.SortedKeys(p.Untracked), func(root string) bool { return p.Untracked[root].NeedsAnswer })
}

// AskAboutMounts returns a plan with a question for each unanswered mount, and with the refusal to show if the user cannot be asked.
// It skips the paths in moving, which move to another host together with their services.
func (p *Planner) AskAboutMounts(moving []string) plan.Plan {
	roots := lists.Filter(p.ListUnanswered(), func(root string) bool { return !project.BelowAny(root, moving) })
	if len(roots) == 0 {
		return plan.Plan{}
	}

	var hosts, remedies []string
	for _, root := range roots {
		lacking := p.listHostsThatMount(root)
		lists.AddOnce(&hosts, lacking...)

		question := plan.MountQuestion{Source: root, MayStartEmpty: !p.Untracked[root].IsFile}
		name := lists.CommandLine(p.nameInProject(root))
		question.Text = fmt.Sprintf("%s is a writable mount, and Git does not track it. Copy it to %s?", name, lists.Join(lacking))

		if question.MayStartEmpty {
			question.Text += " If it holds your development data, answer no, and it starts empty."
			remedies = append(remedies, fmt.Sprintf("to start %s empty instead, leave its flag out, and first run: %s", name, p.createEmptyCommand(p.FindHost(lacking[0]), root)))
		}
		p.MountQuestions = append(p.MountQuestions, question)
	}

	names := lists.Map(roots, p.nameInProject)
	text := fmt.Sprintf("%s lacks %s; Git tracks no file in such a writable mount, so dnet cannot tell whether it holds build output or your development data\n"+
		"to copy this checkout's files, and keep them current until a container writes there, %s", lists.Join(hosts), summarizePaths(names), p.adviseCopy(names))
	for _, remedy := range remedies {
		text += "\n" + remedy
	}
	p.Refuse("%s", text)

	return p.Take()
}

// listHostsThatMount returns the names of the answering hosts on which one of the command's services mounts a path.
func (p *Planner) listHostsThatMount(root string) (names []string) {
	for _, h := range p.ListedHosts() {
		if !h.HasCheckout && p.project.AnyMounts(p.project.ServicesOn(h.Name, p.Services), root) {
			names = append(names, h.Name)
		}
	}

	return names
}

// adviseCopy returns the command or flags that allow dnet to copy the named mounts. It repeats the --copy-mount flags already given.
func (p *Planner) adviseCopy(names []string) string {
	names = slices.Concat(lists.Map(p.CopyMounts, p.nameInProject), names)
	if p.IsOneOff {
		return "add " + lists.CommandLine(plan.RepeatFlag(copyFlag, names)...)
	}

	return "run: " + p.UpCommand(copyFlag, names...)
}

// createEmptyCommand returns the command that creates an empty directory of the project on a host.
func (p *Planner) createEmptyCommand(h *survey.Facts, paths ...string) string {
	create := withSudo(loginOn(h), lists.CommandLine(append([]string{"mkdir", "-p"}, paths...)...))

	return survey.CommandOn(h, p.createDirectoryCommand(h)+" && "+create)
}

// checkCopyFlags refuses a value of --copy-mount that names no mount to which the flag applies.
func (p *Planner) checkCopyFlags() {
	for _, root := range p.CopyMounts {
		if _, isUntracked := p.Untracked[root]; !isUntracked {
			p.RefuseAs(cnm.Invalid, "%s %s: want the source of a writable mount inside the project's directory, in which Git tracks no file",
				copyFlag, lists.CommandLine(p.project.LocalPath(root)))
		}
	}
}

// noteLeftOutFiles adds a note for each of the services' mounts that counts as data, and so does not get the checkout's files. With
// onlyOnceCopied, it notes only single files and the mounts that dnet has copied before.
func (p *Planner) noteLeftOutFiles(h *survey.Facts, services []string, onlyOnceCopied bool) {
	for _, root := range lists.SortedKeys(p.Untracked) {
		mount := p.Untracked[root]
		isLeftOut := mount.HasContent && mount.State != versions.Copied && !mount.NeedsAnswer && !h.HasCheckout

		switch {
		case !isLeftOut || !p.project.AnyMounts(services, root):
			continue
		case mount.IsFile:
			isLeftOut = len(h.Comparisons[root].Differing) > 0
		default:
			isLeftOut = !mount.IsUsedInCheckout && (mount.State == versions.Written || !onlyOnceCopied)
		}
		if !isLeftOut {
			continue
		}

		name := lists.CommandLine(p.nameInProject(root))
		if mount.MayBeCopied() {
			p.Note("%s is data on the hosts, so newer files of this checkout are left out; to copy them, add %s %[1]s", name, copyFlag)
		} else {
			p.Note("%s is data on the hosts, so newer files of this checkout are left out", name)
		}
	}
}
