package command

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Plugin implements `dnet plugin serve`.
type Plugin interface {
	// Serve answers Docker's plugin requests until ctx is done or the process gets a termination signal.
	Serve(ctx context.Context, flags settings.Plugin) error
}

// pluginFlags selects the plugin to query.
type pluginFlags struct{ name, socket string }

func (f *pluginFlags) bind(flags *pflag.FlagSet) {
	flags.StringVar(&f.name, "name", settings.DefaultPlugin, "driver `name` in Docker")
	flags.StringVar(&f.socket, "socket", "", "`path` of the plugin's socket (default "+manage.Folder+"/NAME.sock)")
}

func (f *pluginFlags) path() (string, error) {
	if f.socket != "" {
		return f.socket, nil
	}
	return manage.SocketPath(f.name), manage.CheckName(f.name)
}

// ask calls a method of the plugin.
func (f *pluginFlags) ask(ctx context.Context, method string, request, reply any) error {
	socket, err := f.path()
	if err != nil {
		return err
	}
	return advise(manage.Ask(ctx, socket, method, request, reply), "start it: dnet plugin serve, or "+shellcmd.New("dnet daemon").Flag("--plugin", f.name).String())
}

func (a *app) pluginCommand() *cobra.Command {
	return group(&cobra.Command{Use: "plugin", Short: "Run and manage the Docker plugin"},
		a.pluginServeCommand(), a.pluginListCommand(), a.pluginPruneCommand())
}

func (a *app) pluginServeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "serve", Short: "Run the Docker network and IPAM plugin in the foreground",
		Long: `Run the Docker network and IPAM plugin until SIGTERM or SIGINT. Containers stay connected across
restarts. It needs no daemon; to serve Docker from the daemon instead, use: dnet daemon --plugin NAME`,
		Example: `  dnet plugin serve
  docker network create -d dnet --ipam-driver dnet web
  docker network create -d dnet -o driver=macvlan -o parent=eth0 --subnet 192.0.2.0/24 lan`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	var flags settings.Plugin
	flags.BindFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if a.Plugin == nil {
			return cnm.E("plugin", cnm.Unsupported, errors.New("is not in this build"))
		}
		return a.Plugin.Serve(cmd.Context(), flags)
	}
	return cmd
}

func (a *app) pluginListCommand() *cobra.Command {
	var which pluginFlags
	var form formatter
	var whole bool
	cmd := &cobra.Command{
		Use: "ls", Short: "List the plugin's networks, endpoints and address pools",
		Example: "  dnet plugin ls\n  dnet plugin ls --format '{{range .Networks}}{{.ID}} {{end}}'",
		Args:    exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	which.bind(cmd.Flags())
	cmd.Flags().BoolVar(&whole, "no-trunc", false, "do not truncate output")
	addFormat[manage.Listing](a, cmd, &form, "table")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		var listing manage.Listing
		if err := which.ask(cmd.Context(), manage.List, protocol.Empty{}, &listing); err != nil {
			return err
		}
		if form.text != "table" {
			return form.print(listing)
		}
		a.showListing(listing, whole)
		return nil
	}
	return cmd
}

func (a *app) showListing(l manage.Listing, whole bool) {
	var rows [][]string
	for _, n := range l.Networks {
		rows = append(rows, []string{cut(n.ID, whole), n.Driver, strings.Join(n.Subnets, " "), age(n.Created), ""})
		for _, ep := range n.Endpoints {
			address := strings.TrimSpace(ep.Address + " " + ep.AddressIPv6)
			rows = append(rows, []string{"  " + cut(ep.ID, whole), "endpoint", address, age(ep.Created), portTexts(ep.Ports)})
		}
	}
	a.table([]string{"NETWORK", "DRIVER", "ADDRESSES", "AGE", "PORTS"}, rows, whole)
	if len(l.Pools) == 0 {
		return
	}
	rows = nil
	for _, p := range l.Pools {
		rows = append(rows, []string{p.Pool, p.SubPool, fmt.Sprint(len(p.Addresses)), age(p.Granted)})
	}
	a.printf("\n")
	a.table([]string{"POOL", "RANGE", "IN USE", "AGE"}, rows, whole)
}

func age(since time.Time) string { return time.Since(since).Truncate(time.Second).String() }

func portTexts(ports []protocol.PortBinding) string {
	names := map[uint8]string{6: "tcp", 17: "udp", 132: "sctp"}
	var out []string
	for _, p := range ports {
		host := net.JoinHostPort(p.HostIP, fmt.Sprint(p.HostPort))
		out = append(out, fmt.Sprintf("%s->%d/%s", host, p.Port, names[p.Proto]))
	}
	return strings.Join(out, " ")
}

func (a *app) pluginPruneCommand() *cobra.Command {
	var which pluginFlags
	var force bool
	var form formatter
	var older time.Duration
	cmd := &cobra.Command{
		Use: "prune FILE", Short: "Remove resources that Docker no longer tracks",
		Long: `Find resources that Docker no longer tracks, for example after a crash. FILE, or - for standard
input, is the output of "docker network inspect" for ALL networks. Resources missing from it are
listed, and removed with --force.`,
		Example: "  docker network inspect $(docker network ls --quiet) | dnet plugin prune -\n  docker network inspect $(docker network ls --quiet) | dnet plugin prune --force -",
		Args:    exactly("FILE"),
	}
	which.bind(cmd.Flags())
	cmd.Flags().BoolVarP(&force, "force", "f", false, "remove the resources instead of listing them")
	cmd.Flags().DurationVar(&older, "older", time.Minute, "skip resources younger than this; Docker may still be creating them")
	addFormat[manage.PruneReply](a, cmd, &form, "table")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if older < time.Second {
			return invalid("older", older.String(), "want 1s or more")
		}
		kept, err := a.readInspection(args[0])
		if err != nil {
			return err
		}
		var reply manage.PruneReply
		request := manage.PruneRequest{Networks: kept, Age: int(older / time.Second), DryRun: !force}
		if err := which.ask(cmd.Context(), manage.Prune, request, &reply); err != nil {
			return err
		}
		if form.text != "table" {
			err = form.print(reply)
		} else {
			a.showPruned(reply, force)
		}
		if err == nil && len(reply.Problems) > 0 {
			return exitCode(1)
		}
		return err
	}
	return cmd
}

func (a *app) showPruned(reply manage.PruneReply, force bool) {
	for _, what := range reply.Removed {
		a.printf("%s\n", what)
	}
	for _, problem := range reply.Problems {
		a.printf("%s: %s\n", a.colour(red, "not removed"), problem)
	}
	switch {
	case len(reply.Removed) == 0 && len(reply.Problems) == 0:
		a.notef("nothing to prune\n")
	case !force:
		a.notef("nothing was removed; to remove these resources, add --force\n")
	}
}

// inspection is one network in the output of `docker network inspect`, reduced to the fields that dnet reads.
type inspection struct {
	ID   string `json:"Id"`
	IPAM struct {
		Config []struct {
			Subnet, Gateway    string
			AuxiliaryAddresses map[string]string
		}
	}
	Containers map[string]struct{ EndpointID, IPv4Address, IPv6Address string }
}

// maxInspection is the maximum number of bytes read from the output of `docker network inspect`.
const maxInspection = 64 << 20

// readInspection reads the output of `docker network inspect`, which must be a non-empty list of networks. Other input
// is an error, because reading it as "Docker has no networks" would make all of the plugin's networks look leaked.
func (a *app) readInspection(file string) ([]manage.KeptNetwork, error) {
	var from io.Reader = a.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, cnm.E("read Docker's networks", cnm.Invalid, err)
		}
		defer f.Close() //nolint:errcheck // read only
		from = f
	}
	var all []inspection
	if err := json.NewDecoder(io.LimitReader(from, maxInspection)).Decode(&all); err != nil {
		return nil, cnm.E("read Docker's networks", cnm.Invalid, fmt.Errorf("want the output of docker network inspect: %w", err))
	}
	if len(all) == 0 {
		return nil, cnm.E("read Docker's networks", cnm.Invalid, errors.New("the list is empty, but Docker always has networks; pass all of them"))
	}
	var out []manage.KeptNetwork
	for _, n := range all {
		if n.ID == "" {
			return nil, cnm.E("read Docker's networks", cnm.Invalid, errors.New("a network has no Id; pass the output of docker network inspect, without --format"))
		}
		kept := manage.KeptNetwork{ID: n.ID}
		for _, conf := range n.IPAM.Config {
			kept.Subnets = append(kept.Subnets, conf.Subnet)
			kept.Addresses = appendText(kept.Addresses, conf.Gateway)
			for _, address := range conf.AuxiliaryAddresses {
				kept.Addresses = appendText(kept.Addresses, address)
			}
		}
		for _, c := range n.Containers {
			kept.Endpoints = append(kept.Endpoints, c.EndpointID)
			kept.Addresses = appendText(kept.Addresses, c.IPv4Address, c.IPv6Address)
		}
		out = append(out, kept)
	}
	return out, nil
}

func appendText(to []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" {
			to = append(to, text)
		}
	}
	return to
}
