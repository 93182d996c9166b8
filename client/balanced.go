package client

import (
	"context"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// BalancedServices lists the services that have several containers behind them, of a network or, if that is empty, of all.
func (c *Client) BalancedServices(ctx context.Context, network string) ([]httpapi.BalancedService, error) {
	return ask[[]httpapi.BalancedService](ctx, c, get("balanced-services").where("network", network))
}

// BalancedService returns a service with its members.
func (c *Client) BalancedService(ctx context.Context, service string) (httpapi.BalancedService, error) {
	return ask[httpapi.BalancedService](ctx, c, get("balanced-services", service))
}

// CreateBalancedService makes a service for several containers and returns its id.
func (c *Client) CreateBalancedService(ctx context.Context, service httpapi.BalancedServiceCreate) (id string, err error) {
	return ask[string](ctx, c, post(service, "balanced-services"))
}

// UpdateBalancedService changes a service, which keeps its addresses.
func (c *Client) UpdateBalancedService(ctx context.Context, service string, update httpapi.BalancedServiceUpdate) error {
	return c.execute(ctx, post(update, "balanced-services", service, "update"))
}

// DeleteBalancedService deletes a service. Its members go on.
func (c *Client) DeleteBalancedService(ctx context.Context, service string) error {
	return c.execute(ctx, remove("balanced-services", service))
}

// DrainMember keeps new connections of services away from an endpoint, and ends those that are still open after a time. It does not wait
// for that: Endpoint tells how far it is.
func (c *Client) DrainMember(ctx context.Context, endpoint string, limit time.Duration) error {
	return c.execute(ctx, post(httpapi.MemberDrain{Seconds: limit.Seconds()}, "endpoints", endpoint, "drain"))
}

// DisableMember keeps new connections of services away from an endpoint. Open ones go on.
func (c *Client) DisableMember(ctx context.Context, endpoint string) error {
	return c.execute(ctx, post(nil, "endpoints", endpoint, "disable"))
}

// EnableMember takes DisableMember and DrainMember back.
func (c *Client) EnableMember(ctx context.Context, endpoint string) error {
	return c.execute(ctx, post(nil, "endpoints", endpoint, "enable"))
}
