package main

import (
	"context"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
)

// replayCheck is how often we poll whether a starting member has applied its log. etcd has no notification for that.
const replayCheck = 5 * time.Millisecond

// reporter produces the local member's state reports for its peers. It works even before etcd has started.
type reporter struct {
	folder membership.Directory
	// fresh is true for a member that starts without data. Such a member must reach its peers before etcd can finish
	// starting.
	fresh bool
	// id is the member's ID in the cluster, or 0 if it is creating a new cluster.
	id uint64
	// started is closed once the member has applied its log. The fields below are valid from then on.
	started chan struct{}
	member  *etcdserver.EtcdServer
	ends    logEnds
	// leaderChanged is closed when the member first gets a leader, and hadLeader is true from then on.
	leaderChanged <-chan struct{}
	hadLeader     atomic.Bool
}

// newReporter reads the last entries of the write-ahead log from disk, because etcd's API does not expose them. It ignores a
// damaged log, which etcd will report itself.
func newReporter(folder membership.Directory, id uint64) *reporter {
	log, _ := readLog(folder.Data()) // empty after an error
	return &reporter{folder: folder, fresh: !folder.HasLog(), id: id, started: make(chan struct{}), ends: log.ends()}
}

// start waits until a member that has just started has applied all entries that it knows to be committed, or has stopped.
func (r *reporter) start(member *etcdserver.EtcdServer) {
	defer close(r.started)
	r.member, r.leaderChanged = member, member.LeaderChangedNotify()
	if index, term := schema.ReadConsistentIndex(member.Backend().ReadTx()); index >= r.ends.committed.Index {
		r.ends.committed = lineage.Position{Term: term, Index: index}
		return
	}
	for member.AppliedIndex() < r.ends.committed.Index {
		select {
		case <-member.StoppingNotify():
			return
		case <-time.After(replayCheck):
		}
	}
}

// await waits until the member has started or ctx is done, and reports whether it has started.
func (r *reporter) await(ctx context.Context) bool {
	select {
	case <-r.started:
		return true
	case <-ctx.Done():
		return isClosed(r.started)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// report answers a peer's question about this member's state. It takes at most members.ReportTime.
func (r *reporter) report(question lineage.Question) *lineage.Report {
	ctx, cancel := context.WithTimeout(context.Background(), members.ReportTime)
	defer cancel()
	if r.fresh && !isClosed(r.started) {
		return &lineage.Report{Becomes: r.id}
	} else if !r.await(ctx) || isClosed(r.member.StoppingNotify()) {
		return &lineage.Report{Starting: true}
	}
	member := r.member
	out := &lineage.Report{Cluster: uint64(member.Cluster().ID()), Member: uint64(member.MemberID()), Members: make(map[uint64]lineage.Stage)}
	out.Quorum = question.Confirm && member.Leader() != 0 && member.LinearizableReadNotify(ctx) == nil
	var err error
	if out.History, _, err = readHistory(context.Background(), member); err != nil {
		return &lineage.Report{Starting: true}
	}
	stage := stageIn(member)
	for _, m := range member.Cluster().Members() {
		out.Members[uint64(m.ID)] = stage(uint64(m.ID))
	}
	out.Known = lineage.Known{Generation: out.History.Generation, Members: out.Members}
	if host, err := r.folder.Load(); err == nil {
		out.Known = out.Known.Merge(host.Known)
	}
	out.Successor = question.Known.SucceededBy(out.History.Generation, stage)
	out.Committed, out.Led = r.committed(), member.Leader() != 0
	if out.Led || isClosed(r.leaderChanged) {
		r.hadLeader.Store(true)
	}
	if !r.hadLeader.Load() {
		out.Logged = r.ends.last
	}
	_, err = r.folder.Authority()
	out.CAKey = err == nil
	return out
}

// committed returns the position of the last entry that the member has applied. etcd does not update the index and the
// term atomically, so it reads them again if the term has changed meanwhile.
func (r *reporter) committed() lineage.Position {
	for {
		at := lineage.Position{Term: r.member.Term(), Index: r.member.AppliedIndex()}
		if at.Index <= r.ends.committed.Index {
			return r.ends.committed
		} else if r.member.Term() == at.Term {
			return at
		}
	}
}
