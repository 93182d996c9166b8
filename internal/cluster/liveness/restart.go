package liveness

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file saves the paths that are down across daemon restarts. A new daemon's probes take seconds to detect a dead host, and services
// would meanwhile send connections to that host's backends again.
//
// An inherited path may have recovered while no daemon ran. Load balancing avoids it, but its State stays Unknown, so that nothing is
// taken over from its host until this daemon's own probes have failed.

// keyDown is the local store key of the paths that are down, and downVersion is their format version.
const (
	keyDown     = "down"
	downVersion = 1
)

// downPath is the stored form of a path that is down.
type downPath struct {
	Node      string `json:"node"`
	Encrypted bool   `json:"encrypted,omitempty"`
	Lost      bool   `json:"lost,omitempty"`
}

// Load inherits the paths that an earlier process has saved as down. It ignores those whose tunnel is not in the kernel, as
// after a reboot, so call it before the tunnels are restored.
func (m *Monitor) Load(ctx context.Context, disk cnm.Store) error {
	err := disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyDown)
		if err == nil {
			m.saved, err = cnm.UnmarshalList[downPath](value, downVersion)
		}
		return err
	})
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	if err != nil {
		return cnm.Wrap("read which hosts were down", err)
	}
	for _, tunnel := range m.view.Self().IngressTunnels {
		socket, err := m.ports.Probes(ctx, tunnel.Link())
		if err != nil {
			continue
		}
		_ = socket.Close() // it has sent nothing
		m.mu.Lock()
		for _, p := range m.saved {
			if p.Encrypted == tunnel.Encrypted {
				m.inherited[Path{p.Node, p.Encrypted}] = p.Lost
			}
		}
		m.mu.Unlock()
	}
	return nil
}

// KeepSaved saves the paths that are down whenever they change, until ctx is done. It is apart from Tick so that a slow disk
// delays no probe.
func (m *Monitor) KeepSaved(ctx context.Context, disk cnm.Store) {
	for done := false; ; {
		if err := m.save(context.WithoutCancel(ctx), disk); err != nil {
			m.log.Warn("after a restart, the daemon would need some seconds to find which hosts are down", "error", err)
		}
		if done {
			return
		}
		select {
		case <-ctx.Done():
			done = true
		case <-m.unsaved:
		}
	}
}

func (m *Monitor) save(ctx context.Context, disk cnm.Store) error {
	down := m.downPaths()
	if slices.Equal(down, m.saved) {
		return nil
	}
	value, err := cnm.MarshalList(down, downVersion)
	if err != nil {
		return err
	}
	err = disk.Update(ctx, func(tx cnm.Tx) error {
		if len(down) == 0 {
			return tx.Delete(keyDown)
		}
		return tx.Put(keyDown, value)
	})
	if err == nil {
		m.saved = down
	}
	return err
}

// downPaths returns the paths that are down or inherited, sorted.
func (m *Monitor) downPaths() (out []downPath) {
	m.mu.Lock()
	defer m.mu.Unlock()
	lost := maps.Clone(m.inherited)
	for key, p := range m.paths {
		if p.State == Down {
			lost[key] = lost[key] || p.misses >= lostMisses()
		}
	}
	nodes := slices.SortedFunc(maps.Keys(lost), func(a, b Path) int { return cmp.Compare(a.Node, b.Node) })
	for _, encrypted := range []bool{false, true} {
		for _, p := range nodes {
			if p.Encrypted == encrypted {
				out = append(out, downPath{p.Node, encrypted, lost[p]})
			}
		}
	}
	return out
}

// Avoids reports whether a path is down, or was down before the daemon restarted and has not answered since.
func (m *Monitor) Avoids(p Path) bool {
	m.mu.Lock()
	_, inherited := m.inherited[p]
	m.mu.Unlock()
	return inherited || m.State(p) == Down
}

// AvoidsHost reports whether at least one path to a host is avoided, and none is up.
func (m *Monitor) AvoidsHost(node string) bool {
	return (m.Avoids(Path{node, false}) || m.Avoids(Path{node, true})) && !m.Up(node)
}

// dropUnprobed forgets the inherited paths that are not probed, since no answer could clear them. The caller holds mu.
func (m *Monitor) dropUnprobed(out *Result) {
	for p := range m.inherited {
		if m.paths[p] == nil {
			delete(m.inherited, p)
			out.Changed = append(out.Changed, p.Node)
		}
	}
}
