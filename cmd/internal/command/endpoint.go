package command

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

func (a *app) endpointCommand() *cobra.Command {
	return group(&cobra.Command{Use: "endpoint", Short: "Manage endpoints"},
		a.endpointCreateCommand(), a.endpointListCommand(), a.endpointInspectCommand(), a.endpointRemoveCommand())
}

func (a *app) endpointCreateCommand() *cobra.Command {
	var f endpointFlags
	cmd := &cobra.Command{
		Use: "create NETWORK ENDPOINT", Short: "Create an unattached endpoint and print its ID",
		Example: "  dnet endpoint create --ip 172.30.0.10 web www",
		Args:    exactly("NETWORK", "ENDPOINT"), ValidArgsFunction: a.completeNetworkOnly,
	}
	f.bind(cmd.Flags())
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		if err := cmp.Or(checkName("name", args[0]), checkNewNames("name", args[1:]...)); err != nil {
			return err
		}
		body, err := f.body(args[1])
		if err != nil {
			return err
		}
		id, err := c.CreateEndpoint(ctx, args[0], body)
		if err != nil {
			return err
		}
		a.printf("%s\n", id)
		return nil
	})
	return cmd
}

func endpointView() view[httpapi.Endpoint] {
	return view[httpapi.Endpoint]{
		id: func(e httpapi.Endpoint) string { return e.ID },
		columns: []column[httpapi.Endpoint]{
			{"ENDPOINT ID", func(e httpapi.Endpoint, whole bool) string { return cut(e.ID, whole) }},
			{"NAME", func(e httpapi.Endpoint, whole bool) string { return cutName(e.Name, whole) }},
			{"NETWORK", func(e httpapi.Endpoint, _ bool) string { return e.Network }},
			{"CONTAINER", containerColumn},
			{"ADDRESSES", func(e httpapi.Endpoint, _ bool) string { return addressesOf(e) }},
		},
		named: map[string]func(httpapi.Endpoint) string{"NAME": chosenName},
		filters: map[string]func(httpapi.Endpoint, string) bool{
			"name":    func(e httpapi.Endpoint, v string) bool { return e.Name == v },
			"id":      func(e httpapi.Endpoint, v string) bool { return isPrefix(e.ID, v) },
			"network": func(e httpapi.Endpoint, v string) bool { return e.Network == v || isPrefix(e.NetworkID, v) },
			"container": func(e httpapi.Endpoint, v string) bool {
				return isPrefix(e.Container, v) || (v != "" && e.ContainerName == v)
			},
			"label": func(e httpapi.Endpoint, v string) bool { return hasLabel(e.Labels, v) },
		},
	}
}

// chosenName returns an endpoint's name, or "-" if a runtime made it from an ID: Docker uses its own endpoint ID, and
// CNI the container ID and the interface name.
func chosenName(e httpapi.Endpoint) string {
	id, _, _ := strings.Cut(e.Name, "-")
	if e.Container != "" && (cutName(id, false) != id || cutName(e.Name, false) != e.Name) {
		return "-"
	}
	return e.Name
}

// containerColumn returns the table cell for an endpoint's container: its name in the container runtime, or else its
// ID.
func containerColumn(e httpapi.Endpoint, whole bool) string {
	return cutName(cmp.Or(e.ContainerName, e.Container), whole)
}

// addressesOf returns an endpoint's addresses without prefix lengths.
func addressesOf(e httpapi.Endpoint) string {
	var out []string
	for _, prefix := range e.Addresses {
		out = append(out, prefix.Addr().String())
	}
	return strings.Join(out, " ")
}

func (a *app) endpointListCommand() *cobra.Command {
	var flags listFlags
	v := endpointView()
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List endpoints",
		Example: "  dnet endpoint ls --filter network=web",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	bindList(a, cmd, v, &flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&flags); err != nil {
			return err
		}
		endpoints, err := c.Endpoints(ctx, client.EndpointFilter{})
		if err != nil {
			return err
		}
		return v.show(a, &flags, endpoints)
	})
	return cmd
}

func (a *app) endpointInspectCommand() *cobra.Command {
	var form formatter
	cmd := &cobra.Command{
		Use: "inspect ENDPOINT...", Short: "Show endpoints in detail",
		Args: atLeast("ENDPOINT"), ValidArgsFunction: a.completeEndpoints,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("endpoint", args); err != nil {
				return err
			}
			return inspect(&form, args, func(name string) (httpapi.Endpoint, error) { return c.Endpoint(ctx, name) })
		}),
	}
	bindInspect[httpapi.Endpoint](a, cmd, &form)
	return cmd
}

func (a *app) endpointRemoveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "rm ENDPOINT...", Aliases: []string{"remove"}, Short: "Remove endpoints",
		Args: atLeast("ENDPOINT"), ValidArgsFunction: a.completeEndpoints,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("endpoint", args); err != nil {
				return err
			}
			return a.eachOf(args, func(name string) error { return c.DeleteEndpoint(ctx, name, force) })
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "also remove endpoints that are attached to a container")
	return cmd
}
