package main

import (
	"errors"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
)

// raftLog is what a write-ahead log holds after its last snapshot.
type raftLog struct {
	snapshot *walpb.Snapshot
	state    *raftpb.HardState
	entries  []*raftpb.Entry
}

// openLog opens and reads the write-ahead log of a stopped member. open is wal.Open or wal.OpenForRead. The caller must
// close the log.
func openLog(data membership.Data, open func(*zap.Logger, string, *walpb.Snapshot) (*wal.WAL, error)) (*wal.WAL, raftLog, error) {
	var l raftLog
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), data.Log())
	if err != nil {
		return nil, l, err
	}
	l.snapshot = new(walpb.Snapshot)
	if len(snapshots) > 0 {
		l.snapshot = snapshots[len(snapshots)-1]
	}
	w, err := open(zap.NewNop(), data.Log(), l.snapshot)
	if err != nil {
		return nil, l, err
	}
	if _, l.state, l.entries, err = w.ReadAll(); err != nil {
		_ = w.Close() // nothing was written
		return nil, raftLog{}, err
	}
	return w, l, nil
}

// readLog is like openLog, but only reads.
func readLog(data membership.Data) (raftLog, error) {
	w, l, err := openLog(data, wal.OpenForRead)
	if err == nil {
		_ = w.Close() // read only
	}
	return l, err
}

// logEnds holds the positions of a log's last entry, and of the last entry that the log marks as committed.
type logEnds struct{ last, committed lineage.Position }

func (l raftLog) ends() logEnds {
	start := lineage.Position{Term: l.snapshot.GetTerm(), Index: l.snapshot.GetIndex()}
	out := logEnds{start, start}
	for _, e := range l.entries {
		out.last = lineage.Position{Term: e.GetTerm(), Index: e.GetIndex()}
		if e.GetIndex() <= l.state.GetCommit() {
			out.committed = out.last
		}
	}
	return out
}

// commitTail marks the writes at the end of the log as committed, because a recovery drops all uncommitted entries. A
// follower learns of a commit only after the client does, so these writes may already have been acknowledged. commitTail
// stops at a change of membership, because that could remove this very member.
func commitTail(data membership.Data) error {
	w, l, err := openLog(data, wal.Open)
	if err != nil {
		return err
	}
	commit := l.state.GetCommit()
	for _, e := range l.entries {
		if e.GetIndex() == commit+1 && e.GetType() == raftpb.EntryNormal {
			commit++
		}
	}
	err = w.Save(&raftpb.HardState{Term: new(l.state.GetTerm()), Vote: new(l.state.GetVote()), Commit: &commit}, nil)
	return errors.Join(err, w.Close()) // Close syncs
}
