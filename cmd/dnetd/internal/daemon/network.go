package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/rootless"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// needDefaultNetwork creates the default network, unless it exists or is disabled. A failure is logged and does not
// stop the daemon, because other networks and their containers still depend on the daemon.
func (d *daemon) needDefaultNetwork(ctx context.Context) {
	name := d.config.Daemon.DefaultNetwork
	if d.config.Dnet.NoDefaultNetwork || name == "" {
		return
	}
	if err := d.makeDefaultNetwork(ctx, name); err != nil {
		d.log.Warn("the default network cannot be created: name another one for containers; "+
			"fix the cause and restart the daemon, or start it with --no-default-network", "network", name, "error", err)
	}
}

func (d *daemon) makeDefaultNetwork(ctx context.Context, name string) error {
	if n := d.engine().View().NetworkByName(name); n != nil {
		d.compareBridge(n)
		return nil
	}
	draft := engine.Network{Name: name, EnableIPv4: true}
	if d.config.Daemon.DefaultDriver == defaultDriver {
		// If the configured bridge already exists on the host, the driver adopts it unchanged.
		draft.Options = map[string]string{optBridge: d.config.Dnet.DefaultBridge}
		pool, err := d.defaultSubnet(ctx)
		if err != nil {
			return err
		}
		if pool.Pool.IsValid() {
			draft.IPAM.IPv4 = []engine.PoolConfig{pool}
		}
	}
	if _, err := d.engine().CreateNetwork(ctx, draft); err != nil {
		return err
	}
	d.log.Info("created the default network", "network", name, "bridge", d.config.Dnet.DefaultBridge)
	return nil
}

// optBridge is the bridge driver's option for the link's name.
const optBridge = "com.docker.network.bridge.name"

// compareBridge logs a warning if the existing default network is not on the configured bridge.
func (d *daemon) compareBridge(n *engine.Network) {
	has := n.Options[optBridge]
	if wanted := d.config.Dnet.DefaultBridge; has != "" && has != wanted {
		d.log.Warn("the default network stays on its bridge; delete the network to have it re-created on the configured bridge",
			"network", n.Name, "bridge", has, "configured", wanted)
	}
}

// defaultSubnet returns the subnet for the default network. If the network's bridge already has an IP address, it returns
// that address's subnet. Otherwise it returns the configured subnet, or else the result of freeSubnet. If the result is
// empty, the IPAM driver chooses.
func (d *daemon) defaultSubnet(ctx context.Context) (none engine.PoolConfig, err error) {
	subnet := d.config.Dnet.DefaultSubnet
	report, err := survey.Take(ctx, survey.Options{HostNamespace: d.config.Daemon.HostNamespace})
	if errors.Is(err, cnm.Unsupported) {
		return cnm.ParsePoolConfig(subnet, "", "", nil)
	}
	if err != nil {
		return none, cnm.Wrap("look for bridge "+d.config.Dnet.DefaultBridge, err)
	}
	address := bridgeAddress(report.Host, d.config.Dnet.DefaultBridge)
	switch {
	case !address.IsValid() && subnet == "":
		return d.freeSubnet(report.Host)
	case !address.IsValid():
		return cnm.ParsePoolConfig(subnet, "", "", nil)
	case subnet != "" && subnet != address.Masked().String():
		return none, cnm.E("default network", cnm.Invalid, fmt.Errorf(
			"bridge %q has the address %s, which is not in the configured subnet %q; configure the bridge's subnet, or another bridge", d.config.Dnet.DefaultBridge, address, subnet))
	}
	return engine.PoolConfig{Pool: address.Masked(), Gateway: address.Addr()}, nil
}

// freeSubnet returns an unused subnet outside Docker's default address pools. We avoid these pools because Compose files
// often name subnets in them, and Docker would accept one that overlaps our bridge. The result is empty if the operator has
// configured our pools, or if the daemon is rootless, and so shares no routes with Docker.
func (d *daemon) freeSubnet(host survey.Space) (none engine.PoolConfig, _ error) {
	pools, taken, err := configfile.ParsePools(d.config.Daemon.DefaultAddressPools, d.config.Daemon.NeverUse)
	if err != nil || len(pools) > 0 || rootless.Active() {
		return none, err
	}
	for _, route := range host.Routes {
		taken = append(taken, route.Destination)
	}
	for _, link := range host.Links {
		taken = append(taken, link.Addresses...)
	}
	for _, n := range d.engine().View().Networks() {
		for _, subnet := range n.Subnets4 {
			taken = append(taken, subnet.Pool.Prefix)
		}
	}
	return engine.PoolConfig{Pool: besideDocker(taken)}, nil
}

// besideDocker returns the first /16 of 10.56.0.0/14 that overlaps none of the given prefixes, or the zero Prefix. That
// range lies above the ranges of Weave and k3s (10.32 to 10.47), and below the subnets of cluster networks (10.64.0.0/12).
func besideDocker(taken []netip.Prefix) netip.Prefix {
	for second := byte(56); second < 60; second++ {
		subnet := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, second}), 16)
		// Ignore default routes, including the two /1 routes with which a VPN overrides the default.
		if !slices.ContainsFunc(taken, func(p netip.Prefix) bool { return p.Bits() > 1 && p.Overlaps(subnet) }) {
			return subnet
		}
	}
	return netip.Prefix{}
}

// bridgeAddress returns the first IPv4 address of a bridge, if it exists.
func bridgeAddress(host survey.Space, name string) netip.Prefix {
	for _, link := range host.Links {
		if i := slices.IndexFunc(link.Addresses, func(p netip.Prefix) bool { return p.Addr().Is4() }); link.Name == name && i >= 0 {
			return link.Addresses[i]
		}
	}
	return netip.Prefix{}
}

// clean deletes all sandboxes and networks, and logs its progress.
func (d *daemon) clean(ctx context.Context) {
	if err := d.engine().Access.Close(ctx); err != nil {
		d.log.Warn("clean up: cannot remove the WireGuard peers", "error", err)
	}
	v := d.engine().View()
	sandboxes, networks := v.Sandboxes(), v.Networks()
	total, done := len(sandboxes)+len(networks), 0
	step := func(what, name string, err error) {
		done++
		if err != nil && !errors.Is(err, cnm.NotFound) {
			d.log.Warn("clean up: cannot delete", what, name, "done", done, "of", total, "error", err)
			return
		}
		d.log.Info("clean up: deleted", what, name, "done", done, "of", total)
	}
	for _, sb := range sandboxes {
		step("container", sb.ContainerID, d.engine().DeleteSandbox(ctx, sb))
	}
	for _, n := range networks {
		var errs []error
		for _, ep := range v.EndpointsOf(n.ID) {
			if err := d.engine().DeleteEndpoint(ctx, ep, true); err != nil && !errors.Is(err, cnm.NotFound) {
				errs = append(errs, err)
			}
		}
		step("network", n.Name, errors.Join(append(errs, d.engine().DeleteNetwork(ctx, n))...))
	}
}
