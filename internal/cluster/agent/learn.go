package agent

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file is the only way from the tables and probes to the records.

// learnQueued handles local.KindLearn. It waits for nothing but other calls of learn.
func (a *Agent) learnQueued(_ context.Context, ids []string) map[string]error {
	hosts, v := slices.Contains(ids, ""), a.core.View()
	var networks []*cnm.Network
	for _, id := range ids {
		// Another host's endpoints may arrive before their network.
		if id != "" && (!hosts || !isGlobal(v.Network(id))) {
			networks = append(networks, &cnm.Network{ID: id})
		}
	}
	if hosts {
		a.learnHosts(networks...)
	} else {
		a.learn(false, networks)
	}
	return nil
}

// learnHosts has the core learn the other hosts, and the remote endpoints of all cluster networks and of some more.
func (a *Agent) learnHosts(more ...*cnm.Network) {
	a.learn(true, append(slices.DeleteFunc(a.core.View().Networks(), func(n *cnm.Network) bool { return !isGlobal(n) }), more...))
	a.Underlay.Look()
}

// learn has the core learn the remote endpoints of some networks, and with hosts the other hosts too.
func (a *Agent) learn(hosts bool, networks []*cnm.Network) {
	a.learning.Lock()
	defer a.learning.Unlock()
	v, change := a.core.View(), &cnm.Change{}
	// A host of the first release shows only by its endpoints.
	if a.Table != nil && (hosts || !slices.Equal(a.Table.Legacy(), v.Legacy())) {
		change.Cluster = a.Table.Cluster()
	}
	for _, n := range networks {
		pair := cnm.Pair[cnm.Elsewhere]{Was: v.Elsewhere(n.ID), Is: a.remote(n.ID, v.Network(n.ID))}
		if pair.Was == nil && pair.Is == nil {
			pair.Was = &cnm.Elsewhere{NetworkID: n.ID} // features review the network all the same
		}
		change.Elsewhere = append(change.Elsewhere, pair)
	}
	a.core.Learn(change)
}

// remote returns the record of a network's remote endpoints. It returns nil if they are not known, and if there are none and this host
// lacks the network too.
func (a *Agent) remote(id string, n *cnm.Network) *cnm.Elsewhere {
	out := &cnm.Elsewhere{NetworkID: id, Down: make(map[string]bool), Fenced: make(map[string]bool), Lost: make(map[string]bool)}
	clustered := n != nil && a.Table != nil
	if clustered {
		out.Cursor = a.Table.Acks.Cursor(id) // before the endpoints, which may then be newer
	}
	if out.Endpoints = a.Places(id); out.Endpoints == nil || n == nil && len(out.Endpoints) == 0 {
		return nil
	}
	for _, r := range out.Endpoints {
		if _, known := out.Down[r.Node]; clustered && !known {
			out.Down[r.Node], out.Fenced[r.Node] = a.Down(n, r.Node), a.Fences(id, r.Node)
			out.Lost[r.Node] = a.lost(n, r.Node)
		}
	}
	if clustered && a.claims.Isolated(id) {
		for _, h := range a.Table.Others() {
			out.Fenced[h.ID] = true
		}
	}
	return out
}

// Places returns the endpoints of other hosts in a network straight from the tables, including mere claims of names. It returns nil
// until a table knows them. If two tables have the same endpoint, the first one counts.
func (a *Agent) Places(networkID string) (all map[string]*cnm.Remote) {
	for _, table := range a.tables {
		there := table.Places(networkID)
		if all == nil {
			all = there
			continue
		}
		for id, r := range there {
			if all[id] == nil {
				all[id] = r
			}
		}
	}
	return all
}
