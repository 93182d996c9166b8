package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// client is the state of a sandbox whose namespace has load-balancing rules for VIPs.
type client struct {
	// departed holds the addresses of former backends to which the sandbox may still have connections that must be
	// ended. Feature.mu guards it.
	departed sys.Departed
	// seesSpread is true if the sandbox's rules depend on whether it is a cnm.Replica.
	seesSpread atomic.Bool

	// Only Feature.describe uses the following fields.

	// copies holds the sandbox's own version of each VIP group in which it may not use all backends: those with session
	// affinity, and, if it is a replica, those with a spread.
	copies map[*group]*netstate.BalancerGroup
	// replica is the one for which the copies were made.
	replica cnm.Replica
	// wasSticky is true if the last table had a service with session affinity, so that copies has its backend.
	wasSticky bool
}

// maxWriters is the maximum number of sandboxes whose VIP rules are written concurrently. A container that stalls its
// own nftables blocks one writer.
const maxWriters = 32

// wake queues an update of each sandbox's VIP rules. The update also deletes the sandbox's conntrack entries for the
// given addresses of former backends.
func (f *Feature) wake(sandboxes []string, departed sys.Departed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, id := range sandboxes {
		c := f.clients[id]
		if c == nil {
			c = &client{}
			f.clients[id] = c
		}
		c.departed.Add(departed)
		f.Core.Queue.Add(kindClient, id)
	}
}

// clientTime is the longest wait for containers to get their new VIP rules. A limit is needed because a container can
// stall its own nftables.
const clientTime = 5 * time.Second

// AwaitClients waits until the VIP rules of this host's containers in a network are up to date, for at most clientTime.
// It returns an error if some are not.
func (f *Feature) AwaitClients(ctx context.Context, networkID string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, clientTime)
	defer cancel()
	var sandboxes []string
	f.withCatalog(networkID, func(c *catalog) { // by now, the updates of the sandboxes' rules are queued
		if c != nil {
			sandboxes = sandboxesIn(f.Core.View(), networkID)
		}
	})
	for _, id := range sandboxes {
		if f.Core.Queue.Busy(kindClient, id) {
			f.Core.Queue.Wait(ctx, kindClient, id)
		}
		err = cmp.Or(err, ctx.Err(), f.Core.Queue.Err(kindClient, id))
	}
	return err
}

// writeVIPsLimited calls writeVIPs, for at most maxWriters sandboxes at a time.
func (f *Feature) writeVIPsLimited(ctx context.Context, sandboxID string) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case f.writers <- struct{}{}:
	}
	defer func() { <-f.writers }()
	return f.writeVIPs(ctx, sandboxID)
}

// writeVIPs installs the VIP rules of a sandbox's networks in the sandbox's namespace, and has the core keep them in
// place. It then ends the sandbox's connections to former backends.
func (f *Feature) writeVIPs(ctx context.Context, sandboxID string) error {
	var sb *cnm.Sandbox
	var departed sys.Departed // the former backends, which f.client moves here from the sandbox's state
	err := f.Core.Keep(ctx, core.Scope{Kind: kindClient, ID: sandboxID}, func(v *cnm.View) (core.Kept, error) {
		sb = v.Sandbox(sandboxID)

		var endpoints []*cnm.Endpoint
		if sb != nil && sb.NamespacePath() != "" {
			endpoints = v.Members(sandboxID)
		}
		c := f.client(sandboxID, sb, endpoints, &departed)
		if c == nil { // there are no rules to install or remove
			return core.Kept{}, nil
		}

		want, err := f.describe(ctx, v, sb, endpoints, c)
		departed.Reset = f.exceptServing(endpoints, departed.Reset)
		return core.InSandbox(sb, want), err
	})
	if err == nil && !departed.IsZero() {
		departed.HasGuest = sb.Tap != nil
		err = f.Container.Forget(ctx, sb.NamespacePath(), departed) // resets connections and deletes conntrack entries
	}

	if err == nil || sb == nil || errors.Is(err, cnm.NotFound) || f.Core.Ended(ctx, sandboxID) {
		return nil // success, or the container has just exited
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if c := f.clients[sandboxID]; c != nil { // give the former backends back, for the next attempt
		c.departed.Add(departed)
	}
	return cnm.Wrap(fmt.Sprintf("container %q", sb.ContainerID), err)
}

// client returns a sandbox's load-balancing state, or nil if the sandbox has no VIP rules to install or remove. It also
// moves the pending addresses of former backends from that state to *departed. The caller must delete the conntrack
// entries for those addresses.
func (f *Feature) client(id string, sb *cnm.Sandbox, own []*cnm.Endpoint, departed *sys.Departed) *client {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := f.clients[id]
	switch {
	case sb == nil || sb.NamespacePath() == "":
		delete(f.clients, id) // the sandbox was deleted, or has no namespace yet
		return nil
	case c == nil && !slices.ContainsFunc(own, func(ep *cnm.Endpoint) bool { return f.networks[ep.NetworkID] }):
		return nil
	case c == nil:
		c = &client{}
		f.clients[id] = c
	}
	*departed, c.departed = c.departed, sys.Departed{}
	departed.Released = slices.DeleteFunc(departed.Released, func(a netip.Addr) bool {
		return slices.ContainsFunc(own, func(ep *cnm.Endpoint) bool { return slices.Contains(cnm.Addresses(ep), a) })
	})
	return c
}

// exceptServing filters a list of former backends' addresses, dropping each address that a ready backend has reused.
// New connections to a reused address must not be reset. Old connections to it need no reset, because the new backend
// rejects their next segment itself, and checkSuspects makes them send one.
func (f *Feature) exceptServing(own []*cnm.Endpoint, addresses []netip.Addr) []netip.Addr {
	f.catalogMu.Lock()
	defer f.catalogMu.Unlock()
	return slices.DeleteFunc(addresses, func(address netip.Addr) bool {
		return slices.ContainsFunc(own, func(ep *cnm.Endpoint) bool { c := f.catalogs[ep.NetworkID]; return c != nil && c.serves(address) })
	})
}

// groupsOf returns the VIP groups of the endpoints' networks.
func (f *Feature) groupsOf(own []*cnm.Endpoint) (out []*group) {
	f.catalogMu.Lock()
	defer f.catalogMu.Unlock()
	for _, ep := range own {
		if c := f.catalogs[ep.NetworkID]; c != nil {
			out = append(out, c.groups[:]...)
		}
	}
	return slices.DeleteFunc(out, func(g *group) bool { return g == nil })
}

// describe returns a sandbox's load-balancing table. For a service with session affinity, the sandbox keeps its current
// backend, even if an earlier daemon process chose that backend.
func (f *Feature) describe(ctx context.Context, v *cnm.View, sb *cnm.Sandbox, own []*cnm.Endpoint, c *client) (out netstate.Balancers, err error) {
	var observed map[netip.Addr]netip.Addr
	groups := f.groupsOf(own)
	isSticky := slices.ContainsFunc(groups, (*group).sticky)
	if isSticky && !c.wasSticky {
		if observed, err = f.Container.Balanced(ctx, sb.NamespacePath()); err != nil {
			return out, err
		}
	}
	before := func(vip netip.Addr) netip.Addr {
		for _, g := range c.copies {
			if backends := g.Backends[vip]; len(backends) == 1 {
				return backends[0]
			}
		}
		return observed[vip]
	}

	var replica cnm.Replica
	c.seesSpread.Store(slices.ContainsFunc(groups, (*group).hasSpread))
	if c.seesSpread.Load() {
		replica = cnm.ReplicaOf(v, own)
	}

	copies := make(map[*group]*netstate.BalancerGroup)
	for _, g := range groups {
		switch {
		case !g.sticky() && (!g.hasSpread() || replica.Service == ""):
			out.Groups = append(out.Groups, withoutOwn(g.shared, own))
			continue
		case c.copies[g] != nil && replica.Equal(c.replica):
			copies[g] = c.copies[g]
		default:
			copies[g] = g.of(own, replica, before)
		}
		out.Groups = append(out.Groups, withoutOwn(copies[g], own))
	}

	if sb.Tap != nil {
		for i, g := range out.Groups {
			out.Groups[i] = withGuestAsBackend(g, own)
		}
	}

	c.copies, c.replica, c.wasSticky = copies, replica, isSticky
	return out, nil
}

// followReplicas rewrites the VIP rules of the containers for which a change may alter cnm.ReplicaOf, although it alters no
// VIP's backends: when a container gets or loses a host port, or a service's published ports change.
func (f *Feature) followReplicas(v *cnm.View, c *cnm.Change) {
	ids := c.SandboxIDs()
	for _, networkID := range republishedNetworks(c) {
		ids = append(ids, sandboxesIn(v, networkID)...)
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	for _, id := range ids {
		if known := f.clients[id]; known != nil && known.seesSpread.Load() {
			f.Core.Queue.Add(kindClient, id)
		}
	}
}

// republishedNetworks returns the IDs of the networks in which a service or a backend, on any host, has changed its published ports.
func republishedNetworks(c *cnm.Change) (ids []string) {
	for _, p := range c.Endpoints {
		if p.Was != nil && p.Is != nil && !slices.Equal(p.Was.IngressPorts, p.Is.IngressPorts) {
			ids = append(ids, p.Is.NetworkID)
		}
	}

	for _, p := range c.Elsewhere {
		for _, d := range cnm.ChangedRemotes(p) {
			if d.Was != nil && d.Is != nil && !slices.Equal(d.Was.Ports(), d.Is.Ports()) {
				ids = append(ids, p.Is.NetworkID)
			}
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}
