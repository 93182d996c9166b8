package command

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) serviceUpdateCommand() *cobra.Command {
	var aliases, publish, hosts, ports []string
	var check, affinity string
	var floating, preferLocal bool
	cmd := &cobra.Command{
		Use: "update SERVICE[.NETWORK]", Short: "Change a load-balanced service",
		Long: `Change a load-balanced service, from any host. It keeps its VIPs and open connections. Each flag
replaces the whole setting, and an empty value clears it.`,
		Example: `  dnet service update --check http:80/healthz --publish 8080:80 --publish 8443:443 web.shop
  dnet service update --publish '' web.shop`,
		Args: exactly("SERVICE[.NETWORK]"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&aliases, "alias", nil, "additional DNS `name`; repeatable")
	flags.StringVar(&check, "check", "", "health check: "+cnm.HealthCheckSyntax)
	flags.StringVar(&affinity, "session-affinity", "", "ClientIP sends all connections of a client to one backend, and None does not")
	flags.BoolVar(&preferLocal, "prefer-local", false, preferLocalUsage+"; =false ends that")
	flags.StringArrayVarP(&publish, "publish", "p", nil, "publish a `port` on all hosts, as [[IP:]PORT:]PORT[/PROTOCOL]; repeatable")
	flags.StringSliceVar(&hosts, "publish-on", nil, "publish only on these comma-separated `hosts`")
	flags.BoolVar(&floating, "floating", false, floatingUsage)
	flags.StringArrayVar(&ports, "port", nil, "named `port` for SRV records, as NAME=PORT[/PROTOCOL]; repeatable")
	list := func(flag string, values []string) *[]string {
		if !flags.Changed(flag) {
			return nil
		}
		return new(append([]string{}, slices.DeleteFunc(values, func(v string) bool { return v == "" })...))
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		update := httpapi.BalancedServiceUpdate{Aliases: list("alias", aliases), IngressHosts: list("publish-on", hosts), Ports: list("port", ports)}
		if flags.Changed("check") {
			update.HealthCheck = &check
		}
		if flags.Changed("session-affinity") {
			update.SessionAffinity = &affinity
		}
		if flags.Changed("prefer-local") {
			update.PreferLocal = &preferLocal
		}
		if flags.Changed("floating") {
			update.Floating = &floating
		}
		if texts := list("publish", publish); texts != nil {
			mappings, err := parsePorts(*texts)
			if err != nil {
				return err
			}
			update.IngressPorts = new(append([]httpapi.PortMapping{}, mappings...))
		}
		if update == (httpapi.BalancedServiceUpdate{}) {
			return cnm.E("update service", cnm.Invalid, errors.New("nothing to change; see: dnet service update --help"))
		}
		if err := c.UpdateBalancedService(ctx, args[0], update); err != nil {
			return err
		}
		if update.IngressPorts != nil || update.Floating != nil {
			a.warnOfPorts(ctx, c, args[0])
		}
		return nil
	})
	return cmd
}
