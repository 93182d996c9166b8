package client

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Policies lists the ingress policies of a network, or of all networks if network is empty.
func (c *Client) Policies(ctx context.Context, network string) ([]httpapi.Policy, error) {
	return ask[[]httpapi.Policy](ctx, c, get("policies").where("network", network))
}

// EgressPolicies lists the egress policies of a network, or of all networks if network is empty. The list is empty if
// the daemon is too old to support them.
func (c *Client) EgressPolicies(ctx context.Context, network string) ([]httpapi.Policy, error) {
	found, err := ask[[]httpapi.Policy](ctx, c, get("egress-policies").where("network", network))
	if errors.Is(err, cnm.NotFound) { // NotFound can only mean an older daemon without this API path, because an unknown network gives an empty list
		return []httpapi.Policy{}, nil
	}
	return found, err
}

// Policy returns a policy by its name, or by NAME.NETWORK.
func (c *Client) Policy(ctx context.Context, policy string) (httpapi.Policy, error) {
	return ask[httpapi.Policy](ctx, c, get("policies", policy))
}

// CreatePolicy creates a policy and returns its name as NAME.NETWORK. The policy is enforced by the time it returns.
func (c *Client) CreatePolicy(ctx context.Context, policy httpapi.PolicyCreate) (name string, err error) {
	if policy.Egress == nil {
		return ask[string](ctx, c, post(policy, "policies"))
	}
	if policy.Egress.KeepOpen != "" {
		if err := c.requireField(ctx, "EgressRule", "keep_open"); err != nil {
			return "", err
		}
	}
	name, err = ask[string](ctx, c, post(policy, "egress-policies"))
	if errors.Is(err, cnm.NotFound) {
		if _, route := ask[[]httpapi.Policy](ctx, c, get("egress-policies")); errors.Is(route, cnm.NotFound) {
			return "", &httpapi.Error{Kind: cnm.Unsupported, Message: "the daemon is of an earlier release, which has no egress policies; upgrade it to 0.3.0 or later, or restart it"}
		}
	}
	return name, err
}

// DeletePolicy deletes a policy.
func (c *Client) DeletePolicy(ctx context.Context, policy string) error {
	return c.execute(ctx, remove("policies", policy))
}
