package client

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// SandboxFilter selects the sandboxes to list. Empty fields are ignored.
type SandboxFilter struct {
	// ContainerID must match exactly; PartialContainerID and PartialID are ID prefixes.
	ContainerID, PartialContainerID, PartialID string
	// Labels have the form key or key=value; a sandbox must have all of them.
	Labels []string
}

// Sandboxes lists sandboxes.
func (c *Client) Sandboxes(ctx context.Context, filter SandboxFilter) ([]httpapi.Sandbox, error) {
	return ask[[]httpapi.Sandbox](ctx, c, get("sandboxes").labelled(filter.Labels).where("container-id", filter.ContainerID,
		"partial-container-id", filter.PartialContainerID, "partial-id", filter.PartialID))
}

// Sandbox looks up a sandbox by its ID, an ID prefix or its container's ID.
func (c *Client) Sandbox(ctx context.Context, sandbox string) (httpapi.Sandbox, error) {
	return ask[httpapi.Sandbox](ctx, c, get("sandboxes", sandbox))
}

// CreateSandbox creates a sandbox for a container and returns its ID. If sandbox.Lifetime is httpapi.LifetimeProcess,
// the daemon deletes the sandbox when its owner process exits. The owner is sandbox.OwnerPID or, by default, the
// calling process. If the daemon is too old for sandbox.Allow, the error is Unsupported, and no sandbox remains.
func (c *Client) CreateSandbox(ctx context.Context, sandbox httpapi.SandboxCreate) (id string, err error) {
	id, err = ask[string](ctx, c, post(sandbox, "sandboxes"))
	if err == nil {
		err = c.confirmAllowList(ctx, id, &sandbox)
	}
	if err != nil {
		return "", err
	}
	return id, nil
}

// confirmAllowList deletes a new sandbox and returns an error if the daemon has ignored its allow-list, as one of 0.11.0 does.
func (c *Client) confirmAllowList(ctx context.Context, id string, asked *httpapi.SandboxCreate) error {
	if asked == nil || asked.Allow == nil {
		return nil
	}

	created, err := c.Sandbox(ctx, id)
	if err == nil && created.Allow == nil {
		err = cnm.E("create sandbox", cnm.Unsupported, errors.New("the daemon does not support allow-lists; upgrade it to 0.12.0"))
	}
	if err != nil {
		return errors.Join(err, c.DeleteSandbox(context.WithoutCancel(ctx), id, true))
	}
	return nil
}

// DeleteSandbox deletes a sandbox and its endpoints. It fails if a process still uses the sandbox. That check is
// skipped if force is true, or if the sandbox's lifetime is tied to the calling process.
func (c *Client) DeleteSandbox(ctx context.Context, sandbox string, force bool) error {
	return c.execute(ctx, remove("sandboxes", sandbox).forced(force))
}

// SetSandboxKey binds a sandbox to a network namespace that another program has created. The key argument is the
// namespace's path, such as /proc/PID/ns/net. The result is the daemon's own path for the namespace.
func (c *Client) SetSandboxKey(ctx context.Context, sandbox, key string) (own string, err error) {
	return ask[string](ctx, c, post(httpapi.SandboxKey{Key: key}, "sandboxes", sandbox, "key"))
}

// SandboxStatistics returns the counters of a sandbox's interfaces.
func (c *Client) SandboxStatistics(ctx context.Context, sandbox string) (httpapi.SandboxStatistics, error) {
	return ask[httpapi.SandboxStatistics](ctx, c, get("sandboxes", sandbox, "statistics"))
}

// Statistics returns the counters of the interfaces of all sandboxes.
func (c *Client) Statistics(ctx context.Context) ([]httpapi.SandboxStatistics, error) {
	return ask[[]httpapi.SandboxStatistics](ctx, c, get("statistics"))
}

// Resolve reports how a DNS name resolves in the sandbox, and which network or upstream server answers.
func (c *Client) Resolve(ctx context.Context, sandbox, name string) (httpapi.Resolution, error) {
	return ask[httpapi.Resolution](ctx, c, get("sandboxes", sandbox, "resolve").where("name", name))
}
