package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Space keeps an etcd member's database below its size quota. This is needed because etcd compacts only by age, never
// shrinks its file while it runs, and never clears its NOSPACE alarm.
type Space struct {
	// Client is an etcd client. Endpoint is the client endpoint of the etcd member whose database is managed.
	Client   *clientv3.Client
	Endpoint string
	// Quota is the size limit of the member's database, in bytes.
	Quota int64

	// floor is the size in bytes of the database file right after the last compaction. reclaimed is the etcd revision
	// up to which the last compaction discarded history.
	floor, reclaimed int64
	// earlier is the etcd revision that the previous call of Check saw. Routine compaction stops at this revision, so
	// that running transactions can still read newer ones.
	earlier int64
}

// Check compacts and defragments the database if the NOSPACE alarm is raised, or if half of the space that was free
// after the last compaction has been used up. It reports whether it cleared the alarm. It writes nothing if there is
// nothing to do.
func (s *Space) Check(ctx context.Context) (cleared bool, err error) {
	now, err := s.Client.Status(ctx, s.Endpoint)
	if err != nil {
		return false, err
	}
	alarm := slices.ContainsFunc(now.Errors, func(text string) bool { return strings.Contains(text, pb.AlarmType_NOSPACE.String()) })
	upTo, size := s.earlier, now.DbSize
	s.earlier = now.Header.Revision
	if alarm {
		upTo = s.earlier
	}
	if (alarm || size > s.floor+(s.Quota-s.floor)/2) && upTo > s.reclaimed {
		if size, err = s.reclaim(ctx, upTo); err != nil {
			return false, err
		}
		s.floor, s.reclaimed = size, upTo
	}
	if !alarm {
		return false, nil
	}
	if size > s.Quota-s.Quota/20 {
		return false, fmt.Errorf("%d of %d bytes are in use after compaction", size, s.Quota)
	}
	return true, s.disarm(ctx)
}

// reclaim compacts etcd's history up to revision upTo on all members, and then defragments this member's database file.
// It returns the new file size in bytes.
func (s *Space) reclaim(ctx context.Context, upTo int64) (int64, error) {
	_, err := s.Client.Compact(ctx, upTo, clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) { // another member may have compacted first
		return 0, fmt.Errorf("compact: %w", err)
	}
	if _, err := s.Client.Defragment(ctx, s.Endpoint); err != nil {
		return 0, fmt.Errorf("defragment: %w", err)
	}
	now, err := s.Client.Status(ctx, s.Endpoint)
	if err != nil {
		return 0, err
	}
	return now.DbSize, nil
}

// disarm clears the NOSPACE alarms of all etcd members, because an alarm left by a member that is down would block all
// writes. A member whose database is still full raises a new alarm.
func (s *Space) disarm(ctx context.Context) error {
	raised, err := s.Client.AlarmList(ctx)
	if err != nil {
		return fmt.Errorf("list alarms: %w", err)
	}
	for _, alarm := range raised.Alarms {
		if alarm.Alarm != pb.AlarmType_NOSPACE {
			continue
		}
		if _, err := s.Client.AlarmDisarm(ctx, (*clientv3.AlarmMember)(alarm)); err != nil {
			return fmt.Errorf("clear the alarm NOSPACE: %w", err)
		}
	}
	return nil
}
