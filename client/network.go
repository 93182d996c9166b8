package client

import (
	"context"

	"github.com/docker/libnetwork/httpapi"
)

// NetworkFilter says which networks to list; fields that are empty are not looked at.
type NetworkFilter struct {
	// Name is the whole name, PartialID the beginning of the id.
	Name, PartialID string
	Driver, Scope   string
	// Labels have the form key or key=value; a network must have all of them.
	Labels []string
}

// Networks lists networks.
func (c *Client) Networks(ctx context.Context, filter NetworkFilter) ([]httpapi.Network, error) {
	return ask[[]httpapi.Network](ctx, c, get("networks").labelled(filter.Labels).where(
		"name", filter.Name, "partial-id", filter.PartialID, "driver", filter.Driver, "scope", filter.Scope))
}

// Network returns a network, with the holders of its addresses.
func (c *Client) Network(ctx context.Context, network string) (httpapi.Network, error) {
	return ask[httpapi.Network](ctx, c, get("networks", network))
}

// CreateNetwork makes a network and returns its id.
func (c *Client) CreateNetwork(ctx context.Context, network httpapi.NetworkCreate) (id string, err error) {
	return ask[string](ctx, c, post(network, "networks"))
}

// UpdateNetwork changes a network on all hosts.
func (c *Client) UpdateNetwork(ctx context.Context, network string, update httpapi.NetworkUpdate) error {
	return c.execute(ctx, post(update, "networks", network, "update"))
}

// DeleteNetwork deletes a network that has no endpoints. Without force, the daemon's default
// network is an error.
func (c *Client) DeleteNetwork(ctx context.Context, network string, force bool) error {
	return c.execute(ctx, remove("networks", network).forced(force))
}

// PruneNetworks deletes the networks without endpoints, of those that have all the labels,
// which have the form key or key=value.
func (c *Client) PruneNetworks(ctx context.Context, labels ...string) (httpapi.PruneReport, error) {
	return ask[httpapi.PruneReport](ctx, c, post(nil, "networks", "prune").labelled(labels))
}

// Connect makes an endpoint in a network, which joins the sandbox of a container.
func (c *Client) Connect(ctx context.Context, network string, connect httpapi.NetworkConnect) (httpapi.Endpoint, error) {
	return ask[httpapi.Endpoint](ctx, c, post(connect, "networks", network, "connect"))
}

// Disconnect makes the endpoint of a container in a network leave, and deletes it.
func (c *Client) Disconnect(ctx context.Context, network, container string) error {
	return c.execute(ctx, post(httpapi.NetworkDisconnect{Container: container}, "networks", network, "disconnect"))
}
