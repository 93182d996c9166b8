package placement

import "strings"

// Status returns notes on the ways in which the hosts differ from the files.
func (p *Placement) Status(s Survey, r Request) []string {
	planner := p.newPlanner(s, r)

	r.NoBuild = true
	r.Pull = "never"
	next := p.newPlanner(s, r)
	next.planImages(r.Services)
	next.planFiles(r.Services)

	for _, name := range r.Services {
		planner.noteRollback(name)
		for _, h := range planner.listedHosts() {
			planner.noteService(next, h, name)
		}
		planner.noteImages(name)
		planner.noteKeptFiles(next, name)
	}
	return planner.Notes
}

// noteService adds the notes on one service of one host. next has planned the images and files of the next "up".
func (p *planner) noteService(next *planner, h *Facts, name string) {
	containers := p.containersOf(h, name)
	if !p.Runs(h.Name, name) {
		if len(containers) > 0 {
			p.note("%s still has a container of service %q, which %s puts elsewhere", h.Name, name, FileName)
		}
		return
	}

	var isUp, isExplained bool
	for _, container := range containers {
		completed := p.IsJob(name) && strings.HasPrefix(container.Status, "Exited (0)")
		if completed || container.State == "running" {
			isUp = true
		}
		if state := h.States[container.ID]; state != "" && !completed {
			p.note("container %q on %s: %s", container.Name(), h.Name, state)
			isExplained = true
		}
	}

	if !isUp {
		if service := p.services[name]; !isExplained && service.GetScale() > 0 && service.Provider == nil {
			p.note("service %q has no running container on %s; to start it, run: %s", name, h.Name, p.Command("up"))
		}
		return
	}

	if reasons := next.listOutdatedParts(h, name); len(reasons) > 0 {
		p.note("%s runs an older or different version of service %q, with other %s; to update it, run: %s",
			h.Name, name, strings.Join(reasons, " and "), p.Command("up"))
	}
}

// listOutdatedParts lists what the next "up" would change in a service on a host. The caller must have planned images and files
// first.
func (p *planner) listOutdatedParts(h *Facts, service string) (reasons []string) {
	if p.rolledBackTo(service) != "" { // it differs on purpose
		return nil
	}

	for _, container := range p.containersOf(h, service) {
		if p.forecastSettings(h, service, container) == differs {
			addOnce(&reasons, "settings")
		}
		if p.forecastImage(h, service, container) == differs {
			addOnce(&reasons, "image contents")
		}
		if p.hasOldMounts(h, service, container) || len(p.fileChangesOf(h, service)) > 0 {
			addOnce(&reasons, "files")
		}
	}

	return reasons
}
