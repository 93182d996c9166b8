// Package liveness decides which other hosts are down, by one rule: a host is down on a path when its kernel has left several probes
// in a row unanswered there. Probes take the tunnels that containers' packets take, and need neither quorum nor the peer's daemon.
package liveness

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/intervals"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// Times in probe intervals.
const (
	// idleTicks is the pause between answered probes to a host without backends.
	idleTicks = 12
	// A new path is first probed after firstTicks, or firstIdleTicks without backends, so that containers' packets start the
	// WireGuard handshake. The host with the higher id waits staggerTicks longer: two handshakes that cross both fail, for 5 s.
	firstTicks, firstIdleTicks, staggerTicks = 4, 25, 2
)

// Options are what a Monitor works with.
type Options struct {
	// Node is the id of this host.
	Node string
	// Tunnels returns those to other hosts, and Open opens one for probes.
	Tunnels func() []cluster.Handover
	Open    func(ctx context.Context, link string) (kernel.ProbeSocket, error)
	// Peers returns the hosts that answer probes, by id; true for those with backends.
	Peers func() map[string]bool
	// Synced reports whether this host reaches the store, and Heard is called when another host's probe says so of that host.
	Synced func() bool
	Heard  func(node string)
	// Changed is called when a path has gone down or come up. It must not block.
	Changed func(node string)
	Log     *slog.Logger
}

// Path is the way to a host by the encrypted or the unencrypted tunnel.
type Path struct {
	Node      string
	Encrypted bool
}

// State is what is known of a path.
type State int

// States of a path.
const (
	// Unknown is for a path that has neither answered nor failed yet. It counts as up.
	Unknown State = iota
	Up
	Down
)

type path struct {
	State
	// age and idle count the ticks since the path is known and since its last answer, and misses the probes since that.
	age, idle, misses int
}

// Monitor probes other hosts. New makes one.
type Monitor struct {
	Options
	// sockets are by whether their tunnel is encrypted; only Run uses them.
	sockets map[bool]kernel.ProbeSocket

	mu    sync.Mutex // guards what follows
	paths map[Path]*path
	// silent are the hosts that answer no probes and are down by the rule for them.
	silent map[string]bool
}

// New returns a monitor for which all hosts are up.
func New(options Options) *Monitor {
	return &Monitor{Options: options, sockets: make(map[bool]kernel.ProbeSocket), paths: make(map[Path]*path)}
}

// State returns that of a path.
func (m *Monitor) State(p Path) State {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.silent[p.Node] {
		return Down
	}
	if known := m.paths[p]; known != nil {
		return known.State
	}
	return Unknown
}

// Down reports whether a host is down on a path, and up on none.
func (m *Monitor) Down(node string) bool {
	plain, encrypted := m.State(Path{node, false}), m.State(Path{node, true})
	return (plain == Down || encrypted == Down) && plain != Up && encrypted != Up
}

// Up reports whether a host answers on a path.
func (m *Monitor) Up(node string) bool {
	return m.State(Path{node, false}) == Up || m.State(Path{node, true}) == Up
}

// Run probes until ctx is done. It counts probes and not time, so a stall of this process takes no host down.
func (m *Monitor) Run(ctx context.Context) {
	defer func() {
		for encrypted := range m.sockets {
			m.close(encrypted)
		}
	}()
	for {
		m.tick(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(intervals.Get().Probe):
		}
	}
}

func (m *Monitor) close(encrypted bool) {
	_ = m.sockets[encrypted].Close() // nothing is buffered for sending
	delete(m.sockets, encrypted)
}

func (m *Monitor) tick(ctx context.Context) {
	peers, wanted, tunnels := m.Peers(), make(map[Path]bool), make(map[bool]bool)
	for _, tunnel := range m.Tunnels() {
		tunnels[tunnel.Encrypted] = true
		hosts := make(map[netstate.MAC]string)
		for _, h := range tunnel.Hosts {
			if _, answers := peers[h.ID]; answers {
				hosts[tunnel.MAC(h.ID)], wanted[Path{h.ID, tunnel.Encrypted}] = h.ID, true
			}
		}
		m.probe(ctx, tunnel, hosts, peers)
	}
	for encrypted := range m.sockets {
		if !tunnels[encrypted] {
			m.close(encrypted)
		}
	}
	var revived []string
	m.mu.Lock()
	maps.DeleteFunc(m.paths, func(key Path, p *path) bool {
		if !wanted[key] && p.State == Down {
			revived = append(revived, key.Node)
		}
		return !wanted[key]
	})
	m.mu.Unlock()
	for _, node := range revived {
		m.Changed(node)
	}
}

// probe reads what has come through a tunnel, and sends the probes that are due. While this host's end is missing, nothing is known.
func (m *Monitor) probe(ctx context.Context, tunnel cluster.Handover, hosts map[netstate.MAC]string, peers map[string]bool) {
	socket := m.sockets[tunnel.Encrypted]
	if socket == nil {
		var err error
		if socket, err = m.Open(ctx, tunnel.Link()); err != nil {
			m.Log.Debug("other hosts are not probed", "error", err)
			return
		}
		m.sockets[tunnel.Encrypted] = socket
	}
	replies, requests := socket.Receive()
	answered := make(map[netstate.MAC]bool)
	for _, mac := range replies {
		answered[mac] = true
	}
	for _, mac := range requests {
		if node := hosts[mac]; node != "" {
			m.Heard(node)
		}
	}
	synced := m.Synced()
	for mac, node := range hosts {
		key := Path{node, tunnel.Encrypted}
		was := m.State(key)
		due := m.advance(key, answered[mac], peers[node])
		if is := m.State(key); is != was && (is == Down || was == Down) {
			if is == Down {
				m.Log.Warn("a host answers no probes; its backends get no new connections", "host", cluster.ShortNode(node), "encrypted", key.Encrypted)
			} else {
				m.Log.Info("a host answers probes again", "host", cluster.ShortNode(node), "encrypted", key.Encrypted)
			}
			m.Changed(node)
		}
		if due && socket.Send(mac, synced) != nil {
			m.close(tunnel.Encrypted) // the link was deleted, and may be back under another index
			return
		}
	}
}

// advance counts a tick on a path, and reports whether to probe it now.
func (m *Monitor) advance(key Path, answered, backends bool) (due bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.paths[key]
	if p == nil {
		p = &path{}
		m.paths[key] = p
	}
	p.age, p.idle = p.age+1, p.idle+1
	if answered {
		p.State, p.idle, p.misses = Up, 0, 0
	} else if p.misses >= intervals.Get().Misses {
		p.State = Down
	}
	first := firstIdleTicks
	if backends {
		first = firstTicks
	}
	if m.Node > key.Node {
		first += staggerTicks
	}
	due = p.misses > 0 || p.State == Unknown && p.age > first || p.State == Up && (backends || p.idle >= idleTicks)
	if due {
		p.misses++
	}
	return due
}
