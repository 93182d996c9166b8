package client

import (
	"context"

	"github.com/docker/libnetwork/httpapi"
)

// Services lists endpoints through the legacy /services route, which calls every endpoint a service. For load-balanced
// services, see BalancedServices.
func (c *Client) Services(ctx context.Context, filter EndpointFilter) ([]httpapi.Endpoint, error) {
	return ask[[]httpapi.Endpoint](ctx, c, get("services").where(
		"network", filter.Network, "name", filter.Name, "partial-id", filter.PartialID))
}

// Service returns an endpoint through the legacy /services route.
func (c *Client) Service(ctx context.Context, service string) (httpapi.Endpoint, error) {
	return ask[httpapi.Endpoint](ctx, c, get("services", service))
}

// CreateService creates an endpoint through the legacy /services route and returns its ID.
func (c *Client) CreateService(ctx context.Context, service httpapi.ServiceCreate) (id string, err error) {
	return ask[string](ctx, c, post(service, "services"))
}

// DeleteService deletes an endpoint through the legacy /services route. With Force it is detached from its sandbox
// first.
func (c *Client) DeleteService(ctx context.Context, service string, options httpapi.ServiceDelete) error {
	r := remove("services", service)
	r.body = options
	return c.execute(ctx, r)
}

// ServiceBackends returns the sandbox that a legacy service (an endpoint) is attached to, or an empty list.
func (c *Client) ServiceBackends(ctx context.Context, service string) ([]httpapi.Sandbox, error) {
	return ask[[]httpapi.Sandbox](ctx, c, get("services", service, "backend"))
}

// AttachService attaches a legacy service (an endpoint) to a sandbox and returns the sandbox's namespace path.
func (c *Client) AttachService(ctx context.Context, service string, join httpapi.EndpointJoin) (key string, err error) {
	return ask[string](ctx, c, post(join, "services", service, "backend"))
}

// DetachService detaches a legacy service (an endpoint) from a sandbox.
func (c *Client) DetachService(ctx context.Context, service, sandbox string) error {
	return c.execute(ctx, remove("services", service, "backend", sandbox))
}
