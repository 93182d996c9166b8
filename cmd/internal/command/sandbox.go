package command

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

func (a *app) sandboxCommand() *cobra.Command {
	return group(&cobra.Command{Use: "sandbox", Short: "Manage sandboxes, the network stacks of containers"},
		a.sandboxListCommand(), a.sandboxInspectCommand("inspect SANDBOX...", "SANDBOX"), a.sandboxRemoveCommand("rm SANDBOX...", "SANDBOX"), a.sandboxKeyCommand())
}

func (a *app) containerCommand() *cobra.Command {
	return group(&cobra.Command{Use: "container", Short: "Manage container network namespaces"},
		a.containerCreateCommand(), a.sandboxes(&cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List containers (same as ps)"}, containerView()),
		a.sandboxInspectCommand("inspect CONTAINER...", "CONTAINER"), a.sandboxRemoveCommand("rm CONTAINER...", "CONTAINER"))
}

func (a *app) containerCreateCommand() *cobra.Command {
	var body httpapi.SandboxCreate
	var publish []string
	cmd := &cobra.Command{
		Use: "create CONTAINER", Short: "Create a sandbox for a container and print the sandbox ID",
		Example: "  dnet container create c1\n  dnet container create --external c2 && dnet sandbox key c2 /proc/1234/ns/net",
		Args:    exactly("CONTAINER"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.StringVar(&body.HostName, "hostname", "", "host `name` of the container")
	flags.StringVar(&body.DomainName, "domainname", "", "`domain` name of the container")
	flags.StringArrayVar(&body.DNS, "dns", nil, "upstream DNS server `address`; repeatable")
	flags.StringArrayVar(&body.DNSSearch, "dns-search", nil, "DNS search `domain`; repeatable")
	flags.StringArrayVarP(&publish, "publish", "p", nil, "publish a `port` or range on the host, as [[IP:]PORT:]PORT[/PROTOCOL]; repeatable")
	flags.BoolVar(&body.UseExternalKey, "external", false, "use a namespace supplied later with: dnet sandbox key")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) (err error) {
		body.ContainerID = args[0]
		if err := checkNewNames("container", args[0]); err != nil {
			return err
		}
		if err := checkServers(body.DNS); err != nil {
			return err
		}
		if body.Ports, err = parsePorts(publish); err != nil {
			return err
		}
		body.ExtraHosts = withMachine(nil)
		id, err := c.CreateSandbox(ctx, body)
		if err != nil {
			return err
		}
		a.printf("%s\n", id)
		return nil
	})
	return cmd
}

func (a *app) sandboxRemoveCommand(use, name string) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: use, Aliases: []string{"remove"}, Short: "Remove sandboxes, with their endpoints",
		Args: atLeast(name), ValidArgsFunction: a.completeSandboxes,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("container", args); err != nil {
				return err
			}
			return a.eachOf(args, func(name string) error { return c.DeleteSandbox(ctx, name, force) })
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "also remove sandboxes in use; their processes keep running without a network")
	acceptSwitch(cmd.Flags(), "volumes", "v")
	return cmd
}

func sandboxView() view[httpapi.Sandbox] {
	return view[httpapi.Sandbox]{
		id: func(s httpapi.Sandbox) string { return s.ID },
		columns: []column[httpapi.Sandbox]{
			{"SANDBOX ID", func(s httpapi.Sandbox, whole bool) string { return cut(s.ID, whole) }},
			{"CONTAINER", func(s httpapi.Sandbox, whole bool) string { return cutName(s.ContainerID, whole) }},
			{"NETWORKS", func(s httpapi.Sandbox, _ bool) string { return strings.Join(networksOf(s), " ") }},
			{"KEY", func(s httpapi.Sandbox, _ bool) string { return s.Key }},
		},
		named: map[string]func(httpapi.Sandbox) string{"CONTAINER": containerName},
		filters: map[string]func(httpapi.Sandbox, string) bool{
			"id":        func(s httpapi.Sandbox, v string) bool { return isPrefix(s.ID, v) },
			"container": func(s httpapi.Sandbox, v string) bool { return isPrefix(s.ContainerID, v) },
			"network": func(s httpapi.Sandbox, v string) bool {
				return slices.ContainsFunc(s.Endpoints, func(e httpapi.Endpoint) bool { return e.Network == v || isPrefix(e.NetworkID, v) })
			},
			"lifetime": func(s httpapi.Sandbox, v string) bool { return s.Lifetime == v },
			"label": func(s httpapi.Sandbox, v string) bool {
				labels := map[string]string{}
				for key, value := range s.Labels {
					labels[key] = text(value)
				}
				return hasLabel(labels, v)
			},
		},
	}
}

// containerName returns a container's name in its runtime, or else its shortened ID.
func containerName(s httpapi.Sandbox) string {
	return cutName(cmp.Or(s.RuntimeName, s.ContainerID), false)
}

// containerCells has the text that stands for a container in a table, by container ID.
type containerCells map[string]string

// containerCells returns the containers' names on a terminal, and otherwise nil, since piped output has IDs.
func (a *app) containerCells(ctx context.Context, c *client.Client) (containerCells, error) {
	if !a.outTerminal {
		return nil, nil
	}
	sandboxes, err := c.Sandboxes(ctx, client.SandboxFilter{})
	cells := make(containerCells)
	for _, s := range sandboxes {
		cells[s.ContainerID] = containerName(s)
	}
	return cells, err
}

func (c containerCells) of(id string) string { return cmp.Or(c[id], cutName(id, false)) }

func networksOf(s httpapi.Sandbox) (out []string) {
	for _, e := range s.Endpoints {
		out = append(out, e.Network)
	}
	return out
}

func (a *app) sandboxListCommand() *cobra.Command {
	return a.sandboxes(&cobra.Command{Use: "ls", Aliases: []string{"list"}, Short: "List sandboxes"}, sandboxView())
}

// sandboxes sets up cmd as a command that lists sandboxes, with the columns and filters of v.
func (a *app) sandboxes(cmd *cobra.Command, v view[httpapi.Sandbox]) *cobra.Command {
	var flags listFlags
	cmd.Args, cmd.ValidArgsFunction = exactly(), cobra.NoFileCompletions
	bindList(a, cmd, v, &flags)
	acceptSwitch(cmd.Flags(), "all", "a")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&flags); err != nil {
			return err
		}
		sandboxes, err := c.Sandboxes(ctx, client.SandboxFilter{})
		if err != nil {
			return err
		}
		return v.show(a, &flags, sandboxes)
	})
	return cmd
}

func (a *app) sandboxInspectCommand(use, name string) *cobra.Command {
	var form formatter
	cmd := &cobra.Command{
		Use: use, Short: "Show sandboxes and their endpoints in detail",
		Args: atLeast(name), ValidArgsFunction: a.completeSandboxes,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("sandbox", args); err != nil {
				return err
			}
			return inspect(&form, args, func(name string) (httpapi.Sandbox, error) { return c.Sandbox(ctx, name) })
		}),
	}
	bindInspect[httpapi.Sandbox](a, cmd, &form)
	return cmd
}

func (a *app) sandboxKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "key SANDBOX [NAMESPACE]", Short: "Print or set the path of a sandbox's network namespace",
		Long: `Print the path of a sandbox's network namespace. With NAMESPACE, such as /proc/PID/ns/net, set the
namespace of a sandbox created by: dnet container create --external`,
		Example: "  nsenter --net=$(dnet sandbox key c1) ip address",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 2 {
				return count(args, 2, []string{"SANDBOX", "NAMESPACE"})
			}
			return count(args, 2, []string{"SANDBOX"})
		},
		ValidArgsFunction: a.completeSandboxes,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkName("sandbox", args[0]); err != nil {
				return err
			}
			if len(args) == 1 {
				sandbox, err := c.Sandbox(ctx, args[0])
				if err != nil {
					return err
				}
				a.printf("%s\n", sandbox.Key)
				return nil
			}
			if !strings.HasPrefix(args[1], "/") {
				return invalid("namespace", args[1], "want an absolute path, such as /proc/1234/ns/net")
			}
			key, err := c.SetSandboxKey(ctx, args[0], args[1])
			if err != nil {
				return err
			}
			a.printf("%s\n", key)
			return nil
		}),
	}
}
