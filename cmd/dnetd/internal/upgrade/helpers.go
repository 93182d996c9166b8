package upgrade

import (
	"context"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// exitTime is how long we wait for the killed helpers to exit. Their replacements need the same links and ports.
const exitTime = 10 * time.Second

// OldHelpers are processes that have outlived an earlier daemon, and run a binary that is no longer installed.
type OldHelpers []process.Outdated

// FindOldHelpers returns the processes of a program whose binary differs from the one in dir. The caller must call End.
//
// A network namespace can have only one daemon that is in a cluster, because of the cluster's ports. A daemon that is not in
// a cluster therefore leaves the helpers of another intact installation alone: they cannot be its own.
func FindOldHelpers(dir, program string, clustered bool) (old OldHelpers) {
	for _, p := range process.FindOutdated(dir, program) {
		if clustered || p.Deleted {
			old = append(old, p)
		} else {
			_ = p.Close() // nothing was written
		}
	}
	return old
}

// End kills the helpers, and waits until they have exited.
func (old OldHelpers) End(ctx context.Context, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, exitTime)
	defer cancel()

	for _, p := range old {
		log.Info("replacing a program of another release", "program", p.Name, "pid", p.PID)
		err := p.Kill()
		if err == nil {
			err = p.Wait(ctx)
		}
		if err != nil {
			log.Warn("a program of another release keeps running", "program", p.Name, "pid", p.PID, "error", err)
		}
		_ = p.Close() // nothing was written
	}
}
