package overlay

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/policy/duplicates"
)

// A local container's policy rules depend on the remote containers that hold its address too. A commit of the forwarding record
// updates those rules. Before a network's first forwarding record, no commit follows what this host learns, so the containers
// concerned are repaired instead.

// localHolder is a local container in a network.
type localHolder struct{ networkID, sandboxID string }

// noteDuplicates remembers the local containers whose address a learned change gives a second holder, or takes one from. It does
// nothing for a network that has a forwarding record.
func (f *Feature) noteDuplicates(v *cnm.View, c *cnm.Change) {
	for i, networkID := range c.Learned() {
		n := v.Network(networkID)
		if n == nil || n.TunnelID == 0 || v.Forwarding(networkID) != nil {
			continue
		}

		finder := duplicates.In(v, n)
		for id, change := range cnm.ChangedRemotes(c.Elsewhere[i]) {
			for _, r := range []*cnm.RemoteEndpoint{change.Was, change.Is} {
				for _, ep := range finder.LocalHolders(id, r) {
					f.outdated.Store(localHolder{networkID, ep.SandboxID}, true)
				}
			}
		}
	}
}

// repairDuplicates updates the rules of a network's containers that noteDuplicates has found. It forgets them once the network
// has a forwarding record. A failure is only logged, so that one container does not keep a network from its tunnel.
func (f *Feature) repairDuplicates(ctx context.Context, networkID string) {
	v := f.Core.View()
	var sandboxes []*cnm.Sandbox
	for key := range f.outdated.Range {
		holder := key.(localHolder)
		if holder.networkID != networkID {
			continue
		}
		if v.Forwarding(networkID) != nil {
			f.outdated.Delete(key)
		}
		if sb := v.Sandbox(holder.sandboxID); sb != nil {
			sandboxes = append(sandboxes, sb)
		}
	}

	if len(sandboxes) == 0 {
		return
	}
	if err := f.Core.RepairSome(ctx, &core.Repair{}, nil, sandboxes); err != nil && ctx.Err() == nil {
		f.Log.Error("update the policies of containers that share an address; try dnet repair", "error", err)
	}
}
