package store

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// VerifiedAddress returns the IP address that the cluster's CA verified for a host, or the zero Addr if there is none.
// A worker can put any address in its host record, but cannot freely choose its verified address. A cluster with an
// external store has no workers and verifies no addresses. In such a cluster, the result is the address in the host
// record.
func (t *Table) VerifiedAddress(ctx context.Context, id string) (address netip.Addr, err error) {
	err = t.store.View(ctx, func(tx cnm.Tx) error {
		admissions, err := tx.List(cluster.Admissions)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(admissions, func(e cnm.KeyValue) bool { return e.Key == cluster.Admissions+id }); i >= 0 {
			var admission cluster.Admission
			err = json.Unmarshal(admissions[i].Value, &admission)
			address = admission.Address
			return err
		}
		for _, h := range t.Others() {
			if h.ID == id && len(admissions) == 0 {
				address = h.Address
			}
		}
		return nil
	})
	return address, err
}
