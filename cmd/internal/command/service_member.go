package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const memberArgument = "CONTAINER|ENDPOINT.NETWORK"

// findMembers returns the endpoints that a command-line argument names: all endpoints of a container, or a single
// endpoint given as NAME.NETWORK.
func findMembers(ctx context.Context, c *client.Client, argument string) ([]httpapi.Endpoint, error) {
	sandbox, err := c.Sandbox(ctx, argument)
	if err == nil {
		if len(sandbox.Endpoints) == 0 {
			return nil, cnm.E("", cnm.NotFound, fmt.Errorf("container %q: is not connected to any network", argument))
		}
		// Container runtimes name endpoints by ID, so use the container's name to make messages readable.
		for i, endpoint := range sandbox.Endpoints {
			sandbox.Endpoints[i].Name = cmp.Or(sandbox.RuntimeName, endpoint.Name)
		}
		return sandbox.Endpoints, nil
	}
	if !errors.Is(err, cnm.NotFound) {
		return nil, err
	}
	endpoint, missing := c.Endpoint(ctx, argument)
	if !errors.Is(missing, cnm.NotFound) {
		return []httpapi.Endpoint{endpoint}, missing
	}
	found, missing := findMember(ctx, c, argument)
	if missing != nil || found != nil {
		return found, missing
	}
	return nil, err
}

// findMember finds an endpoint by the name under which a service lists it as a backend. For containers of other
// runtimes, such as Docker, that name is an alias and not the endpoint's own name.
func findMember(ctx context.Context, c *client.Client, argument string) ([]httpapi.Endpoint, error) {
	services, err := c.BalancedServices(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, service := range services {
		for _, member := range service.Members {
			if argument != member.Name && argument != member.Name+"."+service.Network {
				continue
			}
			if member.Host != "" {
				return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("backend %q: is on the host with ID %s; run the command there", argument, member.Host))
			}
			endpoint, err := c.Endpoint(ctx, member.ID)
			return []httpapi.Endpoint{endpoint}, err
		}
	}
	return nil, nil
}

// memberCommand sets up cmd to call the given function for each endpoint that the command's arguments name.
func (a *app) memberCommand(cmd *cobra.Command, do func(context.Context, *client.Client, httpapi.Endpoint) error) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = atLeast(memberArgument), a.completeSandboxes
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		var all []httpapi.Endpoint
		for _, arg := range args {
			found, err := findMembers(ctx, c, arg)
			if err != nil {
				return err
			}
			all = append(all, found...)
		}
		errs := make(chan error)
		for _, endpoint := range all {
			go func() { errs <- do(ctx, c, endpoint) }()
		}
		var err error
		for range all {
			err = errors.Join(err, <-errs)
		}
		return err
	})
	return cmd
}

func (a *app) serviceEnableCommand() *cobra.Command {
	return a.memberCommand(&cobra.Command{
		Use: "enable " + memberArgument + "...", Aliases: []string{"ready", "undrain"}, Short: "Return backends to load balancing",
	}, func(ctx context.Context, c *client.Client, e httpapi.Endpoint) error {
		return c.EnableMember(ctx, e.ID)
	})
}

func (a *app) serviceDisableCommand() *cobra.Command {
	return a.memberCommand(&cobra.Command{
		Use: "disable " + memberArgument + "...", Short: "Stop sending new connections to backends",
	}, func(ctx context.Context, c *client.Client, e httpapi.Endpoint) error {
		return c.DisableMember(ctx, e.ID)
	})
}

func (a *app) serviceDrainCommand() *cobra.Command {
	var limit time.Duration
	var stop bool
	cmd := a.memberCommand(&cobra.Command{
		Use: "drain " + memberArgument + "...", Short: "Disable backends and wait for their connections to close",
		Long: `Stop sending new connections to backends and wait for the open ones to close. Connections still
open after --for are reset. Draining continues if this command is interrupted.`,
		Example: `  dnet service drain --for 1m web1 && dnet rm -f web1
  dnet service drain --stop web1`,
	}, func(ctx context.Context, c *client.Client, e httpapi.Endpoint) error {
		if stop {
			return c.EnableMember(ctx, e.ID)
		}
		if limit < 0 {
			return invalid("for", limit.String(), "want a duration of 0 or more, such as 30s")
		}
		if err := c.DrainMember(ctx, e.ID, limit); err != nil {
			return err
		}
		return a.awaitDrained(ctx, c, e)
	})
	cmd.Flags().DurationVar(&limit, "for", 30*time.Second, "time to wait before resetting open connections")
	cmd.Flags().BoolVar(&stop, "stop", false, "cancel draining and enable the backends")
	return cmd
}

// awaitDrained waits until a service backend has finished draining its connections. It prints the number of open
// connections whenever that number changes.
func (a *app) awaitDrained(ctx context.Context, c *client.Client, e httpapi.Endpoint) error {
	const look = 50 * time.Millisecond
	name, said := e.Name+"."+e.Network, 0
	for {
		now, err := c.Endpoint(ctx, e.ID)
		if err != nil {
			return err
		}
		m := now.Membership
		switch {
		case m == nil || m.Until.IsZero():
			return cnm.E("drain "+name, cnm.Conflict, errors.New("the backend was re-enabled, or detached from its container"))
		case m.State == httpapi.MemberDrained:
			a.notef("%s: drained\n", name)
			return nil
		case m.Connections != said:
			said = m.Connections
			a.notef("%s: %d open connections, %s left\n", name, said, time.Until(m.Until).Round(time.Second))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(look):
		}
	}
}
