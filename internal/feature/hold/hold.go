// Package hold is the feature that makes new TCP connections wait while a container is replaced; see [cnm.Hold].
//
// It covers the container's own ports and the host's published ports. The overlay feature answers ARP for the address while no
// container has it, and the service feature holds the connections to a VIP.
package hold

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// kind is the core.Scope.Kind of the tables. The scope's ID is that of a sandbox, or empty for the host.
const kind = "the held connections"

// Feature writes the tables of held ports. It implements [cnm.Feature].
type Feature struct {
	core *core.Core

	mu sync.Mutex // guards written
	// written is the set of the IDs of the scopes that may have a table.
	written map[string]bool
}

// New returns the feature, and registers it with the core's queue.
func New(c *core.Core) *Feature {
	f := &Feature{core: c, written: make(map[string]bool)}
	c.Queue.Handle(kind, f.write)

	return f
}

// Reserve implements cnm.Feature. A hold needs no resources.
func (*Feature) Reserve(context.Context, *undo.Stack, *cnm.View, *cnm.Change) error { return nil }

// Parts implements cnm.Feature. The tables are written outside commits, because a container can block nftables updates in its
// own namespace.
func (*Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow updates the tables. A successor has its table before its join returns, and so before it has an address.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, p := range c.Networks {
		if p.Is != nil && len(p.Is.Holds) > 0 { // this includes the expired holds whose tables an earlier process has left
			f.note(v, p.Is.ID, p.Is.Holds)
			c.AfterUnlock(func(ctx context.Context) { f.writeNow(ctx, f.listScopes()) })
		}
	}
	for i, networkID := range c.Learned() {
		if cnm.ChangesHolds(c.Elsewhere[i]) {
			f.note(v, networkID, cnm.HoldsIn(v, networkID))
			f.queue(f.listScopes())
		}
	}
	if len(f.listScopes()) == 0 {
		return
	}

	due := []string{""}
	for _, id := range c.SandboxIDs() {
		if len(describeContainer(v, id).Ports) > 0 || slices.Contains(f.listScopes(), id) {
			due = append(due, id)
		}
	}
	f.queue(due[:1]) // a learned change runs no callback
	c.AfterUnlock(func(ctx context.Context) { f.writeNow(ctx, due) })
}

// note adds the host, and the containers that some holds concern, to the scopes that may have a table.
func (f *Feature) note(v *cnm.View, networkID string, holds cnm.Holds) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.written[""] = true
	for _, ep := range v.EndpointsOf(networkID) {
		if sb := v.Sandbox(ep.SandboxID); sb != nil && len(holds.Concerning(ep, sb)) > 0 {
			f.written[sb.ID] = true
		}
	}
}

func (f *Feature) listScopes() (ids []string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for id := range f.written {
		ids = append(ids, id)
	}
	return ids
}

func (f *Feature) queue(ids []string) {
	for _, id := range ids {
		f.core.Queue.Add(kind, id)
	}
}

// writeNow writes some tables, and leaves failures to the queue.
func (f *Feature) writeNow(ctx context.Context, ids []string) {
	for _, id := range ids {
		if f.write(ctx, id) != nil {
			f.core.Queue.Add(kind, id)
		}
	}
}

// write installs the table of a sandbox or of the host, and has the core keep it in place. It ignores a failure if the container
// has exited.
func (f *Feature) write(ctx context.Context, id string) error {
	err := f.core.Keep(ctx, core.Scope{Kind: kind, ID: id}, func(v *cnm.View) (core.Kept, error) {
		f.mu.Lock()
		defer f.mu.Unlock()

		kept, isNeeded := describe(v, id)
		f.written[id] = true
		if !isNeeded {
			delete(f.written, id)
		}
		return kept, nil
	})
	if err != nil && id != "" && f.core.Ended(ctx, id) {
		return nil
	}
	return err
}

// describe returns the table of a sandbox or of the host, and whether a hold still concerns it.
func describe(v *cnm.View, id string) (_ core.Kept, isNeeded bool) {
	if id == "" {
		isHeld := func(n *cnm.Network) bool { return len(cnm.HoldsIn(v, n.ID)) > 0 }
		return core.OnHost(describeHost(v)), slices.ContainsFunc(v.Networks(), isHeld)
	}

	sb := v.Sandbox(id)
	if sb == nil || sb.NamespacePath() == "" {
		return core.Kept{}, false
	}
	table := describeContainer(v, id)

	return core.InSandbox(sb, table), len(table.Ports) > 0
}

// describeContainer returns a container's table. A container that is being replaced accepts no new connection, so that the open
// ones can drain. A successor accepts them on each port as soon as it listens there, unless the hold waits for its health check.
func describeContainer(v *cnm.View, sandboxID string) (out netstate.Holds) {
	sb := v.Sandbox(sandboxID)

	for _, ep := range v.Members(sandboxID) {
		for _, h := range cnm.HoldsIn(v, ep.NetworkID).Concerning(ep, sb) {
			for _, port := range h.Ports {
				address := netip.AddrPortFrom(netip.IPv4Unspecified(), port)
				out.Ports = append(out.Ports, netstate.HeldPort{Address: address, Closed: h.EndpointID == ep.ID || sb.MayAwaitHealth(), Until: h.Until})
			}
		}
	}
	return out
}

// describeHost returns the table of the host's published ports. They are closed until a successor is ready, since a proxy would
// accept the connections, and a firewall would reject those that DNAT does not forward.
func describeHost(v *cnm.View) (out netstate.Holds) {
	for _, n := range v.Networks() {
		for _, h := range cnm.HoldsIn(v, n.ID) {
			if !slices.Contains(h.Hosts, v.Self().ID) {
				continue
			}

			isClosed := cnm.AwaitsSuccessor(v, n.ID, h)
			for _, address := range h.Published {
				out.Ports = append(out.Ports, netstate.HeldPort{Address: address, Closed: isClosed, Until: h.Until})
			}
		}
	}
	return out
}
