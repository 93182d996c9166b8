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

// EditNameClaims replaces Network.NameClaims with the result of edit on all hosts.
func (c *Core) EditNameClaims(ctx context.Context, id string, edit func(cnm.NameClaims) (cnm.NameClaims, error)) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) error {
		edited, err := edit(draft.NameClaims)
		if err == nil && !edited.Equal(draft.NameClaims) {
			draft.NameClaims = edited
			draft.PolicyRevision++
		}
		return err
	})
}
