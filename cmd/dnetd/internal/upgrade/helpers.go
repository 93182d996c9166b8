package upgrade

import (
	"context"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// exitTime is how long we wait for the killed helpers to exit. Their replacements need the same links and ports.
const exitTime = 10 * time.Second

// EndOldHelpers kills each running dnet-wireguard and dnet-relay whose binary differs from the one in dir. These helpers
// outlive the daemon. The engine starts any that are missing, so call this just before opening the engine.
//
// A network namespace can have only one daemon that is in a cluster, because of the cluster's ports. A daemon that is not in
// a cluster therefore leaves the helpers of another intact installation alone: they cannot be its own.
func EndOldHelpers(ctx context.Context, dir string, clustered bool, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, exitTime)
	defer cancel()
	for _, p := range process.FindOutdated(dir, "dnet-wireguard", "dnet-relay") {
		if clustered || p.Deleted {
			log.Info("replacing a program of another release", "program", p.Name, "pid", p.PID)
			err := p.Kill()
			if err == nil {
				err = p.Wait(ctx)
			}
			if err != nil {
				log.Warn("a program of another release keeps running", "program", p.Name, "pid", p.PID, "error", err)
			}
		}
		_ = p.Close() // nothing was written
	}
}
