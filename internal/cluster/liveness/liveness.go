// Package liveness detects which other hosts are down. It sends probes through the same tunnels as container traffic. A
// host counts as down on a tunnel after several consecutive probes go unanswered. The remote kernel answers the probes,
// so detection needs neither quorum nor the remote daemon.
package liveness

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/intervals"
)

// downTicks is the number of ticks between checks of the WireGuard handshake while a path is down. One tick is one probe
// interval. The caller of Monitor.Tick does the check whenever Result.Unanswered is true.
const downTicks = 2

// Path identifies the encrypted or the unencrypted tunnel to a host.
type Path struct {
	Node      string
	Encrypted bool
}

// State is the liveness of a path.
type State int

// States of a path.
const (
	// Unknown means that the path has neither answered nor failed yet. It is treated as up.
	Unknown State = iota
	Up
	Down
)

// path is the probe state of one tunnel to one host. Only Monitor.Tick writes it. Writing the State field also requires
// the monitor's lock.
type path struct {
	Path
	State
	// since is when the path last went down, and heard is when it last answered.
	since, heard time.Time
	mac          netstate.MAC
	// sources are the host's VTEP addresses.
	sources []netip.Addr
	// backends is true if this host may use service backends on the other. quick is true if the path is probed at the full rate.
	backends, quick bool
	// neighbour is true if this host tells the others when the path is down. suspect asks for a probe at the next tick.
	// The monitor's lock guards both.
	neighbour, suspect bool
	// wanted is the number of the last tick in which the caller asked to probe this path. answered is the number of the
	// last tick in which a reply arrived.
	wanted, answered int
	// sent is the number of the tick in which the last probe was sent.
	sent int
	// age is the number of ticks since the path was added. idle is the number of ticks since the last reply. misses is
	// the number of ticks since the last reply in which a probe was sent or skipped.
	age, idle, misses int
}

// Monitor probes other hosts and tracks which are down. Create one with New.
type Monitor struct {
	// view supplies this host's ID, and the tunnels that carry the probes (cnm.Self.IngressTunnels).
	view  *cnm.View
	ports sys.Ports
	log   *slog.Logger
	// sockets holds the probe sockets; the key is true for the encrypted tunnel. Only Tick and Close use the fields
	// sockets, byMAC, ticks and used.
	sockets map[bool]sys.ProbeSocket
	byMAC   map[netstate.MAC]*path
	ticks   int
	used    usage
	// saved is the list of down paths on disk; only Load and KeepSaved use it. unsaved wakes KeepSaved.
	saved   []downPath
	unsaved chan struct{}

	mu    sync.Mutex // guards what follows
	paths map[Path]*path
	// inherited holds the paths that were down before the daemon restarted, and have not answered since. The value is true if the path
	// had been down for at least LostAfter.
	inherited map[Path]bool
	// silent is the set of hosts that do not support liveness probes and that Ping has found to be down.
	silent map[string]bool
	// unanswered counts the consecutive unanswered pings of each host that is listed in Monitor.silent.
	unanswered map[string]int
}

// New returns a monitor that treats all hosts as up until Load or Tick finds them down.
func New(view *cnm.View, ports sys.Ports, log *slog.Logger) *Monitor {
	return &Monitor{
		view: view, ports: ports, log: log, sockets: make(map[bool]sys.ProbeSocket), byMAC: make(map[netstate.MAC]*path),
		unsaved: make(chan struct{}, 1), paths: make(map[Path]*path), inherited: make(map[Path]bool),
	}
}

// State returns whether a path is up, down or not yet known.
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

// Down reports whether at least one path to a host is down and none is up.
func (m *Monitor) Down(node string) bool {
	plain, encrypted := m.State(Path{node, false}), m.State(Path{node, true})
	return (plain == Down || encrypted == Down) && plain != Up && encrypted != Up
}

// DownSince returns when the last of a host's paths that are down went down, or the zero time if none is.
func (m *Monitor) DownSince(node string) (since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, encrypted := range []bool{false, true} {
		if p := m.paths[Path{node, encrypted}]; p != nil && p.State == Down && p.since.After(since) {
			since = p.since
		}
	}
	return since
}

// LastAnswer returns when a host last answered a probe on either path, or the zero time if it never has.
func (m *Monitor) LastAnswer(node string) (last time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, encrypted := range []bool{false, true} {
		if p := m.paths[Path{node, encrypted}]; p != nil && p.heard.After(last) {
			last = p.heard
		}
	}
	return last
}

// Up reports whether a host answers probes on its encrypted or its unencrypted path.
func (m *Monitor) Up(node string) bool {
	return m.State(Path{node, false}) == Up || m.State(Path{node, true}) == Up
}

// Close closes the probe sockets.
func (m *Monitor) Close() {
	for encrypted := range m.sockets {
		m.close(encrypted)
	}
}

func (m *Monitor) close(encrypted bool) {
	_ = m.sockets[encrypted].Close() // ignore the error: the socket has no unsent data to lose
	delete(m.sockets, encrypted)
}

// Result is the outcome of one call of Tick. Its lists contain host IDs.
type Result struct {
	// Changed has the hosts with a path that has gone down or come up.
	Changed []string
	// Heard lists the hosts that have reported, in a probe, that their daemon can reach the cluster store.
	Heard []string
	// NeighbourChanged is true if the result of [Monitor.DownNeighbours] may have changed.
	NeighbourChanged bool
	// Unanswered is true if an encrypted path is down or has not answered yet. The caller should then check the
	// WireGuard handshakes.
	Unanswered bool
}

// Tick reads probe replies and sends the probes that are due. Call it once per probe interval. It counts unanswered
// probes rather than elapsed time, so a stall of this process cannot mark a host as down.
//
// The peers map has the IDs of the hosts to probe. A host's value is true if this host uses service backends on it. The
// synced parameter says whether this host can reach the cluster store, and is sent in each probe.
func (m *Monitor) Tick(ctx context.Context, peers map[string]bool, synced bool) (out Result) {
	m.ticks++
	tunnels := make(map[bool]bool)
	for _, tunnel := range m.view.Self().IngressTunnels {
		tunnels[tunnel.Encrypted] = true
		m.probe(ctx, tunnel, m.want(tunnel, peers), synced, &out)
	}
	for encrypted := range m.sockets {
		if !tunnels[encrypted] {
			m.close(encrypted)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.paths, func(_ Path, p *path) bool {
		if p.wanted == m.ticks {
			return false
		}
		delete(m.byMAC, p.mac)
		if p.State == Down {
			out.Changed = append(out.Changed, p.Node)
		}
		return true
	})
	if synced { // until then, the hosts may only be unknown
		m.dropUnprobed(&out)
	}
	if len(out.Changed) > 0 {
		select {
		case m.unsaved <- struct{}{}:
		default:
		}
	}
	return out
}

// want returns the paths through a tunnel to the given peers, and creates those that do not exist yet. It stamps each
// path with the current tick, so that Tick does not delete the path as unused.
func (m *Monitor) want(tunnel cnm.IngressTunnel, peers map[string]bool) []*path {
	m.mu.Lock()
	defer m.mu.Unlock()
	paths := make([]*path, 0, len(tunnel.Hosts))
	for _, h := range tunnel.Hosts {
		backends, answers := peers[h.ID]
		if !answers {
			continue
		}
		key := Path{h.ID, tunnel.Encrypted}
		p := m.paths[key]
		if p == nil {
			p = &path{Path: key, mac: tunnel.MAC(h.ID)}
			m.paths[key], m.byMAC[p.mac] = p, p
		}
		p.wanted, p.backends, p.sources = m.ticks, backends, h.Sources
		paths = append(paths, p)
	}
	return paths
}

// probe reads the probes and replies received on a tunnel, and sends the probes that are due. It changes no state while
// the tunnel's local link is missing.
func (m *Monitor) probe(ctx context.Context, tunnel cnm.IngressTunnel, paths []*path, synced bool, out *Result) {
	socket := m.sockets[tunnel.Encrypted]
	if socket == nil {
		var err error
		if socket, err = m.ports.Probes(ctx, tunnel.Link()); err != nil {
			m.log.Debug("other hosts are not probed", "error", err)
			return
		}
		m.sockets[tunnel.Encrypted] = socket
	}
	replies, requests := socket.Receive()
	for _, mac := range replies {
		if p := m.byMAC[mac]; p != nil && p.Encrypted == tunnel.Encrypted {
			p.answered = m.ticks
		}
	}
	for _, mac := range requests {
		if p := m.byMAC[mac]; p != nil && p.Encrypted == tunnel.Encrypted {
			out.Heard = append(out.Heard, p.Node)
			if p.State == Down {
				m.Suspect(p.Node)
			}
		}
	}
	for _, p := range paths {
		m.note(p, tunnel.Large(), out)
	}
	for _, p := range m.schedule(tunnel, socket, paths) {
		m.noteLost(p, out)
		for range p.copies() {
			if socket.Send(p.mac, synced) != nil {
				m.close(tunnel.Encrypted) // the link was deleted; if it is recreated, its interface index may differ
				return
			}
		}
	}
}

// note moves a path on by one tick, and reports what has changed.
func (m *Monitor) note(p *path, large bool, out *Result) {
	if m.advance(p) {
		if p.State == Down {
			m.log.Warn("a host answers no probes; its backends get no new connections", "host", cluster.ShortNode(p.Node), "encrypted", p.Encrypted)
		} else {
			m.log.Info("a host answers probes again", "host", cluster.ShortNode(p.Node), "encrypted", p.Encrypted)
		}
		out.Changed, out.NeighbourChanged = append(out.Changed, p.Node), out.NeighbourChanged || p.neighbour
	}
	waiting := p.State == Unknown && (!large || p.quick || p.misses > 0) // in a large cluster, its first probe may be long in coming
	if p.Encrypted && (waiting || (p.State == Down && m.ticks%downTicks == 0)) {
		out.Unanswered = true
	}
}

// advance updates a path's state, and reports whether it has gone down or come up.
func (m *Monitor) advance(p *path) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	wasDown := p.State == Down
	p.age, p.idle = p.age+1, p.idle+1
	if p.answered == m.ticks {
		p.State, p.heard, p.idle, p.misses = Up, time.Now(), 0, 0
		_, inherited := m.inherited[p.Path]
		delete(m.inherited, p.Path)
		wasDown = wasDown || inherited
	} else if p.misses >= intervals.Get().Misses && !wasDown {
		p.State, p.since = Down, time.Now()
	}
	return wasDown != (p.State == Down) && !m.silent[p.Node]
}
