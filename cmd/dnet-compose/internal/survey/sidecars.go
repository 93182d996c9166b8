package survey

import "github.com/docker/libnetwork/cmd/dnet-compose/internal/project"

// HasLostNamespace reports whether a container is a running sidecar whose owner has started after it. It needs h.States.
func (h *Facts) HasLostNamespace(p *project.Project, c Container) bool {
	started, owner := h.States[c.ID].StartedAt, p.NamespaceOwnerOf(c.Service(p.Name))
	if c.State != "running" || started.IsZero() || owner == "" {
		return false
	}

	owners := h.ContainersOf(p, owner)

	return len(owners) > 0 && h.States[owners[0].ID].StartedAt.After(started) // Compose also chooses the first
}
