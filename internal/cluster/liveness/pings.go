package liveness

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// pingTime is the pause between two looks at hosts that answer no probes.
const pingTime = 2 * time.Second

// RunPings judges the hosts that cannot be probed until ctx is done: those of release bd2ecaa, and all in a cluster without tunnels.
// Such a host is down if its heartbeat is overdue and it answers no ping from the namespace.
func (m *Monitor) RunPings(ctx context.Context, namespace string, overdue func() []cluster.Host) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pingTime):
		}
		hosts := slices.DeleteFunc(overdue(), func(h cluster.Host) bool { return !h.Address.IsValid() })
		var requests []echo.Request
		for _, h := range hosts {
			requests = append(requests, echo.Request{To: h.Address})
		}
		took, err := echo.Ask(ctx, namespace, requests)
		if err != nil || ctx.Err() != nil {
			m.Log.Debug("ping hosts whose heartbeats are overdue", "error", err)
			continue
		}
		silent := make(map[string]bool)
		for i, h := range hosts {
			if took[i] == 0 {
				silent[h.ID] = true
			}
		}
		m.mu.Lock()
		before := m.silent
		m.silent = silent
		m.mu.Unlock()
		for _, node := range slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(silent)) {
			if before[node] != silent[node] {
				m.Log.Warn("a host that cannot be probed has gone down or come up", "host", cluster.ShortNode(node), "down", silent[node])
				m.Changed(node)
			}
		}
	}
}
