package backend

import (
	"context"
	"log/slog"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
)

// GrowNeighborTables waits for the first container, and then raises the machine's limits on ARP and NDP entries. If n
// containers all talk to each other they need n(n-1) entries, so the kernel's default is enough for only 32 containers.
// It returns early if ctx is done.
func GrowNeighborTables(ctx context.Context, e *engine.Engine, log *slog.Logger) {
	if !awaitContainer(ctx, e) {
		return
	}
	changed, err := kernel.GrowNeighborTables(e.Config.HostNamespace)
	if len(changed) > 0 {
		log.Info("raised the limits of the neighbour tables, which all namespaces share", "sysctls", changed)
	}
	if err != nil {
		log.Warn("cannot raise the limits of the neighbour tables; see dnet doctor", "error", err)
	}
}

func awaitContainer(ctx context.Context, e *engine.Engine) bool {
	if len(e.View().Sandboxes()) > 0 {
		return true
	}
	for event := range e.Events(ctx, 0) {
		if event.Action == engine.EventJoin {
			return true
		}
	}
	return false
}
