package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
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

// defaultSubnet returns the subnet for the default network. If the network's bridge already has an IP address, it
// returns that address's subnet. Otherwise it returns the configured subnet. If none is configured, the result is empty
// and the IPAM driver chooses.
func (d *daemon) defaultSubnet(ctx context.Context) (none engine.PoolConfig, err error) {
	address, err := d.bridgeAddress(ctx)
	if err != nil {
		return none, err
	}
	subnet := d.config.Dnet.DefaultSubnet
	if !address.IsValid() {
		return cnm.ParsePoolConfig(subnet, "", "", nil)
	}
	if subnet != "" && subnet != address.Masked().String() {
		return none, cnm.E("default network", cnm.Invalid, fmt.Errorf(
			"bridge %q has the address %s, which is not in the configured subnet %q; configure the bridge's subnet, or another bridge", d.config.Dnet.DefaultBridge, address, subnet))
	}
	return engine.PoolConfig{Pool: address.Masked(), Gateway: address.Addr()}, nil
}

// bridgeAddress returns the first IPv4 address of the default bridge, if it exists.
func (d *daemon) bridgeAddress(ctx context.Context) (netip.Prefix, error) {
	report, err := survey.Take(ctx, survey.Options{HostNamespace: d.config.Daemon.HostNamespace})
	if errors.Is(err, cnm.Unsupported) {
		return netip.Prefix{}, nil
	}
	if err != nil {
		return netip.Prefix{}, cnm.Wrap("look for bridge "+d.config.Dnet.DefaultBridge, err)
	}
	for _, link := range report.Host.Links {
		if link.Name != d.config.Dnet.DefaultBridge {
			continue
		}
		for _, prefix := range link.Addresses {
			if prefix.Addr().Is4() {
				return prefix, nil
			}
		}
	}
	return netip.Prefix{}, nil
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
