package main

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

const (
	// spaceCheck is how often the database size is checked. The check needs no I/O.
	spaceCheck = time.Second
	// reclaimTime is the timeout for checking the database size and, if necessary, reclaiming space. Reclaiming space
	// needs an etcd quorum.
	reclaimTime = time.Minute
)

// keepSpace keeps the member's database below the quota until ctx is done.
func keepSpace(ctx context.Context, member *etcdserver.EtcdServer) {
	client := v3client.New(member)
	defer client.Close() //nolint:errcheck // it has no connection
	client.Maintenance = maintenance{client.Maintenance, member}
	space := &members.Space{Client: client, Quota: quota}
	for failed := false; ; {
		bounded, cancel := context.WithTimeout(ctx, reclaimTime)
		cleared, err := space.Check(bounded)
		cancel()
		if err != nil && !failed && ctx.Err() == nil {
			member.Logger().Warn("cannot reclaim space; retrying", zap.Error(err))
		} else if err == nil && cleared {
			member.Logger().Warn("cleared the alarm NOSPACE; writes are accepted again")
		}
		failed = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(spaceCheck):
		}
	}
}

// maintenance replaces the Defragment method of etcd's in-process client. The original method panics, because the
// in-process client has no health notifier.
type maintenance struct {
	clientv3.Maintenance
	member *etcdserver.EtcdServer
}

// Defragment implements clientv3.Maintenance. It defragments the local member's database directly.
func (m maintenance) Defragment(context.Context, string) (*clientv3.DefragmentResponse, error) {
	return &clientv3.DefragmentResponse{}, m.member.Defragment()
}
