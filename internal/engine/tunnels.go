package engine

import (
	"context"
	"errors"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// RestartTunnels calls stop once, which ends the processes of userspace WireGuard, and then creates their links again. It locks
// the overlay networks first, so that the tunnels are down for no longer than their repair takes.
func (e *Engine) RestartTunnels(ctx context.Context, stop func()) error {
	stop = sync.OnceFunc(stop)

	var ids []string
	for _, n := range e.View().Tunneled() {
		ids = append(ids, n.ID)
	}
	err := e.core.RepairWith(ctx, ids, func(*cnm.View, *cnm.Change, *cnm.Network) bool { stop(); return true })
	stop() // if there is no such network

	for _, sb := range e.View().Sandboxes() {
		if sb.Access.Kind == cnm.AccessPeer {
			_, failed := e.Repair(ctx, RepairOptions{Sandbox: sb.ID})
			err = errors.Join(err, failed)
		}
	}
	return err
}
