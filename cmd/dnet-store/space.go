package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
)

const (
	// spaceCheck is how often the size of the database is read, which takes no I/O.
	spaceCheck = time.Second
	// reclaimTime bounds a compaction or a change of alarms, both of which need quorum.
	reclaimTime = time.Minute
)

// space keeps a member's database below its quota. etcd itself compacts by age only, never shrinks its file while it runs, and
// never clears the alarm NOSPACE.
type space struct {
	member *etcdserver.EtcdServer
	quota  int64
	// floor is the size of the file after space was last reclaimed, and reclaimed the revision at that time.
	floor, reclaimed int64
	// earlier is the revision at the previous check. Compacting up to it spares the transactions under way.
	earlier int64
}

// run checks the size until ctx is done.
func (s *space) run(ctx context.Context) {
	for failed := false; ; {
		err := s.check(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			s.member.Logger().Warn("cannot reclaim space; retrying", zap.Error(err))
		}
		failed = err != nil
		select {
		case <-ctx.Done():
			return
		case <-time.After(spaceCheck):
		}
	}
}

// check reclaims space once half of the room is used up that the last time left, or an alarm is raised.
func (s *space) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reclaimTime)
	defer cancel()
	alarms := slices.DeleteFunc(s.member.Alarms(), func(a *pb.AlarmMember) bool { return a.Alarm != pb.AlarmType_NOSPACE })
	upTo, now := s.earlier, s.member.KV().Rev()
	s.earlier = now
	if len(alarms) > 0 {
		upTo = now
	}
	due := len(alarms) > 0 || s.member.Backend().Size() > s.floor+(s.quota-s.floor)/2
	if due && upTo > s.reclaimed {
		if err := s.reclaim(ctx, upTo); err != nil {
			return err
		}
	}
	if len(alarms) == 0 {
		return nil
	}
	if size := s.member.Backend().Size(); size > s.quota-s.quota/20 {
		return fmt.Errorf("%d of %d bytes are in use after compaction", size, s.quota)
	}
	// Those of other members are cleared too: one that is down would block all writes, and one that is still full raises its own again.
	for _, alarm := range alarms {
		if _, err := s.member.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: alarm.MemberID, Alarm: alarm.Alarm}); err != nil {
			return fmt.Errorf("clear the alarm NOSPACE: %w", err)
		}
	}
	s.member.Logger().Warn("cleared the alarm NOSPACE; writes are accepted again")
	return nil
}

// reclaim drops the history before a revision on all members, and shrinks this member's file.
func (s *space) reclaim(ctx context.Context, upTo int64) error {
	_, err := s.member.Compact(ctx, &pb.CompactionRequest{Revision: upTo, Physical: true})
	if err != nil && !errors.Is(err, mvcc.ErrCompacted) { // another member may have been first
		return fmt.Errorf("compact: %w", err)
	}
	if err := s.member.Defragment(); err != nil {
		return fmt.Errorf("defragment: %w", err)
	}
	s.floor, s.reclaimed = s.member.Backend().Size(), upTo
	return nil
}
