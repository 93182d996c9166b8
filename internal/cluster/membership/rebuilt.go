package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/cluster"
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

// unheard returns the records of the hosts that came from a backup, and have not reached the store since.
func unheard(ctx context.Context, store cnm.Store) (out []cluster.Host, err error) {
	err = store.View(ctx, func(tx cnm.Tx) error {
		var sums map[string]uint32
		value, err := tx.Get(keyRestored)
		if err == nil {
			err = json.Unmarshal(value, &sums)
		}
		var hosts []cnm.KeyValue
		if err == nil {
			hosts, err = tx.List(record.Hosts)
		}
		out = nil
		for _, entry := range hosts {
			var h cluster.Host
			_ = json.Unmarshal(entry.Value, &h) // its admission may still have the address
			h.ID = strings.TrimPrefix(entry.Key, record.Hosts)
			if sum, listed := sums[h.ID]; listed && sum == crc32.ChecksumIEEE(entry.Value) {
				out = append(out, h)
			}
		}
		return err
	})
	if errors.Is(err, cnm.NotFound) {
		return nil, nil
	}
	return out, err
}

// replaceRebuilt removes the host that a joining one was before it was rebuilt: one at the same, verified address that
// has not been heard since a restore. A worker's token replaces no administrator.
func (d *JoinServer) replaceRebuilt(ctx context.Context, store cnm.Store, id string, address netip.Addr, worker bool) error {
	hosts, err := unheard(ctx, store)
	if err != nil || len(hosts) == 0 {
		return err
	}
	admitted, err := Admissions(ctx, store)
	if err != nil {
		return err
	}
	for _, other := range hosts {
		// RemoveHost deletes the admission record first. If a host has none, an earlier join was interrupted while removing it.
		admission, has := admitted[other.ID]
		outranksToken := has && worker && !admission.Worker
		if cmp.Or(admission.Address, other.Address) != address || other.ID == id || outranksToken {
			continue
		}
		if err := d.RemoveHost(ctx, other.ID); err != nil {
			return err
		}
		d.log.Warn("removed a host of the backup, whose address a new host has taken", "host", other.Name, "address", address)
	}
	return nil
}
