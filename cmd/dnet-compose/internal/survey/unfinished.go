package survey

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
)

// This file recognizes an update that was killed. To replace a container, Compose creates the successor
// under a temporary name, stops and removes the old container, and renames the successor. Compose does not resume these
// steps: it would start both containers, leave the temporary name, or fail because a name is in use.

const (
	// AsideSuffix ends the name of an old container that serves until its successor is ready.
	AsideSuffix = "-replaced"
	// RetiredSuffix takes its place when the successor is ready, before the old container is stopped.
	RetiredSuffix = "-retired"
)

// temporaryPrefix matches the old container's short ID, with which a successor's temporary name begins.
var temporaryPrefix = regexp.MustCompile(`^[0-9a-f]{12}_`)

// UnfinishedUpdate has the containers that a killed update has left for one replica.
type UnfinishedUpdate struct {
	Host string
	// Keep should get the replica's regular name, which is Name.
	Keep   Container
	Name   string
	Remove []Container
}

// RegularName returns a container's name without the temporary prefix or suffix that an update or a move of data has
// added.
func (c Container) RegularName(p *project.Project) string {
	service := c.Service(p.Name)
	numbered := strings.Join([]string{p.Name, service, c.Labels[project.LabelNumber]}, p.Separator)
	regular := cmp.Or(p.Services[service].ContainerName, numbered)

	name := strings.TrimSuffix(TrimMovingName(c.Name()), AsideSuffix)
	name = strings.TrimSuffix(name, RetiredSuffix)

	// A name that the user has chosen may only look temporary, so compare it with the expected one.
	if c.Name() == regular || temporaryPrefix.ReplaceAllString(name, "") == regular {
		return regular
	}

	return name
}

func (c Container) hasTemporaryName(p *project.Project) bool { return c.Name() != c.RegularName(p) }

// FindUnfinishedUpdates returns an entry for each replica of a service that has a container under a temporary name.
func (h *Facts) FindUnfinishedUpdates(p *project.Project, service string) []UnfinishedUpdate {
	byNumber := map[string][]Container{}
	for _, c := range h.ContainersOf(p, service) {
		number := c.Labels[project.LabelNumber]
		byNumber[number] = append(byNumber[number], c)
	}

	var updates []UnfinishedUpdate
	for _, number := range lists.SortedKeys(byNumber) {
		group := byNumber[number]
		if !slices.ContainsFunc(group, func(c Container) bool { return c.hasTemporaryName(p) }) {
			continue
		}

		// The container to keep sorts first.
		slices.SortStableFunc(group, func(a, b Container) int {
			return cmp.Compare(a.roleInUpdate(p), b.roleInUpdate(p))
		})
		updates = append(updates, UnfinishedUpdate{
			Host:   h.Name,
			Keep:   group[0],
			Name:   group[0].RegularName(p),
			Remove: group[1:],
		})
	}

	return updates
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
func (c Container) roleInUpdate(p *project.Project) updateRole {
	isTemporary := c.hasTemporaryName(p)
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

// ContainersAfterCleanUp returns a service's containers on a host, without the leftovers of an unfinished update, which
// are removed before Compose runs.
func (h *Facts) ContainersAfterCleanUp(p *project.Project, service string) []Container {
	removed := map[string]bool{}
	for _, update := range h.FindUnfinishedUpdates(p, service) {
		for _, c := range update.Remove {
			removed[c.ID] = true
		}
	}

	return lists.Filter(h.ContainersOf(p, service), func(c Container) bool { return !removed[c.ID] })
}
