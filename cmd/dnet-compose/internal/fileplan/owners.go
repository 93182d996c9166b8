package fileplan

import (
	"fmt"
	"path"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// On each host, a directory that compose.hosts names belongs to one project. Two projects there would overwrite each other's
// files, and start two databases on the same data. Projects that name no directory may share one, but not their data.

// rival is another project that claims the project's directory, or a directory above it.
type rival struct{ project, directory string }

// CheckOwners refuses a directory that belongs to another project. It only warns if both projects use it already.
func (p *Planner) CheckOwners() plan.Plan {
	var rivals []rival
	refusedOn := map[rival][]*survey.Facts{}

	for _, h := range p.listOwnedHosts() {
		isOwner := slices.Contains(p.listOwners(h), p.project.Name)
		for _, other := range p.listRivals(h) {
			if isOwner {
				p.Warn("%s: the projects %s and %s share the directory %q, and so their files and data; give each its own",
					h.Name, p.project.Name, other.project, other.directory)
				continue
			}

			lists.AddOnce(&rivals, other)
			refusedOn[other] = append(refusedOn[other], h)
		}
	}

	for _, other := range rivals {
		p.refuseDirectory(other, refusedOn[other])
	}

	return p.Take()
}

// listOwnedHosts returns the hosts on which the project needs its directory.
func (p *Planner) listOwnedHosts() []*survey.Facts {
	return lists.Filter(p.ListedHosts(), func(h *survey.Facts) bool {
		return len(p.project.ServicesOn(h.Name, p.project.All())) > 0
	})
}

// listClaims returns all claims to the project's directory on a host: by files, records and containers.
func (p *Planner) listClaims(h *survey.Facts) []mounted.Claim {
	return slices.Concat(h.Ownership.Claims, h.OtherClaims)
}

// listOwners returns the projects that claim the project's directory itself on a host.
func (p *Planner) listOwners(h *survey.Facts) []string {
	var owners []string
	for _, claim := range p.listClaims(h) {
		if claim.Directory == p.project.Directory() {
			lists.AddOnce(&owners, claim.Projects...)
		}
	}

	return owners
}

func (p *Planner) listRivals(h *survey.Facts) []rival {
	var rivals []rival
	for _, claim := range p.listClaims(h) {
		for _, name := range claim.Projects {
			if name != p.project.Name {
				lists.AddOnce(&rivals, rival{project: name, directory: claim.Directory})
			}
		}
	}

	return rivals
}

// refuseDirectory refuses the directory of another project, and prints the remedies.
func (p *Planner) refuseDirectory(other rival, hosts []*survey.Facts) {
	name := p.project.Name

	if original := p.findOriginalDirectory(other); original != "" {
		p.Refuse("the directory %q has the file %s of project %s, which is deployed in %q; if this is a copy for project %s, run:\n%s",
			other.directory, mounted.OwnersFile, other.project, original, name, plan.Numbered(p.listHandOverCommands(other, hosts)[1:]))
		return
	}

	ownDirectory := path.Join(path.Dir(other.directory), name)
	if ownDirectory == other.directory {
		ownDirectory += "-2"
	}

	text := fmt.Sprintf("on %s, the directory %q belongs to project %s, whose files and data project %s would get\n"+
		"to deploy both, give this one a file such as compose.staging.hosts, for --target staging, with its hosts and these lines:\n"+
		"project: name %[4]s\nproject: directory %s",
		lists.Join(lists.Map(hosts, func(h *survey.Facts) string { return h.Name })), other.directory, other.project, name, ownDirectory)

	if other.directory == p.project.Directory() {
		text += fmt.Sprintf("\nif you mean project %s, leave out --project-name, and put this line in %s:\nproject: name %[1]s\n"+
			"if you have renamed the project, hand its directory and data over; first set each volume's \"name:\" to its present name, and then run:\n%[3]s",
			other.project, p.project.FileName(), plan.Numbered(p.listHandOverCommands(other, hosts)))
	}

	p.RefuseAs(cnm.Conflict, "%s", text)
}

// findOriginalDirectory returns the directory in which a rival is deployed, if the project's directory only contains a copy of its
// OwnersFile, as after "cp -a". Otherwise it returns "".
func (p *Planner) findOriginalDirectory(other rival) string {
	isInUse := slices.ContainsFunc(p.Hosts, func(h *survey.Facts) bool { return slices.Contains(h.ListProjectsIn(other.directory), other.project) })

	for _, record := range p.Others {
		if record.Outline.Project == other.project && record.Outline.Directory != other.directory && other.directory == p.project.Directory() && !isInUse {
			return record.Outline.Directory
		}
	}

	return ""
}

// listHandOverCommands returns the commands that end another project, and give its directory to this one.
func (p *Planner) listHandOverCommands(other rival, hosts []*survey.Facts) []string {
	commands := []string{p.AsProject(other.project).Command("down", "--remove-orphans")}
	for _, h := range lists.Filter(hosts, func(h *survey.Facts) bool { return h.Ownership.Exists }) {
		write := lists.CommandLine("tee", path.Join(other.directory, mounted.OwnersFile))
		if h.Ownership.Sudo {
			write = "sudo " + write
		}
		commands = append(commands, survey.CommandOn(h, lists.CommandLine("echo", p.project.Name)+" | "+write))
	}

	return append(commands, p.Command("up"))
}

// PlanClaims plans to note the owners in each directory that names none yet. The actions must follow the staging of files,
// which gives a new directory its mode, and precede the first container.
func (p *Planner) PlanClaims() []plan.Action {
	directory := p.project.Directory()

	var actions []plan.Action
	for _, h := range p.listOwnedHosts() {
		var isUsed, isData bool
		for _, service := range p.project.ServicesOn(h.Name, p.project.All()) {
			for _, mount := range p.project.Services[service].Volumes {
				isBind := mount.Type == types.VolumeTypeBind
				isUsed = isUsed || (isBind && mounted.Below(mount.Source, directory) && slices.Contains(p.Services, service))
				isData = isData || (isBind && mount.Source == directory && !mount.ReadOnly)
			}
		}
		isUsed = isUsed || h.Ownership.Exists || len(p.stagedChanges[h.Name]) > 0

		// A program may refuse a data directory that is not empty. The record and the containers then name the owner.
		if isUsed && !isData && h.AwaitsClaim {
			owners := lists.SortUnique(append(p.listOwners(h), p.project.Name))
			actions = append(actions, plan.ClaimDirectory{Host: h.Name, Claim: mounted.Claim{Directory: directory, Projects: owners}})
		}
	}

	return actions
}
