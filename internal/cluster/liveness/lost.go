package liveness

import (
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// LostAfter is how long a host must be down before connections to its backends are reset. It is long enough to ride out
// a link flap, a switch or router failover, or several WireGuard handshake attempts, which are 5 s apart. The time is
// measured by counting probes or pings, so a stall of this process does not count towards it.
const LostAfter = 30 * time.Second

// lostPings is the number of consecutive unanswered pings after which a host has been down for LostAfter. It includes
// the ping that first finds the host down.
const lostPings = 1 + int(LostAfter/PingInterval)

// lostMisses returns how many consecutive probes must go unanswered before a path counts as lost. A path is lost once it
// has been down for [LostAfter].
func lostMisses() int { return intervals.Get().Misses + 1 + int(LostAfter/intervals.Get().Probe) }

// Lost reports whether a path has been down for at least [LostAfter]. Connections to the backends of a lost host are
// reset.
func (m *Monitor) Lost(p Path) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.paths[p]
	return m.unanswered[p.Node] >= lostPings || m.inherited[p] || (known != nil && known.misses >= lostMisses())
}

// noteLost logs a warning and adds the path's host to out.Changed if the path has now been down for exactly LostAfter.
// This happens once per outage.
func (m *Monitor) noteLost(p *path, out *Result) {
	if p.misses == lostMisses() {
		m.log.Warn("a host is still down; connections to its backends are reset", "host", cluster.ShortNode(p.Node), "encrypted", p.Encrypted, "after", LostAfter)
		out.Changed = append(out.Changed, p.Node)
	}
}

// countPings increments the count of unanswered pings for each of the given hosts, and resets the count for all other
// hosts. It reports whether any host's count has just reached lostPings, the threshold at which a host counts as lost.
func (m *Monitor) countPings(silent map[string]bool) (lost bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	unanswered := make(map[string]int)
	for node := range silent {
		unanswered[node] = m.unanswered[node] + 1
		lost = lost || unanswered[node] == lostPings
	}
	m.unanswered = unanswered
	return lost
}
