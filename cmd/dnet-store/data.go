package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// compareInterval is how often the member compares its data with that of the others.
	compareInterval = time.Hour
	// moveTime is the timeout for changing the member's address.
	moveTime = 30 * time.Second
)

// compareData returns an error once the other two members agree on data that differs from this one's, and nil when ctx
// is done. etcd's database has no checksums, so nothing else shows a flipped bit in a record. etcd's own check would
// also stop a sound member that meets a damaged one.
func compareData(ctx context.Context, folder membership.Directory, access membership.Access, member *etcdserver.EtcdServer) error {
	for retry := (backoff.Backoff{First: time.Second, Max: compareInterval}); ctx.Err() == nil; {
		pause := compareInterval
		if host, err := folder.Load(); err == nil && len(host.Stores) >= members.Enough {
			outvoted, known := false, false
			if own, _, err := member.KV().HashStorage().HashByRev(0); err == nil {
				outvoted, known = members.Outvoted(ctx, host, access, members.Digest{Hash: own.Hash, CompactRevision: own.CompactRevision, Revision: own.Revision})
			}
			if outvoted {
				return errors.New("the data of this etcd member differs from that of the other two")
			}
			if !known {
				pause = retry.Next()
			}
		}
		_ = backoff.Sleep(ctx, pause) // the loop ends with ctx
	}
	return nil
}

// followHost gives the only member of a cluster its host's present address, after a recovery at a new one. Members
// that are added later would otherwise look for it at the old address.
func followHost(ctx context.Context, host *membership.Host, member *etcdserver.EtcdServer) error {
	all, url := member.Cluster().Members(), at(host.Address, membership.PeerPort)[0].String()
	if len(all) != 1 || all[0].ID != member.MemberID() || slices.Contains(all[0].PeerURLs, url) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, moveTime)
	defer cancel()
	all[0].PeerURLs = []string{url} // Members returns copies
	_, err := member.UpdateMember(ctx, *all[0])
	return err
}
