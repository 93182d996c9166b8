package store

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Save writes the changed entries of the cluster table to this host's disk.
//
// This host acknowledges another host's release of an address only when no outdated copy of the table is left on disk.
// If the disk is full and such an acknowledgement is due, Save therefore deletes the on-disk copy until there is room.
func (t *Table) Save(ctx context.Context) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	t.mu.Lock()
	dirty, released, whole := t.dirty, maps.Clone(t.released), t.placesLive && t.hostsLive
	awaited := !maps.Equal(t.savedReleased, released)
	t.dirty = make(map[string][]byte)
	t.mu.Unlock()
	err := t.writeView(ctx, dirty, whole)
	if errors.Is(err, cnm.Exhausted) && whole && awaited {
		err = t.drop(ctx, dirty, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil || !t.dropped.IsZero() {
		maps.Copy(dirty, t.dirty)
		t.dirty = dirty
	}
	if err != nil {
		return cnm.Wrap("save the view of the cluster", err)
	}
	if awaited {
		t.savedReleased = released
		notify(t.wake) // the saved releases can now be acknowledged
	}
	return nil
}

// saveHosts saves the table for the watch of the host records. That watch also carries the other hosts' requests, so it waits at
// most saveHostsTime for the disk, and not at all while its previous write hangs. keepSaved then saves the changes later.
func (t *Table) saveHosts(ctx context.Context) {
	select {
	case t.hostsSaving <- struct{}{}:
	default:
		notify(t.unsaved)
		return
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { <-t.hostsSaving }()

		if t.Save(ctx) != nil {
			notify(t.unsaved) // keepSaved retries and logs the error
		}
	}()

	select {
	case <-done:
	case <-time.After(saveHostsTime):
	}
}

// awaitSavedHosts waits for the end of a write that saveHosts has stopped waiting for.
func (t *Table) awaitSavedHosts() {
	t.hostsSaving <- struct{}{}
	<-t.hostsSaving
}

// writeView saves the entries in the dirty map to this host's on-disk copy of the cluster store. The caller holds
// t.saving.
//
// The on-disk copy may have been deleted because the disk was full. In that case the dirty map holds all entries, the
// write is attempted only periodically, and a disk that is still full is not an error.
func (t *Table) writeView(ctx context.Context, dirty map[string][]byte, whole bool) error {
	dropped := !t.dropped.IsZero()
	if dropped {
		maps.DeleteFunc(dirty, func(_ string, value []byte) bool { return value == nil })
	}
	upToDate := len(dirty) == 0 && (!whole || t.savedWhole) // save even an empty table once
	backingOff := dropped && time.Since(t.dropped) < compareInterval
	if t.disk == nil || upToDate || backingOff {
		return nil
	}
	err := t.disk.Update(ctx, func(tx cnm.Tx) error { return saveView(tx, dirty, whole) })
	t.savedWhole = whole && err == nil
	switch {
	case !dropped:
	case errors.Is(err, cnm.Exhausted):
		t.dropped = time.Now()
		return nil
	// The disk is no longer reported as full. The entries may now be on disk even if the write failed, so stop treating
	// the on-disk copy as deleted.
	default:
		t.dropped = (time.Time{})
		if err == nil {
			t.log.Info("the view of the cluster is on disk again")
		}
	}
	return err
}

// drop frees disk space by deleting the saved copy of the cluster store. It adds the deleted entries to the dirty map,
// so that they are saved again later. The "full" parameter is the disk-full error that caused the call; drop returns
// that error if the deletion fails. The caller holds t.saving.
func (t *Table) drop(ctx context.Context, dirty map[string][]byte, full error) error {
	entries, err := deleteView(ctx, t.disk)
	for _, entry := range entries { // do this even if deleteView failed, because the deletion may still have been committed
		key := strings.TrimPrefix(entry.Key, keyView+"/")
		if _, changed := dirty[key]; !changed {
			dirty[key] = entry.Value
		}
	}
	if err != nil {
		return full
	}
	t.dropped = time.Now()
	notify(t.unsaved)
	t.log.Error("the view of the cluster was deleted from the full disk; after a reboot without quorum, this host would know no other hosts", "error", full)
	return nil
}

// saveView writes the table's changed entries (the dirty map) to the local store through tx. If the "whole" parameter is
// true, the saved copy is now complete, and saveView also writes its format version. Table.Load ignores a copy that has
// no format version.
func saveView(tx cnm.Tx, dirty map[string][]byte, whole bool) error {
	for _, key := range slices.Sorted(maps.Keys(dirty)) {
		before, err := get(tx, keyView+"/"+key)
		switch value := dirty[key]; {
		case err != nil || bytes.Equal(before, value):
		case value == nil:
			err = tx.Delete(keyView + "/" + key)
		default:
			err = tx.Put(keyView+"/"+key, value)
		}
		if err != nil {
			return err
		}
	}
	if !whole {
		return nil
	}
	return put(tx, keyView, count{Schema: viewVersion})
}

// keepSaved saves the table to disk soon after each change, and once more when ctx is done.
func (t *Table) keepSaved(ctx context.Context) {
	var again <-chan time.Time
	for failing := false; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-t.unsaved:
		case <-again:
		}
		select {
		case <-ctx.Done():
		case <-time.After(saveTime):
		}
		err := t.Save(context.WithoutCancel(ctx))
		if err != nil && !failing {
			t.log.Error("after a restart without quorum, this host would know other hosts as they were earlier", "error", err)
		}
		t.saving.Lock()
		if failing, again = err != nil, nil; failing || !t.dropped.IsZero() {
			again = time.After(compareInterval)
		}
		t.saving.Unlock()
	}
}

// Discard deletes the saved copy of the table from disk, and stops further saves. It is for a host that leaves the
// cluster.
func (t *Table) Discard(ctx context.Context) error {
	t.saving.Lock()
	defer t.saving.Unlock()
	disk := t.disk
	if disk == nil {
		return nil
	}
	t.disk = nil
	_, err := deleteView(ctx, disk)
	return err
}

// deleteView deletes the saved copy of the table from disk, and returns its entries.
func deleteView(ctx context.Context, disk cnm.Store) (entries []cnm.KeyValue, err error) {
	err = disk.Update(ctx, func(tx cnm.Tx) (err error) {
		entries, err = tx.List(keyView + "/")
		for _, entry := range entries {
			err = errors.Join(err, tx.Delete(entry.Key))
		}
		return errors.Join(err, tx.Delete(keyView))
	})
	return entries, err
}
