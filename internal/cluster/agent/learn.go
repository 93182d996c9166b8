package agent

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file is the only place where other hosts' state, from the cluster store, gossip and liveness probes, is copied
// into this host's in-memory records.

// learnQueued handles queued work of the kind local.KindLearn. For each network ID in ids, it copies the other hosts'
// endpoints into this host's in-memory records. If ids contains "", it also refreshes the list of hosts. It waits for
// nothing except a concurrent call of Agent.learn.
func (a *Agent) learnQueued(_ context.Context, ids []string) map[string]error {
	hosts, v := slices.Contains(ids, ""), a.core.View()
	var networks []*cnm.Network
	for _, id := range ids {
		// learnHosts, called below, already covers every known cluster network. List a network explicitly if learnHosts
		// will not run, or if the network is still unknown here: another host's endpoints may arrive before their network
		// does.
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

// learnHosts refreshes this host's in-memory records of the other hosts and their endpoints. It covers all known
// cluster networks, and any further networks passed as arguments.
func (a *Agent) learnHosts(more ...*cnm.Network) {
	a.learn(true, append(slices.DeleteFunc(a.core.View().Networks(), func(n *cnm.Network) bool { return !isGlobal(n) }), more...))
	a.Underlay.Look()
}

// learn copies the other hosts' endpoints in the given networks into this host's in-memory records. If the hosts
// parameter is true, it also refreshes the list of other hosts.
func (a *Agent) learn(hosts bool, networks []*cnm.Network) {
	a.learning.Lock()
	defer a.learning.Unlock()
	v, change := a.core.View(), &cnm.Change{}
	// Also refresh the host list if the set of hosts on old releases has changed. Hosts of the first release write no
	// host record, so they are noticed only when their endpoints arrive.
	if a.Table != nil && (hosts || !slices.Equal(a.Table.Legacy(), v.Legacy())) {
		change.Cluster = a.Table.Cluster()
	}
	for _, n := range networks {
		pair := cnm.Pair[cnm.Elsewhere]{Was: v.Elsewhere(n.ID), Is: a.remote(n.ID, v.Network(n.ID))}
		if pair.Was == nil && pair.Is == nil {
			pair.Was = &cnm.Elsewhere{NetworkID: n.ID} // use a placeholder, so that each cnm.Feature is still notified about this network
		}
		change.Elsewhere = append(change.Elsewhere, pair)
	}
	a.core.Learn(change)
}

// remote returns the other hosts' endpoints in the network with the given ID, as one record. The parameter n is this
// host's copy of the network, or nil if this host has no copy. The result is nil in two cases: the endpoints are not
// known yet, or the network has neither a local copy nor remote endpoints.
func (a *Agent) remote(id string, n *cnm.Network) *cnm.Elsewhere {
	out := &cnm.Elsewhere{NetworkID: id, Down: make(map[string]bool), Fenced: make(map[string]bool), Lost: make(map[string]bool)}
	clustered := n != nil && a.Table != nil
	if clustered {
		out.Cursor = a.Table.Acks.Cursor(id) // read the cursor before the endpoints, so that it never covers a change that they lack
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

// Places returns the other hosts' endpoints in a network, including placeholder records that only reserve a name. It
// returns nil until the endpoints are known. It reads this host's caches of the cluster store and of the gossip state.
// If both caches have an endpoint, the record from the cluster store wins.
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
