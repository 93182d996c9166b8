package service

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
)

// Load records which networks have services, since their containers may still have VIP rules from a previous process.
// A cluster network also counts if its saved view is missing, as after a full disk. Call Load before a repair deletes
// any service.
func (f *Feature) Load(v *cnm.View) {
	f.catalogMu.Lock()
	defer f.catalogMu.Unlock()
	for _, n := range v.Networks() {
		unknown := f.Watching && n.Scope == cnm.Global && !n.Dynamic && v.Elsewhere(n.ID) == nil
		if unknown || anyService(v, n.ID) {
			f.inherited[n.ID] = true
			f.queueCatalogAndImplied(n.ID)
		}
	}
}

// LoadHealth takes the last state of this host's backends from the records that the previous daemon process has published,
// by endpoint ID. Health is not stored otherwise. Call LoadHealth before Start.
func (f *Feature) LoadHealth(published map[string]*cnm.RemoteEndpoint) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for id, r := range published {
		for _, name := range r.Names {
			f.readyBefore[backendKey{id, name}] = true
		}
		for name, reason := range r.Withheld {
			f.readyBefore[backendKey{id, name}] = reason == cnm.BackendSlow || reason == cnm.BackendStopping
		}
	}
}

// rewriteInherited queues a one-time rewrite of the VIP rules in a network's containers. The previous daemon process
// may have left rules there, so the rewrite is needed even if the network now has no services or backends. The caller
// must hold catalogMu, and must first update the network's service index.
func (f *Feature) rewriteInherited(networkID string) {
	if !f.inherited[networkID] {
		return
	}
	v := f.Core.View()
	if n := v.Network(networkID); n != nil && n.Scope == cnm.Global && v.Elsewhere(networkID) == nil {
		return // other hosts' backends are not known yet
	}
	delete(f.inherited, networkID)
	f.wake(sandboxesIn(v, networkID), sys.Departed{})
}

// catalogLastView builds each network's index of services and backends from the on-disk cluster snapshot, without
// waiting for the cluster store. The first update from the store then shows which backends left while the daemon was
// stopped.
func (f *Feature) catalogLastView() {
	v := f.Core.View()
	for _, n := range v.Networks() {
		if v.Elsewhere(n.ID) != nil {
			f.queueCatalogAndImplied(n.ID)
			f.updateCatalog(n.ID)
		}
	}
}
