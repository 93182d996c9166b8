package agent

import (
	"context"
	"net/http"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// Pins has the methods of mounted.Store that keep files for rollbacks.
type Pins interface {
	UpdatePins(context.Context, mounted.PinUpdate) error
	FindPins(context.Context, mounted.PinSet) (map[string]mounted.PinnedCopy, error)
}

// addPinRoutes registers the routes of Pins. UpdatePins has no result, and replies with the placeholder true.
func (l *Local) addPinRoutes(routes *http.ServeMux) {
	routes.Handle("POST /pins/find", handleCall(l.FindPins))
	routes.Handle("POST /pins/update", handleCall(func(ctx context.Context, update mounted.PinUpdate) (bool, error) {
		return true, l.UpdatePins(ctx, update)
	}))
}

// UpdatePins implements Pins.
func (l *Local) UpdatePins(ctx context.Context, update mounted.PinUpdate) error {
	if root := l.rootClient(); root != nil {
		return root.UpdatePins(ctx, update)
	}
	return l.store.UpdatePins(update)
}

// FindPins implements Pins.
func (l *Local) FindPins(ctx context.Context, set mounted.PinSet) (map[string]mounted.PinnedCopy, error) {
	if root := l.rootClient(); root != nil {
		return root.FindPins(ctx, set)
	}
	return l.store.FindPins(set), nil
}

// UpdatePins implements Pins.
func (c *Client) UpdatePins(ctx context.Context, update mounted.PinUpdate) error {
	return callWithoutResult(ctx, c, "/pins/update", update, nil)
}

// FindPins implements Pins.
func (c *Client) FindPins(ctx context.Context, set mounted.PinSet) (map[string]mounted.PinnedCopy, error) {
	return call[map[string]mounted.PinnedCopy](ctx, c, "/pins/find", set, nil)
}
