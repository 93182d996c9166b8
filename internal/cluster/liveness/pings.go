package liveness

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/kernel/echo"
)

// PingInterval is the pause between two calls of Ping.
const PingInterval = 2 * time.Second

// Ping uses ICMP echo to check the hosts whose heartbeats are overdue, and reports whether any host has gone down or
// come up. A host counts as down if it does not answer a ping sent from the given network namespace.
//
// Ping takes the place of the liveness probes in a cluster without tunnels.
func (m *Monitor) Ping(ctx context.Context, namespace string, overdue []cluster.Host) (changed bool) {
	hosts := slices.DeleteFunc(overdue, func(h cluster.Host) bool { return !h.Address.IsValid() })
	var requests []echo.Request
	for _, h := range hosts {
		requests = append(requests, echo.Request{To: h.Address})
	}
	took, err := echo.Ask(ctx, namespace, requests)
	if err != nil || ctx.Err() != nil {
		m.log.Debug("ping hosts whose heartbeats are overdue", "error", err)
		return false
	}
	silent := make(map[string]bool)
	for i, h := range hosts {
		if took[i] == 0 {
			silent[h.ID] = true
		}
	}
	changed = m.countPings(silent)
	m.mu.Lock()
	before := m.silent
	m.silent = silent
	m.mu.Unlock()
	for _, node := range slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(silent)) {
		if before[node] != silent[node] {
			m.log.Warn("a host that cannot be probed has gone down or come up", "host", cluster.ShortNode(node), "down", silent[node])
			changed = true
		}
	}
	return changed
}
