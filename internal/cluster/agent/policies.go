package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// updateTime is how long a container's start waits for this host to apply the cluster store's policies.
const updateTime = 10 * time.Second

func (a *Agent) isWorker() bool {
	c := a.core.View().Cluster()
	return c != nil && c.Worker
}

// changePolicies schedules the write of a network's policies to the cluster store. The write is deferred to the end of
// the commit, because later stages of the commit assign numbers to the policies, and may reject them.
func (a *Agent) changePolicies(u *undo.Stack, c *cnm.Change, p cnm.Pair[cnm.Network]) {
	if !a.isWorker() { // the store will refuse a worker's change, which must not outlast a crash either
		cnm.RecordPolicyChanges(p.Was, p.Is, time.Now())
	}

	// If the process dies before the write, this outbox message makes the next run complete it.
	m := &cnm.Message{Claim: cnm.ClaimPolicies, Network: &cnm.Network{ID: p.Is.ID, Name: p.Is.Name, PolicyRevision: p.Is.PolicyRevision}}
	c.Messages = append(c.Messages, cnm.Pair[cnm.Message]{Is: m})
	c.BeforePublish(func(ctx context.Context) error { // the commit's last step that can still roll it back
		if err := a.Table.ChangePolicies(ctx, p.Was.PolicyRevision, p.Is); err != nil {
			return err
		}

		u.Push("roll back the policies on other hosts", func(ctx context.Context) error {
			reverted := *p.Was
			cnm.RecordPolicyChanges(p.Is, &reverted, time.Now())
			return a.Table.ChangePolicies(ctx, p.Is.PolicyRevision, &reverted)
		})
		c.AfterPublish(func() { a.options.Outbox.Drop(ctx, m) })
		return nil
	})
}

// syncPolicies applies the cluster store's policies of a network. Changes that the store has lost stay in effect, and an
// administrator host writes them to the store again.
func (a *Agent) syncPolicies(ctx context.Context, id string) error {
	var stored, merged *cnm.Network
	var lostChanges []string
	err := a.core.TakePolicies(ctx, id, func(own *cnm.Network) (_ *cnm.Network, err error) {
		if stored, err = a.Table.ReadNetwork(ctx, id); stored == nil {
			return nil, err
		}
		merged, lostChanges = cnm.MergePolicies(own, stored)
		return merged, nil
	})
	storeHasAllChanges := merged == stored // MergePolicies returns stored itself if it adds nothing
	if err != nil || storeHasAllChanges || a.isWorker() {
		return unlessDeleted(id, err)
	}

	if err := a.Table.ChangePolicies(ctx, stored.PolicyRevision, merged); err != nil {
		return err
	}
	if len(lostChanges) > 0 {
		a.options.Log.Warn("the cluster store had lost policy changes, which this host has published again", "changes", lostChanges)
	}
	return nil
}

// fetchAndApplyPolicies reads a network's policies from the cluster store, and applies them on this host before the
// change c starts a container in the network. It does nothing if the network's record is missing or cannot be decoded.
func (a *Agent) fetchAndApplyPolicies(ctx context.Context, c *cnm.Change, id string) error {
	own := a.core.View().Network(id)
	stored, err := a.Table.ReadPolicies(ctx, id)
	if stored == nil {
		return err
	}
	return a.requirePolicies(ctx, c, own, stored)
}

// requirePolicies brings a network's policies up to date before the change c starts a container in it. own is this
// host's record of the network, and stored is the cluster store's. The caller must have read own first.
func (a *Agent) requirePolicies(ctx context.Context, c *cnm.Change, own, stored *cnm.Network) error {
	if own == nil || cnm.HasStoredPolicies(own, stored) {
		return nil
	}

	// If c edits the network too, that edit is based on the outdated policies.
	editsNetwork := func(p cnm.Pair[cnm.Network]) bool { return p.Is != nil && p.Is.ID == own.ID }
	if slices.ContainsFunc(c.Networks, editsNetwork) {
		return cnm.E("", cnm.Conflict, errors.New("another host has just changed the network's policies; try again"))
	}

	// This takes the network's lock after the sandbox's, against the usual order. The timeout ends a deadlock with a repair.
	ctx, cancel := context.WithTimeout(ctx, updateTime)
	defer cancel()

	err := a.core.TakePolicies(ctx, own.ID, func(current *cnm.Network) (_ *cnm.Network, err error) {
		changedMeanwhile := !cnm.SamePolicies(current, own)
		if changedMeanwhile && !cnm.HasStoredPolicies(current, stored) { // stored may be outdated too, so reread it
			if stored, err = a.Table.ReadNetwork(ctx, own.ID); stored == nil {
				return nil, err
			}
		}
		merged, _ := cnm.MergePolicies(current, stored)
		return merged, nil
	})
	a.core.Queue.Add(local.KindNetworks, "") // the watch may already have reported a later state, as after a restore
	return cnm.Wrap(fmt.Sprintf("apply the current policies of network %q", own.Name), err)
}

// UnpublishedPolicies describes the policy changes that this host enforces, but that the cluster store has lost.
func (a *Agent) UnpublishedPolicies(ctx context.Context) (changes []string, err error) {
	for id, cached := range a.Table.Networks() {
		own := a.core.View().Network(id)
		if own == nil || cached == nil || cnm.SamePolicies(own, cached) {
			continue
		}

		// The cache may merely lag behind, so confirm the difference with the store.
		stored, err := a.Table.ReadNetwork(ctx, id)
		if err != nil {
			return nil, err
		}
		if stored != nil {
			_, lost := cnm.MergePolicies(own, stored)
			changes = append(changes, lost...)
		}
	}
	slices.Sort(changes)
	return changes, nil
}
