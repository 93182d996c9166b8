package liveness

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// This file decides which paths get a probe in a tick.
//
// In a small cluster, a host probes at the full rate all hosts whose backends it may use. In a large one (cnm.IngressTunnel.Large)
// that would grow with the square of the hosts. There the full rate is only for the hosts that it has lately sent to,
// and its neighbours: the next hosts in the order of their IDs. The others take turns. A host publishes which of its neighbours
// are down, and the others then probe those at once, so each still judges for itself.
//
// To save traffic, every second tick skips the paths whose last probe was answered. If the next probe gets no answer, the
// skipped one counts as a miss too, so a failed host goes down no later than it would with a probe at each tick.

// These durations are in ticks.
const (
	// idleTicks is the shortest time between probes to a host that is up and is not probed at the full rate.
	idleTicks = 12
	// roundTicks is the longest such time. Probes also show that their sender's daemon runs, so it stays well below the time
	// after which a daemon counts as silent.
	roundTicks = 64
	// These constants delay the first probe to a remote host, so that container traffic, not a probe, starts the
	// WireGuard handshake. firstTicks applies to a host that is probed at the full rate, and firstIdleTicks otherwise. This host adds
	// staggerTicks if its ID is the higher of the two, because simultaneous handshakes both fail and are retried only after 5 s.
	firstTicks, firstIdleTicks, staggerTicks = 4, 25, 2
	// usageTicks is the time between two reads of the hosts in use.
	usageTicks = 2
)

const (
	// neighbours is the number of neighbours that are not down.
	neighbours = 3
	// turnsPerTick is the number of hosts that take their turn in one tick, unless a round would then exceed roundTicks.
	turnsPerTick = 2
)

// Round returns how long a host takes to probe each of so many others.
func Round(hosts int) time.Duration {
	return time.Duration(min(max(idleTicks, hosts/turnsPerTick), roundTicks)) * intervals.Get().Probe
}

// usage is the last reading of the hosts that tunnels have lately sent to.
type usage struct {
	tick int
	// addresses is nil if the read has failed. All hosts then count as in use.
	addresses map[netip.Addr]bool
}

func (u usage) includes(p *path) bool {
	return u.addresses == nil || slices.ContainsFunc(p.sources, func(a netip.Addr) bool { return u.addresses[a] })
}

func (m *Monitor) readUsage(socket sys.ProbeSocket) {
	if m.used.tick != 0 && m.ticks < m.used.tick+usageTicks {
		return
	}
	m.used = usage{tick: m.ticks}
	addresses, err := socket.Recipients()
	if err != nil {
		m.log.Debug("all hosts with backends are probed at the full rate", "error", err)
		return
	}
	m.used.addresses = make(map[netip.Addr]bool, len(addresses))
	for _, address := range addresses {
		m.used.addresses[address] = true
	}
}

// schedule returns those of a tunnel's paths that get a probe in this tick, and counts the probes as unanswered. The paths must
// be sorted by host ID.
func (m *Monitor) schedule(tunnel cnm.IngressTunnel, socket sys.ProbeSocket, paths []*path) (due []*path) {
	self, large := m.view.Self().ID, tunnel.Large()
	standby := len(m.view.Self().Routed) > 0 // it must see at once whether only the holder of its address is down
	thrifty, skips := large && !standby, m.ticks%2 == 0 && !standby
	if thrifty {
		m.readUsage(socket)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	next, _ := slices.BinarySearchFunc(paths, self, func(p *path, id string) int { return cmp.Compare(p.Node, id) })
	var waiting []*path
	watched := 0
	for _, p := range slices.Concat(paths[next:], paths[:next]) {
		if p.neighbour = large && watched < neighbours; p.neighbour && p.State != Down {
			watched++
		}
		inUse := p.backends && (!thrifty || m.used.includes(p))
		p.quick = inUse || (p.neighbour && p.State != Down)
		switch {
		case m.inDoubt(p):
			due = append(due, p)
		case p.quick && p.State == Up && skips:
		case p.quick && p.mayProbe(self):
			due = append(due, p)
		case p.mayProbe(self):
			waiting = append(waiting, p)
		}
		p.suspect = false
	}
	if large {
		waiting = nextInTurn(waiting, len(paths))
	}
	due = append(due, waiting...)
	m.countAsUnanswered(due)
	return due
}

// inDoubt reports whether a path needs a probe at once, because its state may be wrong. The caller must hold the monitor's lock.
func (m *Monitor) inDoubt(p *path) bool {
	if p.misses > 0 && p.misses <= lostMisses() {
		return true
	}
	if p.State != Unknown {
		return p.suspect
	}
	_, inherited := m.inherited[p.Path]
	return inherited
}

// nextInTurn returns the paths that have waited longest for a probe, as many as one tick may probe in a tunnel with total paths.
func nextInTurn(waiting []*path, total int) []*path {
	turns := max(turnsPerTick, (total+roundTicks-1)/roundTicks)
	if len(waiting) <= turns {
		return waiting
	}
	slices.SortStableFunc(waiting, func(a, b *path) int { return cmp.Compare(a.sent, b.sent) })
	return waiting[:turns]
}

// countAsUnanswered counts this tick's probes as misses until their replies arrive, and also a probe that the last tick has skipped.
func (m *Monitor) countAsUnanswered(due []*path) {
	for _, p := range due {
		if skipped := p.quick && p.State == Up && p.misses == 0 && p.idle > 0; skipped {
			p.misses++
		}
		p.misses, p.sent = p.misses+1, m.ticks
	}
}

// copies returns how many copies of a probe are sent. A path that has stopped answering gets two, which makes up for the skipped
// probe: random packet loss must not take a host down.
func (p *path) copies() int {
	if p.quick && p.State == Up && p.misses > 2 {
		return 2
	}
	return 1
}

// mayProbe reports whether enough time has passed since the path was added, or since its last reply.
func (p *path) mayProbe(self string) bool {
	if p.State != Unknown {
		return p.quick || p.idle >= idleTicks
	}
	first := firstIdleTicks
	if p.quick {
		first = firstTicks
	}
	if self > p.Node {
		first += staggerTicks
	}
	return p.age > first
}

// Suspect makes the next tick probe a host, because there is a sign that it has gone down or come up.
func (m *Monitor) Suspect(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, encrypted := range []bool{false, true} {
		if p := m.paths[Path{node, encrypted}]; p != nil {
			p.suspect = true
		}
	}
}

// DownNeighbours returns the sorted IDs of the neighbours to which a path is down. A small cluster has no neighbours.
func (m *Monitor) DownNeighbours() (out []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.paths {
		if p.neighbour && p.State == Down {
			out = append(out, p.Node)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
