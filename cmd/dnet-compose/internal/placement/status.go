package placement

import (
	"strings"
	"time"
)

// ContainerState is what an inspection adds to Docker's list of containers. It is zero if the inspection has failed.
type ContainerState struct {
	// Problem is empty unless the container is not running, is not healthy, or keeps restarting.
	Problem   string
	StartedAt time.Time
}

// Status returns notes on the ways in which the hosts differ from the files.
func (p *Placement) Status(s Survey, r Request) []string {
	planner := p.newPlanner(s, r)

	// A second planner finds what an "up" without pulls and builds would change. Its own messages are dropped.
	r.NoBuild = true
	r.Pull = "never"
	nextUp := p.newPlanner(s, r)
	nextUp.planImages(r.Services)
	nextUp.planFiles(r.Services)

	planner.noteDownHosts()
	planner.noteOrphans()
	for _, name := range r.Services {
		planner.noteRollback(name)
		for _, h := range planner.listedHosts() {
			planner.noteService(nextUp, h, name)
			planner.noteOldNamespace(h, name)
		}
		planner.notePerHostCopies(name)
		planner.noteImages(name)
		planner.include(nextUp.files.noteKeptFiles(name))
	}
	return planner.Notes
}

// noteService notes whether a service on a host is misplaced, not running or outdated. nextUp has planned the images
// and files of the next "up".
func (p *planner) noteService(nextUp *planner, h *Facts, name string) {
	containers := p.containersOf(h, name)
	if !p.IsPlacedOn(h.Name, name) {
		if len(containers) > 0 {
			p.note("%s still has a container of service %q, which %s puts elsewhere", h.Name, name, FileName)
		}
		return
	}

	var isUp, hasStateNote bool
	for _, container := range containers {
		completed := p.IsJob(name) && strings.HasPrefix(container.Status, "Exited (0)")
		if completed || container.State == "running" {
			isUp = true
		}

		if problem := h.States[container.ID].Problem; problem != "" && !completed {
			p.note("container %q on %s: %s", container.Name(), h.Name, problem)
			hasStateNote = true
		}
	}

	if !isUp {
		service := p.services[name]
		shouldRun := service.GetScale() > 0 && service.Provider == nil // a provider service has no container
		if shouldRun && !hasStateNote {
			p.note("service %q has no running container on %s; to start it, run: %s", name, h.Name, p.Command("up"))
		}
		return
	}

	if reasons := nextUp.listOutdatedParts(h, name); len(reasons) > 0 {
		p.note("%s runs an older or different version of service %q, with other %s; to update it, run: %s",
			h.Name, name, strings.Join(reasons, " and "), p.Command("up"))
	}
}

// listOutdatedParts lists what the next "up" would change in a service on a host. The caller must have planned images
// and files first.
func (p *planner) listOutdatedParts(h *Facts, service string) (reasons []string) {
	if p.rolledBackTo(service) != "" || !p.HasFiles() { // it differs on purpose, or there is nothing to compare
		return nil
	}

	for _, container := range p.containersOf(h, service) {
		if p.forecastSettings(h, service, container) == differs {
			addOnce(&reasons, "settings")
		}
		if p.images.forecastImage(h, service, container) == differs {
			addOnce(&reasons, "image contents")
		}
		if p.hasOldMounts(h, service, container) || len(p.files.fileChangesOf(h, service)) > 0 {
			addOnce(&reasons, "files")
		}
	}

	return reasons
}
