package main

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/util/backoff"
)

const (
	// runIDLength is the number of characters in a run's ID. Each character has five random bits.
	runIDLength = 13
	// markTime is the timeout for one attempt to write the history.
	markTime = 2 * time.Second
)

// readHistory returns the history in the local data, and the revision at which it was written, or 0.
func readHistory(ctx context.Context, member *etcdserver.EtcdServer) (h lineage.History, written int64, err error) {
	found, err := member.KV().Range(ctx, []byte(lineage.HistoryKey), nil, mvcc.RangeOptions{})
	if err != nil {
		return h, 0, err
	}
	if len(found.KVs) == 0 {
		return lineage.History{Revision: found.Rev}, 0, nil
	}
	written = found.KVs[0].ModRevision
	return lineage.DecodeHistory(found.KVs[0].Value, written, found.Rev), written, nil
}

// stageIn returns a function that looks up a member's stage in the local data.
func stageIn(member *etcdserver.EtcdServer) func(uint64) lineage.Stage {
	return func(id uint64) lineage.Stage {
		switch listed := member.Cluster().Member(types.ID(id)); {
		case listed != nil && listed.IsLearner:
			return lineage.Learner
		case listed != nil:
			return lineage.Voter
		case member.IsIDRemoved(id):
			return lineage.Removed
		}
		return lineage.Unknown
	}
}

// beginRun records this start of the member in the history, and then calls open to admit clients. After a recovery or a
// restore, it also records the new generation. If the database is full, it calls open first, because the history cannot be
// written until clients have deleted something.
func beginRun(ctx context.Context, folder membership.Directory, member *etcdserver.EtcdServer, open func()) error {
	succession, err := folder.Succession()
	if err != nil {
		return err
	}
	if len(member.Cluster().Members()) > 1 { // the recovery was interrupted before it had dropped the others
		succession = nil
	}
	id := rand.Text()[:runIDLength]
	for retry := (backoff.Backoff{First: 10 * time.Millisecond, Max: time.Second}); ; {
		done, err := tryRun(ctx, member, id, succession)
		if done {
			break
		}
		if errors.Is(err, etcderrors.ErrNoSpace) {
			open()
		}
		if err := backoff.Sleep(ctx, retry.Next()); err != nil {
			return err
		}
	}
	if err := folder.EndSuccession(); err != nil {
		return err
	}
	open()
	return nil
}

// newestDeclared returns [lineage.Content.Newest] of the local data.
func newestDeclared(ctx context.Context, member *etcdserver.EtcdServer) (time.Time, error) {
	var dump lineage.Dump
	for _, prefix := range lineage.DeclaredPrefixes() {
		found, err := member.KV().Range(ctx, []byte(root+prefix), []byte(clientv3.GetPrefixRangeEnd(root+prefix)), mvcc.RangeOptions{})
		if err != nil {
			return time.Time{}, err
		}
		dump.Entries = append(dump.Entries, members.EntriesIn(&pb.RangeResponse{Kvs: found.KVs})...)
	}
	return dump.Content().Newest(), nil
}

// tryRun appends a run to the history. The write fails if another member has changed the history in the meantime.
func tryRun(ctx context.Context, member *etcdserver.EtcdServer, id string, succession *lineage.Succession) (done bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, markTime)
	defer cancel()
	history, written, err := readHistory(ctx, member)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(history.Runs, func(r lineage.Run) bool { return r.ID == id }) { // an attempt that timed out
		return true, nil
	}
	run := lineage.Run{ID: id}
	if run.Newest, err = newestDeclared(ctx, member); err != nil {
		return false, err
	}
	key, value := []byte(lineage.HistoryKey), history.Begin(run)
	if succession != nil {
		value = succession.Begin(history, run)
	}
	answer, err := member.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, Result: pb.Compare_EQUAL, TargetUnion: &pb.Compare_ModRevision{ModRevision: written}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: value}}}},
	})
	return answer.GetSucceeded(), err
}
