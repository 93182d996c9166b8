package planner

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/imageplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// otherImage is one of the results of listOutdatedParts.
const otherImage = "image contents"

// Status returns notes on the ways in which the hosts differ from the files.
func Status(p *project.Project, s survey.Survey, r plan.Request) []string {
	planner := newPlanner(p, s, r)

	// A second planner finds what an "up" without pulls and builds would change. Its own messages are dropped.
	r.NoBuild = true
	r.Pull = "never"
	nextUp := newPlanner(p, s, r)
	nextUp.planImages(r.Services)
	nextUp.planFiles(r.Services)

	planner.noteDownHosts()
	planner.noteOrphans()
	planner.noteHolds()
	for _, name := range r.Services {
		planner.noteRollback(name)
		for _, h := range planner.ListedHosts() {
			if !planner.noteSuperseded(h, name) {
				planner.noteService(nextUp, h, name)
			}
			planner.noteOldNamespace(h, name)
			planner.noteDetached(h, name)
			planner.noteMissingNetworks(h, name)
			planner.noteTakenPorts(h, name)
		}
		planner.Include(planner.data.NoteSplits(name))
		planner.noteImages(name)
		if problem := planner.describeInternalPorts(name); problem != "" {
			planner.Note("%s", problem)
		}
		planner.Include(nextUp.files.NoteKeptFiles(name))
	}
	return planner.Notes
}

// ListFaults returns only the notes of Status that do not depend on the project's files.
func ListFaults(p *project.Project, s survey.Survey, r plan.Request) []string {
	planner := newPlanner(p, s, r)

	planner.noteDownHosts()
	planner.noteHolds()
	for _, name := range r.Services {
		for _, h := range planner.ListedHosts() {
			planner.noteStates(h, name)
		}
	}

	return planner.Notes
}

// noteStates notes each container of a service on a host that does not work. It reports whether any container runs or has
// completed, and whether it has added a note.
func (p *planner) noteStates(h *survey.Facts, name string) (isUp, hasStateNote bool) {
	for _, container := range h.ContainersOf(p.project, name) {
		completed := p.project.IsJob(name) && strings.HasPrefix(container.Status, "Exited (0)")
		if completed || container.State == "running" {
			isUp = true
		}

		if problem := h.States[container.ID].Problem; problem != "" && !completed {
			p.Note("container %q on %s: %s", container.Name(), h.Name, problem)
			hasStateNote = true
		}
	}

	return isUp, hasStateNote
}

// noteService notes whether a service on a host is misplaced, not running or outdated. nextUp has planned the images
// and files of the next "up".
func (p *planner) noteService(nextUp *planner, h *survey.Facts, name string) {
	containers := h.ContainersOf(p.project, name)
	if !p.project.IsPlacedOn(h.Name, name) {
		if len(containers) > 0 {
			p.Note("%s still has a container of service %q, which %s puts elsewhere", h.Name, name, p.project.FileName())
		}
		return
	}

	isUp, hasStateNote := p.noteStates(h, name)
	if !isUp {
		service := p.project.Services[name]
		shouldRun := service.GetScale() > 0 && service.Provider == nil // a provider service has no container
		if shouldRun && !hasStateNote {
			p.Note("service %q has no running container on %s; to start it, run: %s", name, h.Name, p.Command("up"))
		}
		return
	}

	reasons := nextUp.listOutdatedParts(h, name)
	if stray := nextUp.images.DescribeStrayImage(h, name, containers[0]); stray != "" && slices.Contains(reasons, otherImage) {
		p.Note("%s", stray)
		reasons = lists.Filter(reasons, func(reason string) bool { return reason != otherImage })
	}
	if len(reasons) > 0 {
		p.Note("%s runs an older or different version of service %q, with other %s; to update it, run: %s",
			h.Name, name, strings.Join(reasons, " and "), p.Command("up"))
	}
}

// listOutdatedParts lists what the next "up" would change in a service on a host. The caller must have planned images
// and files first.
func (p *planner) listOutdatedParts(h *survey.Facts, service string) (reasons []string) {
	if p.RolledBackTo(p.project, service) != "" || !p.project.HasFiles() { // it differs on purpose, or there is nothing to compare
		return nil
	}

	for _, container := range h.ContainersOf(p.project, service) {
		if p.overrides.CompareSettings(h, service, container) == survey.Differs {
			lists.AddOnce(&reasons, "settings")
		}
		if p.images.ForecastImage(h, service, container) == survey.Differs {
			lists.AddOnce(&reasons, otherImage)
		}
		if p.overrides.HasOldMounts(h, service, container) || len(p.files.FileChangesOf(h, service)) > 0 {
			lists.AddOnce(&reasons, "files")
		}
	}

	return reasons
}

// noteImages names the replicas of a service that run different images.
func (p *planner) noteImages(service string) {
	if err := imageplan.CompareReplicas(p.project, p.ListedHosts(), service); err != nil {
		p.Note("%v", err)
	}
}

func (p *planner) noteRollback(service string) {
	if deployed := p.RolledBackTo(p.project, service); deployed != "" {
		p.Note("service %q is rolled back to its version of %s; the next up deploys the project's files again",
			service, deployed)
	}
}
