package core

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file holds the part of a repair that deletes: sandboxes without a namespace, and kernel objects without a record.

// deleteDead deletes each sandbox whose namespace is gone, and each sandbox for which r.Keep returns false. The
// sandboxes' endpoints are deleted too.
func (c *Core) deleteDead(ctx context.Context, r *Repair) error {
	var errs []error
	for _, sb := range c.View().Sandboxes() {
		wanted := r.Keep == nil || r.Keep(sb)
		kind := sb.Namespace.Kind
		if kind == cnm.HostNamespace || (wanted && !sb.Namespace.Entered()) {
			continue
		}
		alive, err := Alive(ctx, c.host.Namespaces(), sb.Namespace)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if (alive && wanted) || !r.Note(OfSandbox(sb).Subject, "delete: its namespace is gone, or it is no longer wanted") {
			continue
		}
		c.log.Info("delete sandbox", "container", sb.ContainerID, "namespace alive", alive)
		if err := c.DeleteSandbox(ctx, sb.ID); err != nil && !errors.Is(err, cnm.NotFound) {
			errs = append(errs, cnm.Wrap("delete "+OfSandbox(sb).Subject, err))
		}
	}
	return joinKinds(errs)
}

// sweep deletes kernel objects that are marked as ours but have no record. It skips the objects of records that are
// being changed, or were changed while the kernel was being read.
func (c *Core) sweep(ctx context.Context, observed []netstate.Part, since func() map[string]bool, r *Repair) error {
	known, whole := c.wantedOwners()
	changed := since()
	whole = whole && !changed[cnm.SelfOwner] // keep the shared links if a commit of this host's record (Self) may be replacing them
	maps.Copy(known, changed)
	if slices.ContainsFunc(observed, func(p netstate.Part) bool { return strings.HasPrefix(p.Owner, netstate.Unmarked) }) {
		c.claimUnmarked(known)
	}
	var garbage []netstate.Part
	for _, p := range observed {
		shared := !whole && OwnerID("parent", p.Owner) != ""
		// While any operation is running, keep untagged links: the operation may have just created them.
		made := len(changed) > 0 && strings.HasPrefix(p.Owner, netstate.Unmarked)
		if p.Owner != "" && !known[p.Owner] && !shared && !made {
			garbage = append(garbage, p)
		}
	}
	changes := netstate.Diff(garbage, nil)
	if len(changes) == 0 {
		return nil
	}
	r.note("what has no record", changes)
	if r.DryRun {
		return nil
	}
	c.log.Info("delete what has no record", "changes", changes.String())
	return c.host.Apply(ctx, changes)
}

// claimUnmarked keeps the sweep from deleting host links that are still wanted but have lost the alias that marks them
// as ours. For each wanted host link, it adds the owner tag netstate.Unmarked+name to the "known" set.
func (c *Core) claimUnmarked(known map[string]bool) {
	v := c.View()
	parts, _ := c.Parts(v, All(v)) // on error, unmarked links are deleted and created again
	for _, p := range parts {
		for _, l := range p.Links {
			if p.Namespace == "" {
				known[netstate.Unmarked+l.Name] = true
			}
		}
	}
}

// wantedOwners returns the owner tags of all desired kernel state, including those of running operations. The second
// result is false if some network's state cannot be computed; the tags of shared links may then be missing.
func (c *Core) wantedOwners() (known map[string]bool, whole bool) {
	known, whole = c.underWay.owners(), true
	v := c.View()
	for _, n := range v.Networks() {
		known[n.Owner()] = true
		parts, err := c.Parts(v, &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Was: n, Is: n}}})
		whole = whole && err == nil
		for _, p := range parts {
			known[p.Owner] = true
		}
	}
	for _, sb := range v.Sandboxes() {
		known[sb.Owner()] = true
		for _, ep := range v.Members(sb.ID) {
			known[ep.Owner()] = true
		}
	}
	return known, whole
}
