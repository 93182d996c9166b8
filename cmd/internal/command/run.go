package command

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// cleanWait is the timeout for deleting a container's sandbox after its command exits. If the request fails, the daemon
// deletes the sandbox when the "dnet run" process exits.
const cleanWait = 30 * time.Second

// runFlags holds the flags of dnet run.
type runFlags struct {
	networks, aliases, addresses []string
	publish, dns, search, hosts  []string
	dnsOptions                   []string
	domain                       string
	labels, expose, allow        []string
	name, hostname, mac, service string
	publishService               []string
	detach, publishAll           bool
	processFlags
}

func (a *app) runCommand() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use: "run [FLAGS] -- PROGRAM [ARGUMENT...]", Short: "Run a command in a new network namespace",
		Long: `Create a sandbox, connect it to networks and run a host command in it. When the command exits, the
sandbox is removed and dnet returns its exit code. Killing dnet also kills the command.

With --detach the command runs in the background until "dnet stop NAME". Its output is discarded
unless you redirect it: dnet run -d -- sh -c 'server > /var/log/server 2>&1'

The host is reachable as host.docker.internal and host.containers.internal.`,
		Example: `  dnet run -- ip address
  dnet run --network web --name www -p 8080:80 -- python3 -m http.server -d /srv/www 80
  dnet run -d --name db -e PGDATA=/srv/db -- postgres
  dnet run --allow pypi.org:443 -- curl https://pypi.org/
  dnet run --network none -- sh
  dnet run --network host -- ss -lnt`,
		Args: cobra.ArbitraryArgs, Annotations: map[string]string{program: "yes"},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false)
	flags.StringArrayVar(&f.networks, "network", nil, "connect to this `network`, or use none (loopback only) or host; repeatable (default: the default network)")
	flags.StringArrayVarP(&f.publish, "publish", "p", nil, "publish a `port` or range on the host, as [[IP:]PORT:]PORT[/PROTOCOL]; repeatable")
	flags.StringVar(&f.name, "name", "", "container ID and DNS `name` (default: random)")
	flags.StringArrayVar(&f.aliases, "alias", nil, "additional DNS `name`; repeatable")
	flags.StringVar(&f.service, "service", "", "become a backend of the service with this `name`")
	flags.StringArrayVar(&f.publishService, "publish-service", nil, publishServiceUsage)
	flags.StringArrayVar(&f.addresses, "ip", nil, "static IP `address`, one per family; requires a single network")
	flags.StringVar(&f.mac, "mac", "", "MAC `address`; requires a single network")
	flags.StringArrayVar(&f.dns, "dns", nil, "upstream DNS server `address`; repeatable")
	flags.StringArrayVar(&f.search, "dns-search", nil, "DNS search `domain`; repeatable")
	flags.StringArrayVar(&f.dnsOptions, "dns-option", nil, "resolv.conf `option`, such as ndots:2; repeatable")
	flags.StringVar(&f.domain, "domainname", "", "`domain` name of the container")
	flags.StringArrayVar(&f.hosts, "add-host", nil, "/etc/hosts entry as `name:address`, where host-gateway means the host; repeatable")
	flags.StringVar(&f.hostname, "hostname", "", "host `name` of the container (default: same as --name)")
	flags.StringArrayVarP(&f.labels, "label", "l", nil, "label as `key=value`; repeatable")
	flags.StringArrayVar(&f.allow, "allow", nil, "connect only to this `destination`, such as example.org:443, all (the internet) or none; repeatable")
	flags.StringArrayVar(&f.expose, "expose", nil, "expose a `port[/protocol]` for --publish-all; repeatable")
	flags.BoolVarP(&f.publishAll, "publish-all", "P", false, "publish all exposed ports on free host ports; see dnet port")
	flags.BoolVarP(&f.detach, "detach", "d", false, "run in the background and print the container name")
	f.bind(flags)
	_ = cmd.RegisterFlagCompletionFunc("network", a.completeNetworks)
	acceptHabits(flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		args, err := programOf(args)
		if err != nil {
			return err
		}
		sandbox, connect, err := f.bodies()
		if err != nil {
			return err
		}
		if err := mustBeLocal(c); err != nil {
			return err
		}
		background := a.backgroundPipe()
		process, err := f.process(args[0])
		if err != nil {
			return a.notStarted(err, args[1:])
		}
		if f.detach && background == nil {
			return a.toBackground()
		}
		process.background = background
		return a.run(ctx, c, sandbox, connect, process, args)
	})
	return cmd
}

// bodies validates the flags, and returns the requests that create the sandbox and connect it to each network. The
// connect map is keyed by network name, with "" for the default network.
func (f *runFlags) bodies() (s httpapi.SandboxCreate, connect map[string]httpapi.NetworkConnect, err error) {
	f.name, err = nameOrRandom(f.name)
	if err != nil {
		return s, nil, err
	}
	if f.hostname == "" {
		f.hostname = f.name
	}
	if err := errors.Join(checkNewNames("container", f.name), checkNewNames("hostname", f.hostname), checkServers(f.dns),
		checkNewNames("search domain", f.search...)); err != nil {
		return s, nil, err
	}
	s = httpapi.SandboxCreate{
		ContainerID: f.name, HostName: f.hostname, DomainName: f.domain, DNS: f.dns, DNSSearch: f.search, DNSOptions: f.dnsOptions, Lifetime: httpapi.LifetimeProcess,
	}
	s.Allow = f.allow
	if s.Ports, err = parsePorts(f.publish); err != nil {
		return s, nil, err
	}
	if s.ExtraHosts, err = parseHosts(f.hosts); err != nil {
		return s, nil, err
	}
	if s.Labels, err = anyLabels(f.labels); err != nil {
		return s, nil, err
	}
	exposed, err := f.exposed()
	if err != nil {
		return s, nil, err
	}
	s.Ports = append(s.Ports, exposed...)
	endpoint, err := (&endpointFlags{aliases: f.aliases, addresses: f.addresses, mac: f.mac, service: f.service, publishService: f.publishService}).body(f.name)
	if err != nil {
		return s, nil, err
	}
	connect = map[string]httpapi.NetworkConnect{}
	if none, err := f.none(); none || err != nil {
		return s, connect, err
	}
	s.ExtraHosts = withMachine(s.ExtraHosts)
	for _, network := range f.networks {
		if err := checkName("network", network); err != nil {
			return s, nil, err
		}
		connect[network] = httpapi.NetworkConnect{Container: f.name, EndpointCreate: endpoint}
	}
	if len(f.networks) == 0 {
		connect[""] = httpapi.NetworkConnect{Container: f.name, EndpointCreate: endpoint}
	}
	if len(connect) > 1 && (len(f.addresses) > 0 || f.mac != "") {
		return s, nil, cnm.E("", cnm.Invalid, errors.New("--ip and --mac require a single network: connect the others with dnet network connect"))
	}
	return s, connect, nil
}

// exposed returns port mappings for the --expose ports if --publish-all is set, and otherwise nil.
func (f *runFlags) exposed() ([]httpapi.PortMapping, error) {
	ports, err := parsePorts(f.expose)
	switch {
	case err != nil:
		return nil, err
	case !f.publishAll:
		return nil, nil
	case len(ports) == 0:
		return nil, cnm.E("", cnm.Invalid, errors.New("--publish-all: no ports are exposed; specify them with --expose 80, or use --publish 8080:80"))
	}
	return ports, nil
}

// withMachine adds hosts file entries that resolve host.docker.internal and host.containers.internal to the host,
// unless the user has set them.
func withMachine(hosts []httpapi.ExtraHost) []httpapi.ExtraHost {
	for _, name := range []string{"host.docker.internal", "host.containers.internal"} {
		if !slices.ContainsFunc(hosts, func(h httpapi.ExtraHost) bool { return strings.EqualFold(h.Name, name) }) {
			hosts = append(hosts, httpapi.ExtraHost{Name: name, Address: cnm.HostGateway})
		}
	}
	return hosts
}

func anyLabels(texts []string) (map[string]any, error) {
	labels, err := parsePairs("label", texts)
	if len(labels) == 0 || err != nil {
		return nil, err
	}
	out := make(map[string]any, len(labels))
	for key, value := range labels {
		out[key] = value
	}
	return out, nil
}

// nameOrRandom returns the name, or a random one if it is empty.
func nameOrRandom(name string) (string, error) {
	if name != "" {
		return name, nil
	}
	random := make([]byte, 6)
	if _, err := rand.Read(random); err != nil {
		return "", cnm.E("choose a name", cnm.Internal, err)
	}
	return "run-" + hex.EncodeToString(random), nil
}

// run creates and connects the sandbox, runs the command in it, and deletes the sandbox.
func (a *app) run(ctx context.Context, c *client.Client, create httpapi.SandboxCreate, connect map[string]httpapi.NetworkConnect, p process, args []string) (err error) {
	signals, stop := a.catchSignals()
	defer stop()
	byDefault, err := chooseNetworks(ctx, c, &create, connect)
	if err != nil {
		return err
	}
	id, err := c.CreateSandbox(ctx, create)
	if err != nil {
		return err
	}
	defer func() {
		// Clean up even if ctx was cancelled.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanWait)
		defer cancel()
		if gone := c.DeleteSandbox(ctx, id, true); gone != nil && !errors.Is(gone, cnm.NotFound) {
			a.notef("dnet: cannot remove the sandbox; the daemon will remove it when this process exits: %s\n", gone)
		}
	}()
	for network, body := range connect {
		made, err := c.Connect(ctx, network, body)
		if network == byDefault && errors.Is(err, cnm.NotFound) {
			return advise(err, "it is the default network: create it with "+shellcmd.Line("dnet network create", network)+", or choose another with --network")
		}
		if err != nil {
			return err
		}
		a.warn(made.Warnings)
		if s := pending(signals); s != nil {
			return exitCode(128 + signalNumber(s))
		}
	}
	sandbox, err := c.Sandbox(ctx, id)
	if err != nil {
		return err
	}
	return a.inside(sandbox, p, args, signals)
}

// pending returns a signal that has already arrived, or nil.
func pending(signals <-chan os.Signal) os.Signal {
	select {
	case s := <-signals:
		return s
	default:
		return nil
	}
}
