package client

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Apply makes a declaration true: all of it or nothing. With dryRun it only reports what there is to do.
func (c *Client) Apply(ctx context.Context, declaration httpapi.Apply, dryRun bool) (httpapi.ApplyReport, error) {
	r := post(declaration, "apply")
	if dryRun {
		r = r.where("dry-run", "true")
	}
	return ask[httpapi.ApplyReport](ctx, c, r)
}

// Declaration returns what there is in the form that Apply takes: what an owner has declared, or all if the owner is empty.
func (c *Client) Declaration(ctx context.Context, owner string) (httpapi.Declaration, error) {
	out, err := ask[httpapi.Declaration](ctx, c, get("apply").where("owner", owner))
	if errors.Is(err, cnm.Unsupported) { // daemons of earlier releases would refuse the parameter
		return ask[httpapi.Declaration](ctx, c, get("apply").where("owner", owner, "egress", "true"))
	}
	return out, err
}

// Confirm keeps what an owner has applied for a time only. NotFound means that it has gone back already.
func (c *Client) Confirm(ctx context.Context, owner string) error {
	return c.execute(ctx, post(nil, "apply", owner, "confirm"))
}
