package clusterapi

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file keeps listing a container while new connections wait for its successor; see [cnm.Hold]. Traefik would otherwise drop
// the route, and answer 404 instead of waiting.

// keepReplaced takes a map of changed containers, in which nil means removed. It puts each held container back as it was last
// shown, whenever its service has no healthy container.
func (c *Catalog) keepReplaced(v *cnm.View, shown *snapshot, changed map[key]*container) {
	isHeld := func(one *container) bool {
		return slices.ContainsFunc(one.attachments, func(a attachment) bool { return cnm.HoldsIn(v, a.network.ID).Replaces(a.ID) })
	}

	for k := range changed {
		if was := shown.containers.Get(k); was != nil && c.replaced[k] == nil && isHeld(was) {
			c.replaced[k] = was
		}
	}

	for k, last := range c.replaced {
		replicas := c.replicas.of[serviceOf(last)]
		if isHeld(last) && newestHealthy(replicas) == nil {
			changed[k] = last
			continue
		}

		if !isHeld(last) { // until then, the successor may crash
			delete(c.replaced, k)
		}
		if _, isDecided := changed[k]; !isDecided {
			changed[k] = replicas[k]
		}
	}
}
