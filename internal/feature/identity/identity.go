// Package identity is the feature that keeps names unique: network names, endpoint names within a network, and
// container IDs. It also prevents the deletion of a network that has endpoints.
package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// Feature keeps names and IDs unique. It implements [cnm.Feature].
type Feature struct {
	claims  *Claims
	drivers *providers.Set
}

// New returns the feature. claims may be shared with other features.
func New(claims *Claims, drivers *providers.Set) *Feature {
	return &Feature{claims, drivers}
}

// ofName and the following functions return the keys under which records claim their names.
func ofName(n *cnm.Network) string       { return "name/" + n.Name }
func ofID(n *cnm.Network) string         { return "id/" + n.ID }
func ofDriver(n *cnm.Network) string     { return "driver/" + n.Driver }
func ofUse(networkID string) string      { return "use/" + networkID }
func ofContainer(s *cnm.Sandbox) string  { return "container/" + s.ContainerID }
func ofEndpoint(ep *cnm.Endpoint) string { return "endpoint/" + ep.NetworkID + "/" + ep.Name }

func (f *Feature) single(n *cnm.Network) bool { return f.drivers.PlanOf(n).Single }

// Reserve claims the names and IDs of new or renamed records. It rejects duplicates, and the deletion of a network that is
// in use. If a deleted endpoint still holds a claim, Reserve waits for it. That can take a while, because the endpoint's
// addresses are released first, possibly by a slow plugin.
func (f *Feature) Reserve(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change) error {
	for _, p := range c.Networks {
		if err := f.network(ctx, u, v, c, p); err != nil {
			return c.About(cmp.Or(p.Is, p.Was).ID, err)
		}
	}
	for _, p := range c.Sandboxes {
		if p.Was == nil && !f.claims.Take(u, ofContainer(p.Is)) {
			return cnm.E("", cnm.Exists, errors.New("the container has a sandbox already; choose another id, or delete that first"))
		}
	}
	for _, p := range c.Endpoints {
		if err := f.endpoint(ctx, u, v.With(c), p); err != nil {
			return c.About(cmp.Or(p.Is, p.Was).ID, err)
		}
		if keys := freedBy(p); len(keys) > 0 {
			c.BeforePublish(func(context.Context) error {
				for _, key := range keys {
					f.claims.Leave(u, key)
				}
				return nil
			})
		}
	}
	return nil
}

// freedBy returns the keys that the deletion or renaming of an endpoint frees.
func freedBy(p cnm.Pair[cnm.Endpoint]) []string {
	switch {
	case p.Is == nil:
		return []string{ofEndpoint(p.Was), ofUse(p.Was.NetworkID)}
	case p.Was != nil && p.Was.Name != p.Is.Name:
		return []string{ofEndpoint(p.Was)}
	}
	return nil
}

func (f *Feature) network(ctx context.Context, u *undo.Stack, v *cnm.View, c *cnm.Change, p cnm.Pair[cnm.Network]) error {
	switch {
	case p.Is == nil:
		if f.single(p.Was) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("the network of driver %q cannot be deleted", p.Was.Driver))
		}
		use, deleted := ofUse(p.Was.ID), len(c.DeletedFrom(p.Was.ID))
		if err := f.claims.Await(ctx, use, deleted); err != nil {
			return err
		}
		if !f.claims.Take(u, use) && !f.claims.TakeOver(u, use, deleted) {
			if p.Was.ConfigOnly {
				return cnm.E("", cnm.Forbidden, fmt.Errorf("networks %q have their settings from it; delete them first", users(v, p.Was)))
			}
			var names []string
			for _, ep := range v.EndpointsOf(p.Was.ID) {
				if !v.IsHostAccess(ep) {
					names = append(names, ep.Name)
				}
			}
			if len(names) == 0 { // an endpoint is being created
				names = f.claims.Under(ofEndpoint(&cnm.Endpoint{NetworkID: p.Was.ID}))
			}
			return &cnm.ActiveEndpointsError{Name: p.Was.Name, ID: p.Was.ID, Endpoints: names}
		}
	case p.Was != nil || c.Repair:
	case !f.claims.Take(u, ofName(p.Is)):
		return cnm.NetworkNameError(p.Is.Name)
	case !f.claims.Take(u, ofID(p.Is)):
		return cnm.E("", cnm.Exists, fmt.Errorf("id %q: already in use by a network; choose another or omit it", p.Is.ID))
	case f.single(p.Is) && !f.claims.Take(u, ofDriver(p.Is)):
		return cnm.E("", cnm.Forbidden, fmt.Errorf("driver %q: allows only one network, which already exists", p.Is.Driver))
	default:
		// Mark the config-only network as in use, if it exists here. This host's copy of another host's network already
		// includes the settings, so the config-only network may be missing.
		if from := settings(v, p.Is); from != nil && !f.claims.Use(u, ofUse(from.ID)) {
			return cnm.ErrNoSuchNetwork(from.Name)
		}
	}
	return nil
}

// settings returns the config-only network that n takes its settings from, or nil.
func settings(v *cnm.View, n *cnm.Network) *cnm.Network {
	if n.ConfigFrom == "" {
		return nil
	}
	if from := v.NetworkByName(n.ConfigFrom); from != nil && from.ConfigOnly {
		return from
	}
	return nil
}

// users returns the names of the networks that take their settings from the given config-only network.
func users(v *cnm.View, from *cnm.Network) (names []string) {
	for _, n := range v.Networks() {
		if n.ConfigFrom == from.Name {
			names = append(names, n.Name)
		}
	}
	return names
}

func (f *Feature) endpoint(ctx context.Context, u *undo.Stack, after *cnm.View, p cnm.Pair[cnm.Endpoint]) error {
	if p.Is == nil || (p.Was != nil && p.Was.Name == p.Is.Name) {
		return nil
	}
	if err := f.claims.Await(ctx, ofEndpoint(p.Is), 0); err != nil {
		return err
	}
	n := after.Network(p.Is.NetworkID)
	if p.Was == nil && (n == nil || !f.claims.Use(u, ofUse(p.Is.NetworkID))) {
		gone := &cnm.UnknownNetworkError{ID: p.Is.NetworkID}
		if n != nil {
			gone.Name = n.Name
		}
		return gone
	}
	if !f.claims.Take(u, ofEndpoint(p.Is)) {
		return cnm.E("", cnm.Exists, errors.New("an endpoint with that name already exists in the network; choose another name or delete it"))
	}
	if p.Was != nil {
		return nil
	}
	if other := SameMAC(after, n, p.Is); other != "" {
		return cnm.E("", cnm.Exists, fmt.Errorf("MAC address %q: in use by %s; choose another or omit it", p.Is.MAC, other))
	}
	return nil
}

// Load claims the names of the records that were loaded from the store. If two records have the same name, both records
// are kept.
func (f *Feature) Load(v *cnm.View) {
	var u undo.Stack // never rolled back, so the names stay reserved
	for _, n := range v.Networks() {
		f.claims.Take(&u, ofName(n))
		f.claims.Take(&u, ofID(n))
		if f.single(n) {
			f.claims.Take(&u, ofDriver(n))
		}
		if from := settings(v, n); from != nil {
			f.claims.Use(&u, ofUse(from.ID))
		}
	}
	for _, sb := range v.Sandboxes() {
		f.claims.Take(&u, ofContainer(sb))
	}
	for _, ep := range v.Endpoints() {
		f.claims.Use(&u, ofUse(ep.NetworkID))
		f.claims.Take(&u, ofEndpoint(ep))
	}
}

// Parts returns nothing: names need no kernel state.
func (f *Feature) Parts(*cnm.View, *cnm.Change) ([]netstate.Part, error) { return nil, nil }

// Follow frees the names and IDs of deleted records, and the old names of renamed endpoints.
func (f *Feature) Follow(_ context.Context, v *cnm.View, c *cnm.Change) {
	for _, p := range c.Endpoints {
		for _, key := range freedBy(p) {
			f.claims.Release(key)
		}
	}
	for _, p := range c.Sandboxes {
		if p.Is == nil {
			f.claims.Drop(ofContainer(p.Was))
		}
	}
	for _, p := range c.Networks {
		if p.Is != nil {
			continue
		}
		f.claims.Drop(ofName(p.Was))
		f.claims.Drop(ofID(p.Was))
		f.claims.Drop(ofUse(p.Was.ID))
		if from := settings(v, p.Was); from != nil {
			f.claims.Drop(ofUse(from.ID))
		}
		if f.single(p.Was) {
			f.claims.Drop(ofDriver(p.Was))
		}
	}
}
