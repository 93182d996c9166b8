package service

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
)

// Load records which networks have services, since their containers may still have VIP rules from a previous process.
// Call it before a repair deletes any service.
func (f *Feature) Load(v *cnm.View) {
	f.catalogMu.Lock()
	defer f.catalogMu.Unlock()
	for _, n := range v.Networks() {
		if anyService(v, n.ID) {
			f.inherited[n.ID] = true
			f.changed(n.ID)
		}
	}
}

// rewriteInherited queues a one-time rewrite of the VIP rules that a previous daemon process may have left in a
// network's containers, even if the network has no service or backend any more. The caller holds catalogMu, and has
// brought the network's service index up to date.
func (f *Feature) rewriteInherited(networkID string) {
	if !f.inherited[networkID] {
		return
	}
	v := f.Core.View()
	if n := v.Network(networkID); n != nil && n.Scope == cnm.Global && v.Elsewhere(networkID) == nil {
		return // other hosts' backends are not known yet
	}
	delete(f.inherited, networkID)
	var sandboxes []string
	for _, ep := range v.EndpointsOf(networkID) {
		if ep.SandboxID != "" {
			sandboxes = append(sandboxes, ep.SandboxID)
		}
	}
	f.wake(sandboxes, sys.Departed{})
}

// catalogLastView builds the service indexes from the cluster snapshot on disk, without waiting for the cluster store.
// The store's first update then reveals which backends left while the daemon was stopped.
func (f *Feature) catalogLastView() {
	v := f.Core.View()
	for _, n := range v.Networks() {
		if v.Remotes(n.ID) != nil {
			f.changed(n.ID)
			f.with(n.ID, func(*catalog) {})
		}
	}
}
