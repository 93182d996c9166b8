package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// dump prints the data of a stopped member, without changing its directory. The database lags behind the write-ahead log, so
// dump first applies the missing log entries to a scratch copy of it. If the log is damaged, it prints only the database.
func dump(data membership.Data, output io.Writer) error {
	scratch, err := os.MkdirTemp("", "dnet-store")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch) //nolint:errcheck // only root can read it
	path := filepath.Join(scratch, "db")
	if err := copyFile(data.Database(), path); err != nil {
		return err
	}
	database := backend.NewDefaultBackend(logger(), path)
	defer database.Close() //nolint:errcheck // it is thrown away
	store := mvcc.NewStore(logger(), database, new(lease.FakeLessor), mvcc.StoreConfig{})
	defer store.Close() //nolint:errcheck // as above
	applied, _ := schema.ReadConsistentIndex(database.ReadTx())
	log, _ := readLog(data) // empty after an error
	for _, e := range log.entries {
		if e.GetIndex() > applied+1 {
			return fmt.Errorf("its database ends at entry %d, and its log begins at %d", applied, e.GetIndex())
		} else if e.GetIndex() == applied+1 {
			replay(store, e)
			applied++
		}
	}
	ctx, quiet := context.Background(), zap.NewNop()
	history, _, historyErr := txn.Range(ctx, quiet, store, &pb.RangeRequest{Key: []byte(lineage.HistoryKey)}, false)
	records, _, err := txn.Range(ctx, quiet, store, &pb.RangeRequest{Key: []byte(members.Root), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(members.Root))}, false)
	if err := errors.Join(historyErr, err); err != nil {
		return err
	}
	return json.NewEncoder(output).Encode(lineage.Dump{
		History: members.HistoryIn(history), Entries: members.EntriesIn(records), RemovedMembers: listRemovedMembers(database, log),
	})
}

// listRemovedMembers returns the IDs of the members whose removal is in the database, or committed in the log.
func listRemovedMembers(database backend.Backend, log raftLog) (ids []uint64) {
	_, removed := schema.NewMembershipBackend(logger(), database).MustReadMembersFromBackend()
	for id := range removed {
		ids = append(ids, uint64(id))
	}

	for _, e := range log.entries {
		if e.GetType() != raftpb.EntryConfChange || e.GetIndex() > log.state.GetCommit() {
			continue
		}

		var change raftpb.ConfChange
		if proto.Unmarshal(e.Data, &change) == nil && change.GetType() == raftpb.ConfChangeRemoveNode {
			ids = append(ids, change.GetNodeId())
		}
	}

	return ids
}

// replay applies the writes of one log entry. It ignores errors, because a request that fails here also failed on the
// member, and changed nothing there.
func replay(store mvcc.KV, e *raftpb.Entry) {
	var request pb.InternalRaftRequest
	if e.GetType() != raftpb.EntryNormal || proto.Unmarshal(e.Data, &request) != nil {
		return
	}
	ctx, quiet, leases := context.Background(), zap.NewNop(), new(lease.FakeLessor)
	switch {
	case request.Txn != nil:
		_, _, _ = txn.Txn(ctx, quiet, request.Txn, false, store, leases, true)
	case request.Put != nil:
		_, _, _ = txn.Put(ctx, quiet, leases, store, request.Put)
	case request.DeleteRange != nil:
		_, _, _ = txn.DeleteRange(ctx, quiet, store, request.DeleteRange)
	}
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close() //nolint:errcheck // read only
	target, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
