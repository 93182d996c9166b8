package store

import (
	"context"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// AwaitRoom blocks until this host may join the cluster, or until ctx is done. Call it before Run.
//
// The host may join if the store already has the host's record, or if the number of hosts is below the maximum given in
// the "most" parameter. Hosts that start at the same moment can exceed the maximum together. While the cluster is full,
// the Table reports an outage and all its writes fail.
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
			pause = intervals.Get().Heartbeat
			if t.refusal.Swap(&refusal) == nil {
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
