package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/setting"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// optMTU is the driver option that --mtu sets.
const optMTU = "com.docker.network.driver.mtu"

// networkFlags holds the flags of network create.
type networkFlags struct {
	driver, id                string
	options, labels           []string
	internal, ipv4, ipv6      bool
	ipv6Given                 bool
	subnets, ranges, gateways []string
	auxiliary, routes         []string
	ipamDriver, addressSpace  string
	ipamOptions               []string
	attachable, hostAccess    bool
	scope                     string
	dns                       []string
	encrypt, encryptGiven     bool
	mtu                       int
}

func (a *app) networkCreateCommand() *cobra.Command {
	var f networkFlags
	cmd := &cobra.Command{
		Use: "create NETWORK", Short: "Create a network and print its ID",
		Example: `  dnet network create web
  dnet network create --subnet 172.30.0.0/24 --gateway 172.30.0.254 --label owner=ci db
  dnet network create --ipv6 --subnet 10.9.0.0/16 --subnet fd00:9::/64 both
  dnet network create -o com.docker.network.driver.mtu=9000 big
  dnet network create --driver macvlan -o parent=eth0 --ipam-driver dhcp lan`,
		Args: exactly("NETWORK"), ValidArgsFunction: cobra.NoFileCompletions,
	}

	flags := cmd.Flags()
	flags.StringVarP(&f.driver, "driver", "d", "", "network driver `name` (default: the daemon's default driver)")
	flags.StringVar(&f.id, "id", "", "network `id` (default: random)")
	flags.StringArrayVarP(&f.options, "opt", "o", nil, "driver options as comma-separated `key=value` pairs; repeatable")
	flags.StringArrayVar(&f.labels, "label", nil, "label as `key=value`; repeatable")
	flags.BoolVar(&f.internal, "internal", false, "block traffic into and out of the network")
	flags.BoolVar(&f.ipv4, "ipv4", true, "enable IPv4; turn off with --ipv4=false")
	flags.BoolVar(&f.ipv6, "ipv6", false, "enable IPv6")
	flags.StringArrayVar(&f.subnets, "subnet", nil, "`subnet` in CIDR notation; repeatable (default: a free one)")
	flags.StringArrayVar(&f.ranges, "ip-range", nil, "allocate addresses from this smaller `subnet`; one per --subnet")
	flags.StringArrayVar(&f.gateways, "gateway", nil, "gateway `address`; one per --subnet")
	flags.StringArrayVar(&f.auxiliary, "aux-address", nil, "reserve an address, as `name=address`; repeatable")
	flags.StringArrayVar(&f.routes, "route", nil, "static `route` for containers, as DESTINATION,GATEWAY[,METRIC]; repeatable")
	flags.StringVar(&f.ipamDriver, "ipam-driver", "", "IPAM driver `name`, such as dhcp (default: built-in)")
	flags.StringVar(&f.addressSpace, "address-space", "", "address space `name` (default: chosen by the IPAM driver)")
	flags.StringArrayVar(&f.ipamOptions, "ipam-opt", nil, "IPAM driver option as `key=value`; repeatable")
	flags.StringVar(&f.scope, "scope", "", "local, or global for a cluster network (default: chosen by the driver)")
	flags.BoolVar(&f.encrypt, "encrypt", true, "encrypt overlay traffic with WireGuard; turn off with --encrypt=false")
	flags.IntVar(&f.mtu, "mtu", 0, "MTU in bytes (default: 1500 for bridge, the parent's for macvlan and ipvlan, the smallest host MTU minus tunnel overhead for overlay)")
	flags.BoolVar(&f.attachable, "attachable", false, "mark the network as attachable by standalone containers")
	flags.BoolVar(&f.hostAccess, "host-access", false, hostAccessUsage)
	flags.StringArrayVar(&f.dns, "dns", nil, "default upstream DNS server `address` for containers; repeatable")

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		f.ipv6Given = flags.Changed("ipv6")
		f.encryptGiven = flags.Changed("encrypt")
		body, err := f.body(args[0])
		if err != nil {
			return err
		}
		id, err := c.CreateNetwork(ctx, body)
		if err != nil {
			return err
		}
		if strings.EqualFold(args[0], httpapi.NoNetwork) {
			a.warn([]string{"dnet run --network none means no network at all; attach containers to this one with dnet network connect"})
		}
		if setting.OnLAN(body.NetworkType) {
			created, _ := c.Network(ctx, id) // the network exists, so a failure here must not fail the command
			a.warn(missingGateways(created))
		}
		a.printf("%s\n", id)
		return nil
	})
	return cmd
}

// missingGateways returns a warning for each subnet of a macvlan or ipvlan network that gives containers no default route.
func missingGateways(n httpapi.Network) (warnings []string) {
	if n.Internal || setting.OnLink(n.DriverOpts) {
		return nil
	}

	for _, subnet := range n.Subnets {
		if router := cnm.RouterAddress(subnet.Pool); router.IsValid() && subnet.Pool.Bits() > 0 && !subnet.Gateway.IsValid() {
			warnings = append(warnings, fmt.Sprintf("subnet %s has no gateway, so containers get no default route from it; "+
				"to give them one, re-create the network with the router's address, such as --gateway %s", subnet.Pool, router))
		}
	}
	return warnings
}

// body validates the flags and returns the request.
func (f *networkFlags) body(name string) (n httpapi.NetworkCreate, err error) {
	n = httpapi.NetworkCreate{
		Name:         name,
		ID:           f.id,
		NetworkType:  f.driver,
		IPAMDriver:   f.ipamDriver,
		AddressSpace: f.addressSpace,
		EnableIPv6:   f.ipv6,
		Internal:     f.internal,
		Attachable:   f.attachable,
		HostAccess:   f.hostAccess,
		Scope:        f.scope,
		DNS:          f.dns,
	}

	if err := checkNewNames("network", name); err != nil {
		return n, err
	}
	optionalNames := []struct{ kind, name string }{
		{kind: "network ID", name: f.id},
		{kind: "driver", name: f.driver},
		{kind: "IPAM driver", name: f.ipamDriver},
	}
	for _, given := range optionalNames {
		if given.name == "" {
			continue
		}
		if err := checkNewNames(given.kind, given.name); err != nil {
			return n, err
		}
	}

	if n.DriverOpts, err = f.driverOptions(); err != nil {
		return n, err
	}
	if n.Labels, err = parsePairs("label", f.labels); err != nil {
		return n, err
	}
	if n.IPAMOpts, err = parsePairs("IPAM driver option", f.ipamOptions); err != nil {
		return n, err
	}
	if err := checkServers(f.dns); err != nil {
		return n, err
	}

	if !f.ipv4 {
		n.EnableIPv4 = new(false)
	}
	pools, err := f.pools()
	if err != nil {
		return n, err
	}
	for _, p := range pools {
		if p.subnet.Addr().Is4() {
			n.IPv4Conf = append(n.IPv4Conf, p.body)
		} else {
			n.IPv6Conf = append(n.IPv6Conf, p.body)
		}
	}

	if err := f.resolveIPFamilies(&n); err != nil {
		return n, err
	}
	return n, nil
}

// driverOptions merges --opt with the flags that stand for a driver option.
func (f *networkFlags) driverOptions() (map[string]string, error) {
	given, err := parsePairs("option", splitOptions(f.options))
	if err != nil {
		return nil, err
	}
	options := make(map[string]string)
	maps.Copy(options, given)

	if f.mtu != 0 {
		if value, twice := given[optMTU]; twice {
			return nil, invalid("option "+optMTU, value, "conflicts with --mtu; specify only one")
		}
		options[optMTU] = strconv.Itoa(f.mtu)
	}
	if f.encryptGiven {
		if value, twice := given[cnm.OptEncrypted]; twice {
			return nil, invalid("option encrypted", value, "conflicts with --encrypt; specify only one")
		}
		options[cnm.OptEncrypted] = strconv.FormatBool(f.encrypt)
	}
	if len(options) == 0 {
		options = nil
	}
	return netconfig.AddRoutes(options, f.routes...)
}

// resolveIPFamilies refuses subnets of a disabled IP family, and enables IPv6 if there is an IPv6 subnet.
func (f *networkFlags) resolveIPFamilies(n *httpapi.NetworkCreate) error {
	switch {
	case len(n.IPv4Conf) > 0 && !f.ipv4:
		return invalid("subnet", n.IPv4Conf[0].PreferredPool, "is IPv4, but --ipv4=false is set")
	case len(n.IPv6Conf) > 0 && !f.ipv6 && f.ipv6Given:
		return invalid("subnet", n.IPv6Conf[0].PreferredPool, "is IPv6, but --ipv6=false is set")
	}
	n.EnableIPv6 = f.ipv6 || len(n.IPv6Conf) > 0
	if !f.ipv4 && !n.EnableIPv6 {
		return cnm.E("", cnm.Invalid, errors.New("a network needs IPv4 or IPv6: use --ipv6 with --ipv4=false"))
	}
	return nil
}

// pool is a subnet with its range, gateway and auxiliary addresses.
type pool struct {
	subnet netip.Prefix
	body   httpapi.IPAMConfig
}

// pools parses the --subnet flags, and matches each address range, gateway and auxiliary address from the other flags
// to the subnet that contains it.
func (f *networkFlags) pools() ([]*pool, error) {
	var pools []*pool
	for _, text := range f.subnets {
		subnet, err := parseSubnet("subnet", text)
		if err != nil {
			return nil, err
		}
		for _, other := range pools {
			if other.subnet.Overlaps(subnet) {
				return nil, invalid("subnet", text, "overlaps with "+other.subnet.String())
			}
		}
		pools = append(pools, &pool{subnet, httpapi.IPAMConfig{PreferredPool: subnet.String()}})
	}
	find := func(what, text string, address netip.Addr) (*httpapi.IPAMConfig, error) {
		i := slices.IndexFunc(pools, func(p *pool) bool { return p.subnet.Contains(address) })
		if i < 0 {
			return nil, invalid(what, text, "is not in any subnet; specify its subnet with --subnet")
		}
		return &pools[i].body, nil
	}
	once := func(what, text string, to *string, value string) error {
		if *to != "" {
			return invalid(what, text, "its subnet already has one: "+*to)
		}
		*to = value
		return nil
	}
	for _, text := range f.ranges {
		part, err := parseCIDR("range", text)
		if err != nil {
			return nil, err
		}
		conf, err := find("range", text, part.Addr())
		if err != nil {
			return nil, err
		}
		if netip.MustParsePrefix(conf.PreferredPool).Bits() > part.Bits() {
			return nil, invalid("range", text, "is larger than its subnet "+conf.PreferredPool)
		}
		if err := once("range", text, &conf.SubPool, part.Masked().String()); err != nil {
			return nil, err
		}
	}
	for _, text := range f.gateways {
		address, err := parseAddress("gateway", text)
		if err != nil {
			return nil, err
		}
		conf, err := find("gateway", text, address)
		if err != nil {
			return nil, err
		}
		if err := once("gateway", text, &conf.Gateway, address.String()); err != nil {
			return nil, err
		}
	}
	return pools, f.auxiliaries(find)
}

// auxiliaries parses the auxiliary addresses, and adds each to the configuration of the subnet that contains it.
func (f *networkFlags) auxiliaries(find func(what, text string, address netip.Addr) (*httpapi.IPAMConfig, error)) error {
	for _, text := range f.auxiliary {
		name, value, found := strings.Cut(text, "=")
		if !found || name == "" {
			return invalid("auxiliary address", text, "want name=address")
		}
		address, err := parseAddress("auxiliary address", value)
		if err != nil {
			return err
		}
		conf, err := find("auxiliary address", text, address)
		if err != nil {
			return err
		}
		if conf.AuxAddresses == nil {
			conf.AuxAddresses = map[string]string{}
		}
		if other, taken := conf.AuxAddresses[name]; taken {
			return invalid("auxiliary address", text, "the name is assigned to "+other+" already")
		}
		conf.AuxAddresses[name] = address.String()
	}
	return nil
}
