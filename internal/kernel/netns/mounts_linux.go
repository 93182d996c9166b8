package netns

import (
	"context"
	"os"
	"time"

	"github.com/docker/libnetwork/internal/kernel/errno"
)

// WatchMounts calls notify once the watch has begun, and again whenever this process's mount table changes, as it does when
// a pinned namespace is removed. It returns nil when ctx is done. notify must not block.
func WatchMounts(ctx context.Context, notify func()) error {
	const op = "watch mounts"

	table, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return errno.Wrap(op, err)
	}
	defer table.Close() //nolint:errcheck // nothing is written

	raw, err := table.SyscallConn()
	if err != nil {
		return errno.Wrap(op, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = table.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()

	// The file is always readable, but Go's poller is edge-triggered, and each change wakes it (proc_pid_mounts(5)).
	err = raw.Read(func(uintptr) bool {
		notify()
		return false
	})
	if ctx.Err() != nil {
		return nil
	}
	return errno.Wrap(op, err)
}
