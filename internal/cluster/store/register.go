package store

import (
	"context"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// AwaitRoom waits until the store has this host's record or the cluster has room for another host, or until ctx is
// done. The most argument is the maximum number of hosts. Call it before Run. While the cluster is full, the table
// reports that as an outage, and all writes fail. Hosts that start at the same moment can exceed the limit together.
func (t *Table) AwaitRoom(ctx context.Context, most int) {
	defer t.refusal.Store(nil)
	for {
		var refusal error
		err := t.store.View(ctx, func(tx cnm.Tx) error {
			if own, err := get(tx, keyHost+t.Node); own != nil || err != nil {
				return err
			}
			hosts, err := tx.List(keyHost)
			refusal = cnm.Wrap("join the cluster", cluster.CheckRoom(len(hosts), most))
			return err
		})
		pause := recheckTime
		switch {
		case ctx.Err() != nil, err == nil && refusal == nil:
			return
		case err != nil:
			t.disconnected(err)
		default:
			if pause = intervals.Get().Heartbeat; t.refusal.Swap(&refusal) == nil {
				t.log.Error("this host stays out of the cluster until the cluster has room for it", "error", refusal)
			}
			t.noteOutage(refusal)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}
