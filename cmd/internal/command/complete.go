package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
)

// completeWait is the timeout for fetching names during shell completion.
const completeWait = 2 * time.Second

// completion is cobra's type of completion function.
type completion = func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective)

// names returns a completion that fetches names from the daemon. It offers none if the daemon is down.
func (a *app) names(find func(context.Context, *client.Client) ([]string, error)) completion {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmd.Context(), completeWait)
		defer cancel()
		c, err := a.client(ctx)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		defer c.Close()
		found, err := find(ctx, c)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

func networkNames(ctx context.Context, c *client.Client) (out []string, err error) {
	networks, err := c.Networks(ctx, client.NetworkFilter{})
	for _, n := range networks {
		out = append(out, n.Name)
	}
	return out, err
}

func containerNames(ctx context.Context, c *client.Client) (out []string, err error) {
	sandboxes, err := c.Sandboxes(ctx, client.SandboxFilter{})
	for _, s := range sandboxes {
		out = append(out, s.ContainerID)
	}
	return out, err
}

func endpointNames(ctx context.Context, c *client.Client) (out []string, err error) {
	endpoints, err := c.Endpoints(ctx, client.EndpointFilter{})
	for _, e := range endpoints {
		out = append(out, e.Name)
	}
	return out, err
}

func serviceNames(ctx context.Context, c *client.Client) (out []string, err error) {
	services, err := c.Services(ctx, client.EndpointFilter{})
	for _, s := range services {
		out = append(out, s.Name+"."+s.Network)
	}
	return out, err
}

// inOrder returns a shell completion function that completes positional argument i with steps[i]. It offers no
// completions for any further arguments.
func inOrder(steps ...completion) completion {
	return func(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(steps) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return steps[len(args)](cmd, args, begun)
	}
}

func (a *app) completeNetworks(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return a.names(networkNames)(cmd, args, begun)
}

func (a *app) completeNetworkOnly(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return inOrder(a.names(networkNames))(cmd, args, begun)
}

func (a *app) completeSandboxes(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return a.names(containerNames)(cmd, args, begun)
}

func (a *app) completeEndpoints(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return a.names(endpointNames)(cmd, args, begun)
}

func (a *app) completeServices(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return inOrder(a.names(serviceNames))(cmd, args, begun)
}

func (a *app) completeNetworkAndSandbox(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return inOrder(a.names(networkNames), a.names(containerNames))(cmd, args, begun)
}

func (a *app) completeSandboxAndService(cmd *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
	return inOrder(a.names(containerNames), a.names(serviceNames))(cmd, args, begun)
}
