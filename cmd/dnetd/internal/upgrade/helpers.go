package upgrade

import (
	"context"
	"log/slog"
	"time"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// exitTime bounds the wait for the killed helpers, whose links and ports their successors need.
const exitTime = 10 * time.Second

// EndOldHelpers ends each dnet-wireguard and dnet-relay that differs from the program in dir. They outlive the daemon, and
// the engine starts those that are missing, so call it just before the engine opens.
//
// The cluster's ports admit one clustered daemon to a network namespace. Any other leaves the helpers of an intact
// installation elsewhere alone: they are not its own.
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
