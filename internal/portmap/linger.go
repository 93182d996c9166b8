package portmap

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"os"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// Binding a port that was just closed is retried every lingerPause, for up to lingerTime. The port can stay busy while
// something still refers to the closed socket: a thread that is polling it, or a child process between fork and exec.
const lingerTime, lingerPause = time.Second, 5 * time.Millisecond

// noteClosed records that the sockets for c's ports are being closed now. The kernel may keep such ports busy briefly,
// so bindOne retries binding them. The caller holds m.mu.
func (m *Mapper) noteClosed(c *claim) {
	now := time.Now()
	if now.Sub(m.pruned) > lingerTime {
		m.pruned = now
		maps.DeleteFunc(m.closed, func(_ slot, at time.Time) bool { return now.Sub(at) > lingerTime })
	}
	m.claims.each(c, func(s slot) { m.closed[s] = now })
}

// bindOne binds a socket to address. If the port is busy and the mapper has just closed a socket on it, bindOne retries
// for up to lingerTime.
func (m *Mapper) bindOne(ctx context.Context, c *claim, address netip.AddrPort) (*os.File, error) {
	for {
		socket, err := m.sockets.Bind(ctx, c.protocol, address, c.proxied)
		if !errors.Is(err, cnm.Exists) {
			return socket, err
		}
		m.mu.Lock()
		closed := m.closed[slot{c.protocol, address.Port()}]
		m.mu.Unlock()
		if time.Since(closed) > lingerTime || ctx.Err() != nil {
			return nil, err
		}
		time.Sleep(lingerPause)
	}
}
