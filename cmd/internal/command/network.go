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

func (a *app) networkCommand() *cobra.Command {
	return group(&cobra.Command{Use: "network", Short: "Manage networks"},
		a.networkCreateCommand(), a.networkUpdateCommand(), a.networkRemoveCommand(), a.networkListCommand(), a.networkInfoCommand(),
		a.networkInspectCommand(), a.networkConnectCommand(), a.networkDisconnectCommand(), a.networkPruneCommand())
}

const hostAccessUsage = "let the processes of all hosts reach the overlay network's containers and VIPs"

func (a *app) networkUpdateCommand() *cobra.Command {
	var hostAccess bool
	var assign, release, trusted string
	cmd := &cobra.Command{
		Use: "update NETWORK", Short: "Change a network on all hosts",
		Example: "  dnet network update --host-access app\n  dnet network update --host-access=false app\n" +
			"  dnet network update --trusted-host-interfaces wg0 app\n  dnet network update --assign-name web=shop proxy",
		Args: exactly("NETWORK"), ValidArgsFunction: a.completeNetworks,
	}

	flags := cmd.Flags()
	flags.BoolVar(&hostAccess, "host-access", false, hostAccessUsage)
	flags.StringVar(&trusted, "trusted-host-interfaces", "", "open all ports of the network's containers to these interfaces of their host, as `NAME[:NAME...]`; empty for none")
	flags.StringVar(&assign, "assign-name", "", "hand a service's name over to another Compose project, as `NAME=PROJECT`")
	flags.StringVar(&release, "release-name", "", "free the name of a service that a Compose project no longer has, as `NAME=PROJECT`")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		changes := slices.DeleteFunc([]string{"host-access", "trusted-host-interfaces", "assign-name", "release-name"},
			func(flag string) bool { return !flags.Changed(flag) })
		switch {
		case len(changes) == 0:
			return invalid("network", args[0], "nothing to change; see: dnet network update --help")
		case len(changes) > 1:
			return invalid("network", args[0], "make one change at a time")
		case flags.Changed("host-access"):
			return c.UpdateNetwork(ctx, args[0], httpapi.NetworkUpdate{HostAccess: &hostAccess})
		case flags.Changed("trusted-host-interfaces"):
			return c.UpdateNetwork(ctx, args[0], httpapi.NetworkUpdate{TrustedHostInterfaces: &trusted})
		}

		name, project, _ := strings.Cut(assign+release, "=")
		if name == "" || project == "" {
			return invalid("--"+changes[0], assign+release, "want NAME=PROJECT, such as web=shop")
		}
		update := httpapi.NamesUpdate{Project: project, Release: []string{name}}
		if assign != "" {
			update = httpapi.NamesUpdate{Project: project, Assign: []string{name}}
		}
		_, err := c.UpdateNames(ctx, args[0], update)
		return err
	})
	return cmd
}

func (a *app) networkRemoveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "rm NETWORK...", Aliases: []string{"remove"}, Short: "Remove networks that have no endpoints",
		Example: "  dnet network rm web",
		Args:    atLeast("NETWORK"), ValidArgsFunction: a.completeNetworks,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("network", args); err != nil {
				return err
			}
			return a.eachOf(args, func(name string) error { return c.DeleteNetwork(ctx, name, force) })
		}),
	}
	cmd.Flags().BoolVarP(&force, "force", "f", false, "allow removing the default network")
	return cmd
}

// networkView describes the table of networks, with the same columns as the dnet of moby/libnetwork.
func networkView() view[httpapi.Network] {
	return view[httpapi.Network]{
		id: func(n httpapi.Network) string { return n.ID },
		columns: []column[httpapi.Network]{
			{"NETWORK ID", func(n httpapi.Network, whole bool) string { return cut(n.ID, whole) }},
			{"NAME", func(n httpapi.Network, _ bool) string { return n.Name }},
			{"TYPE", func(n httpapi.Network, _ bool) string { return n.Type }},
		},
		filters: map[string]func(httpapi.Network, string) bool{
			"name":   func(n httpapi.Network, v string) bool { return n.Name == v },
			"id":     func(n httpapi.Network, v string) bool { return isPrefix(n.ID, v) },
			"driver": func(n httpapi.Network, v string) bool { return n.Type == v },
			"scope":  func(n httpapi.Network, v string) bool { return n.Scope == v },
			"label":  func(n httpapi.Network, v string) bool { return hasLabel(n.Labels, v) },
		},
	}
}

func isPrefix(id, beginning string) bool {
	return beginning != "" && len(id) >= len(beginning) && id[:len(beginning)] == beginning
}

func (a *app) networkListCommand() *cobra.Command {
	var flags listFlags
	var latest bool
	var last int
	v := networkView()
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List networks",
		Example: "  dnet network ls --filter driver=bridge\n  dnet network ls --format '{{.Name}} {{range .Subnets}}{{.Pool}} {{end}}'",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().BoolVarP(&latest, "latest", "l", false, "show the newest network")
	cmd.Flags().IntVarP(&last, "last", "n", 0, "show this many of the newest networks (default: all)")
	bindList(a, cmd, v, &flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&flags); err != nil {
			return err
		}
		networks, err := c.Networks(ctx, client.NetworkFilter{})
		if err != nil {
			return err
		}
		if latest {
			last = 1
		}
		if last > 0 {
			slices.SortStableFunc(networks, func(a, b httpapi.Network) int { return b.Created.Compare(a.Created) })
			networks = networks[:min(last, len(networks))]
		}
		return v.show(a, &flags, networks)
	})
	return cmd
}

func (a *app) networkInfoCommand() *cobra.Command {
	return &cobra.Command{
		Use: "info NETWORK", Short: "Show a summary of a network",
		Args: exactly("NETWORK"), ValidArgsFunction: a.completeNetworks,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkName("network", args[0]); err != nil {
				return err
			}
			n, err := c.Network(ctx, args[0])
			if err != nil {
				return err
			}
			a.printf("Network Id: %s\nName: %s\nType: %s\n", n.ID, n.Name, n.Type)
			for _, e := range n.Endpoints {
				a.printf(" Service Id: %s\n\tName: %s\n", e.ID, e.Name)
			}
			return nil
		}),
	}
}

func (a *app) networkInspectCommand() *cobra.Command {
	var form formatter
	cmd := &cobra.Command{
		Use: "inspect NETWORK...", Short: "Show networks in detail, with their allocated addresses",
		Example: "  dnet network inspect web\n  dnet network inspect --format '{{range .Subnets}}{{.Used}} of {{.Pool}}{{end}}' web",
		Args:    atLeast("NETWORK"), ValidArgsFunction: a.completeNetworks,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("network", args); err != nil {
				return err
			}
			return inspect(&form, args, func(name string) (httpapi.Network, error) { return c.Network(ctx, name) })
		}),
	}
	bindInspect[httpapi.Network](a, cmd, &form)
	return cmd
}

func (a *app) networkPruneCommand() *cobra.Command {
	var labels []string
	var force bool
	var filters []string
	var form formatter
	cmd := &cobra.Command{
		Use: "prune", Short: "Remove unused networks",
		Long: `Remove all networks without endpoints, except the default network. On a terminal, ask for
confirmation first.`,
		Example: "  dnet network prune --label owner=ci",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringArrayVar(&labels, "label", nil, "only networks with the label `key[=value]`; repeatable")
	cmd.Flags().StringArrayVar(&filters, "filter", nil, "same as --label, written as `label=key[=value]`; repeatable")
	cmd.Flags().BoolVarP(&force, "force", "f", false, "do not ask for confirmation")
	addFormat[httpapi.PruneReport](a, cmd, &form, "table")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		for _, filter := range filters {
			label, is := strings.CutPrefix(filter, "label=")
			if !is {
				return invalid("filter", filter, "want label=KEY[=VALUE]; for other filters, use dnet network ls --filter and dnet network rm")
			}
			labels = append(labels, label)
		}
		if _, err := parsePairs("label", labels); err != nil {
			return err
		}
		if !force && !a.confirm("Remove all networks that have no endpoints, except the default network?") {
			a.notef("nothing was removed\n")
			return nil
		}
		report, err := c.PruneNetworks(ctx, labels...)
		if err != nil {
			return err
		}
		if form.text != "table" {
			return form.print(report)
		}
		slices.SortFunc(report.Deleted, func(a, b httpapi.Network) int { return cmp.Compare(a.Name, b.Name) })
		for _, n := range report.Deleted {
			a.printf("%s\n", n.Name)
		}
		if len(report.Deleted) == 0 {
			a.notef("every network is in use: nothing was removed\n")
		}
		return nil
	})
	return cmd
}
