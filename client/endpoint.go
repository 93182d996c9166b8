package client

import (
	"context"

	"github.com/docker/libnetwork/httpapi"
)

// EndpointFilter selects the endpoints to list. Empty fields are ignored.
type EndpointFilter struct {
	// Network is a network's ID, ID prefix or name. Only Client.Endpoints and Client.Services use this field.
	Network string
	// Name must match exactly; PartialID is an ID prefix.
	Name, PartialID string
	// Container selects the endpoints of one container. Only Client.Endpoints uses this field.
	Container string
	// Labels selects the endpoints that have all of these labels, each "key" or "key=value". Only Client.Endpoints uses
	// this field.
	Labels []string
}

// Endpoints lists the endpoints of all networks.
func (c *Client) Endpoints(ctx context.Context, filter EndpointFilter) ([]httpapi.Endpoint, error) {
	return ask[[]httpapi.Endpoint](ctx, c, get("endpoints").labelled(filter.Labels).where(
		"network", filter.Network, "name", filter.Name, "partial-id", filter.PartialID, "container", filter.Container))
}

// Endpoint looks up an endpoint by ID, ID prefix or name, in all networks.
func (c *Client) Endpoint(ctx context.Context, endpoint string) (httpapi.Endpoint, error) {
	return ask[httpapi.Endpoint](ctx, c, get("endpoints", endpoint))
}

// DeleteEndpoint deletes an endpoint of any network. It fails if the endpoint is in a sandbox, unless force is true,
// which detaches it first.
func (c *Client) DeleteEndpoint(ctx context.Context, endpoint string, force bool) error {
	return c.execute(ctx, remove("endpoints", endpoint).forced(force))
}

// NetworkEndpoints lists the endpoints of a network.
func (c *Client) NetworkEndpoints(ctx context.Context, network string, filter EndpointFilter) ([]httpapi.Endpoint, error) {
	return ask[[]httpapi.Endpoint](ctx, c, get("networks", network, "endpoints").where(
		"name", filter.Name, "partial-id", filter.PartialID))
}

// NetworkEndpoint returns an endpoint of a network.
func (c *Client) NetworkEndpoint(ctx context.Context, network, endpoint string) (httpapi.Endpoint, error) {
	return ask[httpapi.Endpoint](ctx, c, get("networks", network, "endpoints", endpoint))
}

// CreateEndpoint creates an endpoint in a network and returns its ID.
func (c *Client) CreateEndpoint(ctx context.Context, network string, endpoint httpapi.EndpointCreate) (id string, err error) {
	return ask[string](ctx, c, post(endpoint, "networks", network, "endpoints"))
}

// DeleteNetworkEndpoint deletes an endpoint of a network. The endpoint must not be attached to a sandbox.
func (c *Client) DeleteNetworkEndpoint(ctx context.Context, network, endpoint string) error {
	return c.execute(ctx, remove("networks", network, "endpoints", endpoint))
}

// Join attaches an endpoint to a sandbox and returns the sandbox's key, the path of its network namespace.
func (c *Client) Join(ctx context.Context, network, endpoint string, join httpapi.EndpointJoin) (key string, err error) {
	return ask[string](ctx, c, post(join, "networks", network, "endpoints", endpoint, "sandboxes"))
}

// Leave detaches an endpoint from a sandbox.
func (c *Client) Leave(ctx context.Context, network, endpoint, sandbox string) error {
	return c.execute(ctx, remove("networks", network, "endpoints", endpoint, "sandboxes", sandbox))
}
