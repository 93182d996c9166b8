package placement

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// This file plans the clean-up after an update that was killed. To replace a container, Compose creates the successor
// under a temporary name, stops and removes the old container, and renames the successor. Compose does not resume these
// steps: it would start both containers, leave the temporary name, or fail because a name is in use.

const (
	// LabelNumber is the same for a container and its successor.
	LabelNumber = "com.docker.compose.container-number"
	// AsideSuffix ends the name of an old container that serves until its successor is ready.
	AsideSuffix = "-replaced"
	// RetiredSuffix takes its place when the successor is ready, before the old container is stopped.
	RetiredSuffix = "-retired"
)

// temporaryPrefix matches the old container's short ID, with which a successor's temporary name begins.
var temporaryPrefix = regexp.MustCompile(`^[0-9a-f]{12}_`)

// CleanUpUpdate leaves one of the containers that an unfinished update has left for a replica.
type CleanUpUpdate struct {
	Host string
	// Keep gets the replica's regular name, which is Name.
	Keep   Container
	Name   string
	Remove []Container
}

// Describe implements Action.
func (a CleanUpUpdate) Describe() (string, []string) {
	phrases := phrase("clean up after the unfinished update of %s", a.Name)
	for _, c := range a.Remove {
		phrases = append(phrases, "remove container "+c.Name())
	}
	if a.Keep.Name() != a.Name {
		phrases = append(phrases, "rename container "+a.Keep.Name()+" to "+a.Name)
	}

	return a.Host, phrases
}

// Disrupts implements Disruptive.
func (CleanUpUpdate) Disrupts() []string { return nil }

// RegularName returns a container's name without the temporary prefix or suffix that an update or a move of data has
// added.
func (p *Placement) RegularName(c Container) string {
	service := c.Service(p.project.Name)
	numbered := strings.Join([]string{p.project.Name, service, c.Labels[LabelNumber]}, p.Separator)
	regular := cmp.Or(p.services[service].ContainerName, numbered)

	name := strings.TrimSuffix(TrimMovingName(c.Name()), AsideSuffix)
	name = strings.TrimSuffix(name, RetiredSuffix)

	// A name that the user has chosen may only look temporary, so compare it with the expected one.
	if c.Name() == regular || temporaryPrefix.ReplaceAllString(name, "") == regular {
		return regular
	}

	return name
}

func (p *Placement) hasTemporaryName(c Container) bool { return c.Name() != p.RegularName(c) }

// findUnfinishedUpdates returns a clean-up for each replica of a service that has a container under a temporary name.
func (p *Placement) findUnfinishedUpdates(h *Facts, service string) []CleanUpUpdate {
	byNumber := map[string][]Container{}
	for _, c := range p.containersOf(h, service) {
		number := c.Labels[LabelNumber]
		byNumber[number] = append(byNumber[number], c)
	}

	var cleanUps []CleanUpUpdate
	for _, number := range sortedKeys(byNumber) {
		group := byNumber[number]
		if !slices.ContainsFunc(group, p.hasTemporaryName) {
			continue
		}

		// The container to keep sorts first.
		slices.SortStableFunc(group, func(a, b Container) int {
			return cmp.Compare(p.roleInUpdate(a), p.roleInUpdate(b))
		})
		cleanUps = append(cleanUps, CleanUpUpdate{
			Host:   h.Name,
			Keep:   group[0],
			Name:   p.RegularName(group[0]),
			Remove: group[1:],
		})
	}

	return cleanUps
}

// updateRole is the part that a container had in an unfinished update. The container with the lowest is kept.
type updateRole int

const (
	// stillServing is an old container whose successor has not been found ready.
	stillServing updateRole = iota
	runningContainer
	// unstartedSuccessor has inherited the anonymous volumes.
	unstartedSuccessor
	stoppedContainer
	// superseded is an old container that has stopped, or has been told to.
	superseded
)

// roleInUpdate tells from a container's name and state how far an unfinished update had come with it.
func (p *Placement) roleInUpdate(c Container) updateRole {
	isTemporary := p.hasTemporaryName(c)
	isAside := isTemporary && strings.HasSuffix(c.Name(), AsideSuffix)
	isRetired := isTemporary && strings.HasSuffix(c.Name(), RetiredSuffix)

	switch {
	case isAside && c.Running():
		return stillServing
	case isAside || isRetired:
		return superseded
	case c.Running():
		return runningContainer
	case isTemporary:
		return unstartedSuccessor
	default:
		return stoppedContainer
	}
}

// containersAfterCleanUp returns a service's containers on a host, without the leftovers of an unfinished update, which
// are removed before Compose runs.
func (p *Placement) containersAfterCleanUp(h *Facts, service string) []Container {
	removed := map[string]bool{}
	for _, cleanUp := range p.findUnfinishedUpdates(h, service) {
		for _, c := range cleanUp.Remove {
			removed[c.ID] = true
		}
	}

	return filter(p.containersOf(h, service), func(c Container) bool { return !removed[c.ID] })
}
