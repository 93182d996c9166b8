package store

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// ReclaimServices saves the services of a host that has lost local records. Call it before Run, which would delete them
// from the store like the host's lost containers. It marks them as transferred to this host, which then adopts them
// again. It does nothing without a loss, and otherwise blocks until the store has answered or ctx is done.
func (t *Table) ReclaimServices(ctx context.Context) {
	if len(t.local.Core.Losses()) == 0 {
		return
	}
	for {
		err := t.markLostServices(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if errors.Is(err, cnm.Forbidden) { // a worker has only implied services, which their backends create again
			t.log.Warn("cannot take this host's lost services back from the cluster store", "error", err)
			return
		}
		t.disconnected(err)
		if backoff.Sleep(ctx, recheckTime) != nil {
			return
		}
	}
}

func (t *Table) markLostServices(ctx context.Context) error {
	places, err := t.list(ctx, keyEndpoint)
	if err != nil {
		return err
	}
	lost := func(key string, p *cluster.RemoteEndpoint) bool {
		return p.Node == t.Node && p.Service && !p.HandedOver && t.local.Core.View().Endpoint(idOf(key)) == nil
	}
	for _, entry := range places {
		if p, _ := record.Decode[cluster.RemoteEndpoint](entry.Value); p == nil || !lost(entry.Key, p) {
			continue
		}
		err := t.store.Update(ctx, func(tx cnm.Tx) error {
			p, err := getPlace(tx, entry.Key)
			if p == nil || !lost(entry.Key, &p.RemoteEndpoint) {
				return err
			}
			return p.edit(tx, func(p *cluster.RemoteEndpoint) { p.HandedOver = true })
		})
		if err != nil {
			return err
		}
	}
	return nil
}
