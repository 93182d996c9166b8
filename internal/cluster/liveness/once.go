package liveness

import (
	"context"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
)

const (
	// onceTries is how many probes Once sends, and onceReads how often it looks for the reply to each.
	onceTries, onceReads = 4, 50
	// oncePause is the time between two reads. With the counts above, Once waits for a second.
	oncePause = 5 * time.Millisecond
)

// Once probes a host through a tunnel now, and reports whether it answers. A Monitor's state can be several seconds old, and is
// unknown at first. An error means that no probe could be sent.
func Once(ctx context.Context, ports sys.Ports, tunnel cnm.IngressTunnel, node string) (bool, error) {
	socket, err := ports.Probes(ctx, tunnel.Link())
	if err != nil {
		return false, err
	}
	defer socket.Close() //nolint:errcheck // it has no unsent data
	mac := tunnel.MAC(node)
	for range onceTries {
		if err := socket.Send(mac, false); err != nil {
			return false, err
		}
		for range onceReads {
			if answered, _ := socket.Receive(); slices.Contains(answered, mac) {
				return true, nil
			}
			select {
			case <-ctx.Done():
				return false, ctx.Err()
			case <-time.After(oncePause):
			}
		}
	}
	return false, nil
}

// Probe reports whether a host answers a probe now, through any tunnel. Its kernel answers even while its daemon is stopped.
func (m *Monitor) Probe(ctx context.Context, node string) bool {
	return slices.ContainsFunc(m.view.Self().IngressTunnels, func(tunnel cnm.IngressTunnel) bool {
		answers, _ := Once(ctx, m.ports, tunnel, node) // false after an error
		return answers
	})
}
