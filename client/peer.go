package client

import (
	"context"

	"github.com/docker/libnetwork/httpapi"
)

// Peers lists the WireGuard peers of the daemon's host.
func (c *Client) Peers(ctx context.Context) ([]httpapi.Peer, error) {
	return ask[[]httpapi.Peer](ctx, c, get("peers"))
}

// CreatePeer lets a WireGuard client reach networks through the daemon's host.
func (c *Client) CreatePeer(ctx context.Context, peer httpapi.PeerCreate) (httpapi.Peer, error) {
	return ask[httpapi.Peer](ctx, c, post(peer, "peers"))
}

// DeletePeer deletes a peer and ends its connections.
func (c *Client) DeletePeer(ctx context.Context, name string) error {
	return c.execute(ctx, remove("peers", name))
}
