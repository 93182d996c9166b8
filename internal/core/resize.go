package core

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// These kinds of background work are queued after this host's address or MTU changes. Items of kindUnderlay are
// identified by an owner tag, such as "network/ID". Items of kindResize are identified by a sandbox ID.
const (
	kindUnderlay = "this host's address and MTU"
	kindResize   = "the MTU of a container's interface"
)

// queueStale queues repairs if this host's address or MTU changed during the commit of a change. The "was" parameter is
// the host's record from before the commit. What is repaired depends on who set the new value:
//
//   - This change: all overlay networks outside the change, and all containers on overlay networks.
//   - A concurrent commit: only this change's containers, which the concurrent commit may have missed.
func (c *Core) queueStale(change *cnm.Change, was *cnm.Self) {
	v := c.View()
	if v.Self().SameLinks(was) {
		return
	}
	sandboxes := change.SandboxIDs()
	if change.Self.Is != nil {
		sandboxes = tunneledSandboxes(v)
		for _, n := range v.Tunneled() {
			if !slices.Contains(change.NetworkIDs(), n.ID) {
				c.Queue.Add(kindUnderlay, n.Owner())
			}
		}
	}
	for _, id := range sandboxes {
		if sb := v.Sandbox(id); sb != nil {
			c.Queue.Add(kindUnderlay, sb.Owner())
			c.queueResize(sb)
		}
	}
}

// tunneledSandboxes returns the IDs of the sandboxes that are in an overlay network, except those whose interfaces are
// not configured yet.
func tunneledSandboxes(v *cnm.View) (ids []string) {
	for _, n := range v.Tunneled() {
		for _, ep := range v.EndpointsOf(n.ID) {
			if sb := v.Sandbox(ep.SandboxID); sb != nil && cnm.IsConfigured(sb) {
				ids = append(ids, sb.ID)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids)))
}

// repairOwners repairs the networks and sandboxes with the given owner tags, such as "network/ID". It skips any that
// another operation has locked, so that one busy container cannot delay the other repairs. If it skips any, the whole
// batch is retried later.
func (c *Core) repairOwners(ctx context.Context, owners []string) map[string]error {
	v, errs := c.View(), make(map[string]error)
	var networks []*cnm.Network
	var sandboxes []*cnm.Sandbox
	for _, owner := range owners {
		if n := v.Network(OwnerID("network", owner)); n != nil {
			networks = append(networks, n)
		} else if sb := v.Sandbox(OwnerID("sandbox", owner)); sb != nil {
			sandboxes = append(sandboxes, sb)
		}
	}
	err := c.RepairSome(context.WithoutCancel(ctx), &Repair{Try: true}, networks, sandboxes)
	if errors.Is(err, cnm.Conflict) {
		err = ErrPending
	}
	for _, owner := range owners {
		errs[owner] = err
	}
	return errs
}

// ResizeInterfaces queues an update of the MTU inside all Docker containers on overlay networks. The MTU may have
// changed while the daemon was stopped.
func (c *Core) ResizeInterfaces() {
	v := c.View()
	for _, id := range tunneledSandboxes(v) {
		c.queueResize(v.Sandbox(id))
	}
}

// WidenInterfaces queues an update of one container's interface MTU and routes, if it is on a network with one_interface.
// Call it once Docker has configured the interface, which has the overlay's smaller MTU until then.
func (c *Core) WidenInterfaces(sandboxID string) {
	v := c.View()
	if slices.ContainsFunc(v.Members(sandboxID), func(ep *cnm.Endpoint) bool { return v.Network(ep.NetworkID).OneInterface() }) {
		c.queueResize(v.Sandbox(sandboxID))
	}
}

// queueResize queues an update of the MTU inside a container whose interfaces Docker has configured. It ignores a nil
// sandbox, and one whose namespace the engine configures itself.
func (c *Core) queueResize(sb *cnm.Sandbox) {
	if sb != nil && !sb.Namespace.Entered() && cnm.IsConfigured(sb) {
		c.Queue.Add(kindResize, sb.ID)
	}
}

func (c *Core) resizeAll(ctx context.Context, ids []string) map[string]error {
	errs := make(map[string]error)
	for _, id := range ids {
		if sb := c.View().Sandbox(id); sb != nil {
			if err := c.resize(ctx, sb); !IsNoNamespace(err) { // no namespace means that the container has just stopped
				errs[id] = cnm.Wrap("container "+sb.Called(), err)
			}
		}
	}
	return errs
}

// resize sets the MTU of the overlay interfaces that Docker has moved into a container. Ordinary repairs do not touch
// those interfaces. If their MTU stayed too large, the bridge would drop oversized frames without an ICMP error.
func (c *Core) resize(ctx context.Context, sb *cnm.Sandbox) error {
	v, namespace := c.View(), sb.NamespacePath()
	whole := Whole(v, sb.ID)
	if whole == nil {
		return nil
	}
	wanted, err := c.Parts(v, whole)
	if err != nil {
		return err
	}
	found, err := c.host.Observe(ctx, namespace)
	if err != nil {
		return err
	}
	var changes netstate.Changes
	for _, ep := range v.Members(sb.ID) {
		if n := v.Network(ep.NetworkID); n == nil || n.TunnelID == 0 {
			continue
		}
		for _, change := range resized(ep, linksOf(wanted), found) {
			change.Owner, change.Namespace = sb.Owner(), namespace
			changes = append(changes, change)
		}
	}
	return c.host.Apply(ctx, changes)
}

// resized returns the MTU changes for one endpoint's interface. The runtime gets the interface with the overlay's MTU. If
// the bridge port has a larger MTU, the interface gets that MTU too, and only the routes to its subnets keep the overlay's.
func resized(ep *cnm.Endpoint, wanted []netstate.Link, found []netstate.Part) (changes netstate.Changes) {
	links := linksOf(found)
	moved := slices.IndexFunc(links, func(l netstate.Link) bool { return l.MAC == ep.MAC && l.Kind == netstate.Veth })
	handed := slices.IndexFunc(wanted, func(l netstate.Link) bool { return l.Handover && l.Name == ep.Interface })
	port := slices.IndexFunc(wanted, func(l netstate.Link) bool { return l.Peer.Name == ep.Interface })
	if moved < 0 || handed < 0 || port < 0 {
		return nil
	}
	link, mtu := links[moved], wanted[handed].MTU
	var routes []netstate.Route
	if wanted[port].MTU > mtu {
		if routes = subnetRoutes(ep, link, mtu, found); len(routes) > 0 {
			mtu = wanted[port].MTU
		}
	}
	if link.MTU != mtu {
		changes = append(changes, netstate.Change{Verb: netstate.Update, Object: netstate.Link{Name: link.Name, Kind: netstate.Existing, MTU: mtu}})
	}
	// The routes come last, because Linux changes the MTU of IPv6 routes along with their link's.
	for _, route := range routes {
		if link.MTU != mtu || !slices.ContainsFunc(found, func(p netstate.Part) bool { return slices.Contains(p.Routes, route) }) {
			changes = append(changes, netstate.Change{Verb: netstate.Add, Object: route})
		}
	}
	return changes
}

// subnetRoutes returns the subnet routes for each of an endpoint's addresses that is configured on its interface.
func subnetRoutes(ep *cnm.Endpoint, link netstate.Link, mtu int, found []netstate.Part) (routes []netstate.Route) {
	for _, address := range []netip.Prefix{ep.IPv4, ep.IPv6} {
		has := func(p netstate.Part) bool {
			return slices.Contains(p.Addrs, netstate.Addr{Link: link.Name, Prefix: address})
		}
		if !link.Down && slices.ContainsFunc(found, has) {
			routes = append(routes, netstate.SubnetRoutes(link.Name, address, mtu)...)
		}
	}
	return routes
}

func linksOf(parts []netstate.Part) (out []netstate.Link) {
	for _, p := range parts {
		out = append(out, p.Links...)
	}
	return out
}
