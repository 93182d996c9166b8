package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/undo"
)

// This file is the one way from tables and probes to the records.

// learnHosts is called when hosts or their liveness have changed, which concerns all networks that they share.
func (n *Node) learnHosts() {
	n.learn(true, slices.DeleteFunc(n.core.View().Networks(), func(one *cnm.Network) bool { return one.Scope != cnm.Global }))
	n.Underlay.Look()
}

// learnNetwork is called when endpoints of other hosts have changed, perhaps before this host has their network.
func (n *Node) learnNetwork(id string) { n.learn(false, []*cnm.Network{{ID: id}}) }

// learn has the core learn what other hosts have in some networks, and with hosts what these are.
func (n *Node) learn(hosts bool, networks []*cnm.Network) {
	n.learning.Lock()
	defer n.learning.Unlock()
	v, change := n.core.View(), &cnm.Change{}
	// A host of the first release shows only by its endpoints.
	if n.Table != nil && (hosts || !slices.Equal(n.Table.Legacy(), v.Legacy())) {
		change.Cluster = n.Table.Cluster(n.Agent.DownEncrypted)
	}
	for _, network := range networks {
		id := network.ID
		if delete(n.applied, id); n.Table != nil && v.Network(id) != nil {
			n.applied[id] = n.Table.Applying(id) // before the endpoints are read, which may be newer then
		}
		pair := cnm.Pair[cnm.Elsewhere]{Was: v.Elsewhere(id), Is: n.elsewhere(id, v.Network(id))}
		if pair.Was == nil && pair.Is == nil {
			pair.Was = &cnm.Elsewhere{NetworkID: id} // features look at the network all the same
		}
		change.Elsewhere = append(change.Elsewhere, pair)
	}
	n.core.Learn(change)
}

// elsewhere returns nil if the endpoints are not known, or if neither another host has any nor this one the network.
func (n *Node) elsewhere(id string, network *cnm.Network) *cnm.Elsewhere {
	places := n.Places(id)
	if places == nil || network == nil && len(places) == 0 {
		return nil
	}
	out := &cnm.Elsewhere{NetworkID: id, Endpoints: places, Down: make(map[string]bool), Fenced: make(map[string]bool)}
	if network == nil || n.Agent == nil {
		return out
	}
	for _, p := range places {
		if _, known := out.Down[p.Node]; !known {
			out.Down[p.Node], out.Fenced[p.Node] = n.Agent.Down(network, p.Node), n.Agent.Fences(id, p.Node)
		}
	}
	return out
}

// Applying returns a function that tells other hosts that the kernel has entries for all endpoints which the view has in a network
// now. Without a shared store no host waits for that.
func (n *Node) Applying(networkID string) (applied func(policies int)) {
	n.learning.Lock()
	defer n.learning.Unlock()
	if applied = n.applied[networkID]; applied == nil {
		return func(int) {}
	}
	return applied
}

// Reserve implements cnm.Feature.
func (*Node) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts implements cnm.Feature.
func (*Node) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow implements cnm.Feature. It publishes changes of Self, and the record of other hosts comes and goes with its network.
func (n *Node) Follow(_ context.Context, _ *cnm.View, c *cnm.Change) {
	switch was, is := c.Self.Was, c.Self.Is; {
	case is == nil || n.Table == nil:
	case was.Underlay != is.Underlay || !slices.Equal(was.WireGuard, is.WireGuard) || was.Rotation != is.Rotation:
		n.selfChanged()
	case was.RotationWaits != is.RotationWaits || !slices.Equal(was.Subnets, is.Subnets):
		n.Table.Report()
	}
	for _, p := range c.Networks {
		if one := cmp.Or(p.Is, p.Was); (p.Was == nil || p.Is == nil) && one.Scope == cnm.Global {
			n.learnNetwork(one.ID)
		}
	}
}
