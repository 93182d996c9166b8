package core

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// ofSelf returns the lock of this host's own record (cnm.Self), which also guards the links that overlay networks
// share.
func ofSelf() Lock { return Lock{kind: selfLock, Subject: "this host's tunnels"} }

func lockSelfAndTunneled(v *cnm.View) []Lock {
	locks := []Lock{ofSelf()}
	for _, n := range v.Tunneled() {
		locks = append(locks, OfNetwork(n))
	}
	return locks
}

// lockForRepair returns a function that lists the locks needed to repair a network. The list has the network's own lock.
// For an overlay network it also has the lock of cnm.Self, which guards the links that overlay networks share.
func lockForRepair(networkID string) func(*cnm.View) []Lock {
	return func(v *cnm.View) []Lock {
		locks := lockNetwork(networkID)(v)
		if n := v.Network(networkID); n != nil && n.TunnelID != 0 {
			locks = append(locks, ofSelf())
		}
		return locks
	}
}

// selfChange returns a change that applies the edit callback to a copy of this host's own record.
func selfChange(v *cnm.View, edit func(*cnm.Self)) *cnm.Change {
	was := v.Self()
	is := *was
	edit(&is)
	return &cnm.Change{Self: cnm.Pair[cnm.Self]{Was: was, Is: &is}}
}

// Hostname returns the current name of this host.
func (c *Core) Hostname() (string, error) { return c.host.Hostname() }

// LoadSelf sets fields of this host's own record while the engine opens. It changes neither the store nor the kernel.
func (c *Core) LoadSelf(edit func(*cnm.Self)) { c.records.Put(selfChange(c.View(), edit)) }

// SetSelf commits a change to this host's own record (its keys, ingress tunnels or IPsec SAs), and writes the given
// entries to the store in the same transaction. The callback gets a shallow copy of the record, so it must only assign
// fields. If the commit fails, the record is unchanged.
func (c *Core) SetSelf(ctx context.Context, edit func(*cnm.Self), entries ...cnm.KeyValue) error {
	_, err := c.Do(ctx, Operation{Locks: lock(ofSelf()), Edit: func(v *cnm.View) (_ *cnm.Change, err error) {
		change := selfChange(v, edit)
		if change.Entries, err = c.entryPairs(ctx, entries); err != nil || (len(change.Entries) == 0 && reflect.DeepEqual(change.Self.Was, change.Self.Is)) {
			return nil, err
		}
		return change, nil
	}})
	return err
}

// RepairWithSelf commits a change to this host's own record, like [Core.SetSelf]. In addition, it reads the kernel's
// actual state and repairs every overlay network in the same commit.
func (c *Core) RepairWithSelf(ctx context.Context, edit func(*cnm.Self), entries ...cnm.KeyValue) error {
	defer c.underWay.follow()()
	var readErr error
	err := c.repairOne(ctx, &Repair{}, &observation{}, lockSelfAndTunneled, func(v *cnm.View) *cnm.Change {
		change := selfChange(v, edit)
		if change.Entries, readErr = c.entryPairs(ctx, entries); readErr != nil {
			return nil
		}
		for _, n := range v.Tunneled() {
			change.Networks = append(change.Networks, cnm.Pair[cnm.Network]{Was: n, Is: n})
		}
		return change
	})
	return errors.Join(readErr, err)
}

// SetUnderlay commits a new underlay address or MTU of this host, and stores the given entries. Containers are updated
// afterwards, in the background.
//
// The real address or MTU has already changed, so the host's record (cnm.Self) is updated even if the commit fails. Each
// network is then repaired in the background. An error therefore means only that the entries may not be stored.
func (c *Core) SetUnderlay(ctx context.Context, edit func(*cnm.Self), entries ...cnm.KeyValue) error {
	commit := c.RepairWithSelf
	if pair := selfChange(c.View(), edit).Self; pair.Is.SameLinks(pair.Was) {
		commit = c.SetSelf
	}
	// Ignore cancellation: stopping halfway would leave two MTUs in one network.
	err := commit(context.WithoutCancel(ctx), edit, entries...)
	if err == nil {
		return nil
	}
	_, learnErr := c.Do(ctx, Operation{Locks: lock(ofSelf()), Edit: func(v *cnm.View) (*cnm.Change, error) {
		change := selfChange(v, edit)
		c.Learn(change)
		c.queueStale(change, change.Self.Was)
		return nil, nil
	}})
	return errors.Join(err, learnErr)
}

// KeepWithSelf calls [Core.Keep] while holding the lock of this host's record (cnm.Self). Use it for kernel state on
// this host's tunnel links, such as WireGuard peers: the lock prevents a commit from replacing those links meanwhile. A
// commit that changes Self already holds the lock, and calls Keep directly.
func (c *Core) KeepWithSelf(ctx context.Context, s Scope, describe func(*cnm.View) (Kept, error)) error {
	release, err := c.locks.acquire(ctx, true, []Lock{ofSelf()})
	if err != nil {
		return err
	}
	defer release()
	return c.Keep(ctx, s, describe)
}

// entryPairs pairs each new entry with its current value in the store, and omits the entries that are unchanged.
func (c *Core) entryPairs(ctx context.Context, entries []cnm.KeyValue) (pairs []cnm.Pair[cnm.KeyValue], err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	err = c.store.View(ctx, func(tx cnm.Tx) error {
		for _, entry := range entries {
			switch value, err := tx.Get(entry.Key); {
			case errors.Is(err, cnm.NotFound):
				pairs = append(pairs, cnm.Pair[cnm.KeyValue]{Is: &entry})
			case err != nil:
				return err
			case !slices.Equal(value, entry.Value):
				pairs = append(pairs, cnm.Pair[cnm.KeyValue]{Was: &cnm.KeyValue{Key: entry.Key, Value: value}, Is: &entry})
			}
		}
		return nil
	})
	return pairs, err
}
