package membership

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
)

// keyRestored is the store key of the hosts that the last restore brought back. Its value maps each host's ID to the
// CRC of its host record. A host rewrites that record whenever it reaches the store again, so an unchanged one shows
// that the host has not been heard since.
const keyRestored = lineage.RestoredKey

// restoredHosts returns the entry for keyRestored.
func (b *Backup) restoredHosts() cnm.KeyValue {
	sums := make(map[string]uint32)
	for _, entry := range b.Records {
		if id, is := strings.CutPrefix(entry.Key, record.Hosts); is {
			sums[id] = crc32.ChecksumIEEE(entry.Value)
		}
	}
	value, _ := json.Marshal(sums) // cannot fail
	return cnm.KeyValue{Key: keyRestored, Value: value}
}

// unheard reports whether a host came from a backup, and has not reached the store since the restore.
func unheard(ctx context.Context, store cnm.Store, id string) (is bool, err error) {
	err = store.View(ctx, func(tx cnm.Tx) error {
		var sums map[string]uint32
		value, err := tx.Get(keyRestored)
		if err == nil {
			err = json.Unmarshal(value, &sums)
		}
		if err == nil {
			value, err = tx.Get(record.Hosts + id)
		}
		sum, listed := sums[id]
		is = err == nil && listed && sum == crc32.ChecksumIEEE(value)
		return err
	})
	if errors.Is(err, cnm.NotFound) {
		return false, nil
	}
	return is, err
}

// replaceRebuilt removes the host that a joining one was before it was rebuilt: one at the same, verified address that
// has not been heard since a restore. A worker's token replaces no administrator.
func (d *JoinServer) replaceRebuilt(ctx context.Context, store cnm.Store, id string, address netip.Addr, worker bool) error {
	admitted, err := Admissions(ctx, store)
	if err != nil {
		return err
	}
	for _, other := range admitted {
		if other.Address != address || other.ID == id || worker && !other.Worker {
			continue
		}
		if gone, err := unheard(ctx, store, other.ID); err != nil || !gone {
			return err
		}
		if err := d.RemoveHost(ctx, other.ID); err != nil {
			return err
		}
		d.log.Warn("removed a host of the backup, whose address a new host has taken", "host", other.Name, "address", address)
	}
	return nil
}
