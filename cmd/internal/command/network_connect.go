package command

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// endpointFlags holds the flags that configure a new endpoint.
type endpointFlags struct {
	aliases, addresses, linkLocal []string
	mac, service                  string
	dns, publish, expose          []string
	publishService                []string
	options, labels               []string
}

// publishServiceUsage is the help of --publish-service, for all commands that create backends.
const publishServiceUsage = "publish a service `port` on all hosts, as [[IP:]PORT:]PORT[/PROTOCOL]; repeatable"

func (f *endpointFlags) bind(flags *pflag.FlagSet) {
	flags.StringArrayVar(&f.aliases, "alias", nil, "additional DNS `name`; repeatable")
	flags.StringVar(&f.service, "service", "", "become a backend of the service with this `name`")
	flags.StringArrayVar(&f.addresses, "ip", nil, "static IP `address`, one per family (default: the next free one)")
	flags.StringArrayVar(&f.linkLocal, "link-local-ip", nil, "additional link-local `address`; repeatable")
	flags.StringVar(&f.mac, "mac", "", "MAC `address` (default: chosen by the driver; random on a bridge)")
	flags.StringArrayVar(&f.dns, "dns", nil, "upstream DNS server `address`; repeatable")
	flags.StringArrayVarP(&f.publish, "publish", "p", nil, "publish a `port` or range on the host, as [[IP:]PORT:]PORT[/PROTOCOL]; repeatable")
	flags.StringArrayVar(&f.publishService, "publish-service", nil, publishServiceUsage)
	flags.StringArrayVar(&f.expose, "expose", nil, "expose a `port[/protocol]`; repeatable")
	flags.StringArrayVarP(&f.options, "opt", "o", nil, "driver options as comma-separated `key=value` pairs; repeatable")
	flags.StringArrayVar(&f.labels, "label", nil, "label as `key=value`; repeatable")
}

// body validates the flags and returns the request.
func (f *endpointFlags) body(name string) (e httpapi.EndpointCreate, err error) {
	e = httpapi.EndpointCreate{Name: name, MyAliases: f.aliases, Service: f.service, MAC: f.mac, DNS: f.dns, ExposedPorts: f.expose}
	if err := checkNewNames("alias", f.aliases...); err != nil {
		return e, err
	}
	if e.IPv4, e.IPv6, err = parseAddresses("address", f.addresses); err != nil {
		return e, err
	}
	for _, text := range f.linkLocal {
		address, err := parseAddress("link-local address", text)
		if err != nil {
			return e, err
		}
		e.LinkLocal = append(e.LinkLocal, address)
	}
	if err := checkMAC(f.mac); err != nil {
		return e, err
	}
	if err := checkServers(f.dns); err != nil {
		return e, err
	}
	if e.Ports, err = parsePorts(f.publish); err != nil {
		return e, err
	}
	if e.IngressPorts, err = parsePorts(f.publishService); err != nil {
		return e, err
	}
	if _, err := parsePorts(f.expose); err != nil {
		return e, err
	}
	if e.DriverOpts, err = parsePairs("option", splitOptions(f.options)); err != nil {
		return e, err
	}
	e.Labels, err = parsePairs("label", f.labels)
	return e, err
}

func (a *app) networkConnectCommand() *cobra.Command {
	var f endpointFlags
	var name string
	var links []string
	var priority int
	cmd := &cobra.Command{
		Use: "connect NETWORK CONTAINER", Short: "Connect a container to a network",
		Long: "Create an endpoint on a network and attach it to a container.",
		Example: `  dnet network connect web c1
  dnet network connect --ip 172.30.0.10 --alias www --publish 8080:80 web c1`,
		Args: exactly("NETWORK", "CONTAINER"), ValidArgsFunction: a.completeNetworkAndSandbox,
	}
	f.bind(cmd.Flags())
	acceptNames(cmd.Flags())
	cmd.Flags().StringVar(&name, "name", "", "endpoint `name` (default: the container ID)")
	cmd.Flags().StringArrayVar(&links, "link", nil, "private DNS name for another container, as `container:alias`; repeatable")
	cmd.Flags().IntVar(&priority, "priority", 0, "gateway priority: the highest provides the default route")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		if err := checkNames("name", args); err != nil {
			return err
		}
		if name != "" {
			if err := checkNewNames("endpoint", name); err != nil {
				return err
			}
		}
		endpoint, err := f.body(name)
		if err != nil {
			return err
		}
		connect := httpapi.NetworkConnect{Container: args[1], EndpointCreate: endpoint, Priority: priority}
		if connect.Aliases, err = parseLinks(links); err != nil {
			return err
		}
		made, err := c.Connect(ctx, args[0], connect)
		if err != nil {
			return err
		}
		a.printf("%s\n", made.ID)
		a.warn(made.Warnings)
		return nil
	})
	return cmd
}

func (a *app) networkDisconnectCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "disconnect NETWORK CONTAINER", Short: "Disconnect a container from a network",
		Args: exactly("NETWORK", "CONTAINER"), ValidArgsFunction: a.completeNetworkAndSandbox,
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkNames("name", args); err != nil {
				return err
			}
			return c.Disconnect(ctx, args[0], args[1])
		}),
	}
	acceptSwitch(cmd.Flags(), "force", "f")
	return cmd
}
