package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const memberArgument = "CONTAINER|ENDPOINT.NETWORK"

// findMembers returns the endpoints that a command-line argument names: all endpoints of a container, or a single
// endpoint given as NAME.NETWORK. This host's containers come before those of other hosts, which are left out if local
// is true.
func findMembers(ctx context.Context, c *client.Client, argument string, local bool) ([]httpapi.Endpoint, error) {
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
	services, missing := c.BalancedServices(ctx, "")
	if missing != nil {
		return nil, missing
	}
	if found, missing := findMember(ctx, c, services, argument); missing != nil || found != nil {
		return found, missing
	}
	if local {
		return nil, err
	}
	if found, missing := findElsewhere(ctx, c, services, argument); missing != nil || found != nil {
		return found, missing
	}
	return nil, err
}

// findMember finds an endpoint by the name under which a service lists it as a backend. For containers of other
// runtimes, such as Docker, that name is an alias and not the endpoint's own name. It returns nil if no backend on this
// host has the name.
func findMember(ctx context.Context, c *client.Client, services []httpapi.BalancedService, argument string) ([]httpapi.Endpoint, error) {
	for _, service := range services {
		for _, member := range service.Members {
			if member.Host == "" && (argument == member.Name || argument == member.Name+"."+service.Network) {
				endpoint, err := c.Endpoint(ctx, member.ID)
				return []httpapi.Endpoint{endpoint}, err
			}
		}
	}
	return nil, nil
}

// findElsewhere finds the endpoints that an argument names among the backends on other hosts: those of a container, or one
// that is given as NAME.NETWORK or by a prefix of its ID. It returns nil if there are none.
func findElsewhere(ctx context.Context, c *client.Client, services []httpapi.BalancedService, argument string) (out []httpapi.Endpoint, _ error) {
	listedAs := make(map[string]string) // by endpoint ID
	for _, service := range services {
		for _, member := range service.Members {
			if member.Host != "" {
				listedAs[member.ID] = member.Name
			}
		}
	}
	if len(listedAs) == 0 {
		return nil, nil
	}
	all, err := c.Services(ctx, client.EndpointFilter{})
	all = slices.DeleteFunc(all, func(e httpapi.Endpoint) bool { return listedAs[e.ID] == "" })
	for _, e := range all {
		names := []string{e.ContainerName, e.Container, e.Name, listedAs[e.ID]}
		bare, _ := strings.CutSuffix(argument, "."+e.Network)
		byName := argument != "" && (slices.Contains(names, argument) || slices.Contains(names, bare))
		byID := len(argument) >= shortID && strings.HasPrefix(e.ID, argument)
		if byName || byID {
			e.Name = cmp.Or(e.ContainerName, listedAs[e.ID])
			out = append(out, e)
		}
	}
	if !slices.ContainsFunc(out, func(e httpapi.Endpoint) bool { return e.HostID != out[0].HostID || e.Container != out[0].Container }) {
		return out, err
	}
	var choices []string
	for _, e := range out {
		choices = append(choices, fmt.Sprintf("%.*s (network %s on host %s)", shortID, e.ID, e.Network, e.Host))
	}
	return nil, cnm.E("", cnm.Invalid, fmt.Errorf("backend %q: several containers have that name; give an endpoint ID instead: %s", argument, strings.Join(choices, ", ")))
}

// memberCommand sets up cmd to call the given function for each endpoint that the command's arguments name.
func (a *app) memberCommand(cmd *cobra.Command, do func(context.Context, *client.Client, httpapi.Endpoint) error) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = atLeast(memberArgument), a.completeSandboxes
	local := cmd.Flags().Bool("local", false, "never take a container of the same name on another host")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		var all []httpapi.Endpoint
		for _, arg := range args {
			found, err := findMembers(ctx, c, arg, *local)
			if err != nil {
				return err
			}
			all = append(all, found...)
		}
		errs := make(chan error)
		for _, endpoint := range all {
			if endpoint.HostID != "" {
				a.notef("%s.%s: is on host %s\n", endpoint.Name, endpoint.Network, endpoint.Host)
			}
		}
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
		report, err := c.DisableMemberReport(ctx, e.ID)
		for _, text := range report.Warnings {
			a.warn([]string{e.Name + "." + e.Network + ": " + text})
		}
		return err
	})
}

func (a *app) serviceDrainCommand() *cobra.Command {
	var limit time.Duration
	var stop bool
	cmd := a.memberCommand(&cobra.Command{
		Use: "drain " + memberArgument + "...", Short: "Disable backends and wait for their connections to close",
		Long: `Stop sending new connections to backends and wait for the open ones to close. Connections still
open after --for are reset. Draining continues if this command is interrupted. A backend may be on
another host. A server that finishes its requests at its stop signal needs no drain: just stop it.`,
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
	look := 50 * time.Millisecond
	if e.HostID != "" {
		look = 500 * time.Millisecond // each request to another host writes to the cluster store
	}
	name, said := e.Name+"."+e.Network, 0
	for {
		m, err := membershipOf(ctx, c, e)
		if err != nil {
			return err
		}
		switch {
		case m.Until.IsZero():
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

// membershipOf returns a backend's state. For a backend on this host, it uses a route that daemons of all releases have.
func membershipOf(ctx context.Context, c *client.Client, e httpapi.Endpoint) (httpapi.Membership, error) {
	if e.HostID != "" {
		return c.Membership(ctx, e.ID)
	}
	now, err := c.Endpoint(ctx, e.ID)
	if err != nil || now.Membership == nil {
		return httpapi.Membership{}, err
	}
	return *now.Membership, nil
}
