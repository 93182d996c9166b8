package rig

import (
	"context"
	"errors"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
)

// SetDiskFull fills the host's disk, or frees space. Like the real store, a full one commits only transactions that add no bytes.
func (h *Host) SetDiskFull(full bool) { h.diskFull.Store(full) }

// DiskFull reports whether the host's disk is full.
func (h *Host) DiskFull() bool { return h.diskFull.Load() }

// Snapshot copies the host's records, and returns a function that cuts the power and puts the copy back.
func (h *Host) Snapshot() (revert func()) {
	t, saved := h.cluster.T, memory.New()
	t.Helper()
	err := h.disk.View(t.Context(), func(from cnm.Tx) error {
		entries, err := from.List("")
		return errors.Join(err, saved.Update(t.Context(), func(to cnm.Tx) (err error) {
			for _, entry := range entries {
				err = errors.Join(err, to.Put(entry.Key, entry.Value))
			}
			return err
		}))
	})
	if err != nil {
		t.Fatalf("snapshot of %s: %v", h, err)
	}
	return func() {
		h.PowerOff()
		h.disk = saved
	}
}

// disk is a host's local store as one process sees it.
type disk struct {
	cnm.Store
	process *process
}

// Update implements cnm.Store.
func (d disk) Update(ctx context.Context, fn func(cnm.Tx) error) error {
	if err := d.process.check(); err != nil {
		return err
	}
	d.process.host.diskWrites.Add(1)
	if !d.process.host.DiskFull() {
		return d.Store.Update(ctx, fn)
	}
	return d.Store.Update(ctx, func(tx cnm.Tx) error {
		measured := &measuredTx{Tx: tx}
		if err := fn(measured); err != nil || measured.growth <= 0 {
			return err
		}
		return cnm.E("write store", cnm.Exhausted, syscall.ENOSPC)
	})
}

// Close implements cnm.Store. The records outlive the process.
func (disk) Close() error { return nil }

// measuredTx counts the bytes of keys and values that a transaction adds.
type measuredTx struct {
	cnm.Tx
	growth int
}

func (t *measuredTx) discount(key string) {
	if old, err := t.Get(key); err == nil {
		t.growth -= len(key) + len(old)
	}
}

// Put implements cnm.Tx.
func (t *measuredTx) Put(key string, value []byte) error {
	t.discount(key)
	t.growth += len(key) + len(value)
	return t.Tx.Put(key, value)
}

// Delete implements cnm.Tx.
func (t *measuredTx) Delete(key string) error {
	t.discount(key)
	return t.Tx.Delete(key)
}
