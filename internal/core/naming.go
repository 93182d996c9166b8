package core

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file edits the fields of a network that decide which containers get their names.

// SetSuperseded replaces an owner's entries in Network.Superseded on all hosts.
func (c *Core) SetSuperseded(ctx context.Context, id, owner string, own []cnm.Supersession) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) error {
		all := slices.DeleteFunc(slices.Clone(draft.Superseded), func(s cnm.Supersession) bool { return s.Owner == owner })
		all = append(all, own...)
		slices.SortStableFunc(all, func(a, b cnm.Supersession) int { return strings.Compare(a.Owner, b.Owner) })

		if !cnm.SameSupersessions(all, draft.Superseded) {
			draft.Superseded = all
			draft.PolicyRevision++
		}
		return nil
	})
}

// EditNames lets edit replace the fields NameClaims, KeptNames and Holds of a network, on all hosts.
func (c *Core) EditNames(ctx context.Context, id string, edit func(draft *cnm.Network) error) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) error {
		before := *draft
		err := edit(draft)
		if !cnm.SamePolicies(&before, draft) {
			draft.PolicyRevision++
		}
		return err
	})
}
