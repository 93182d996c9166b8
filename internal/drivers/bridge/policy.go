package bridge

import (
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
)

// policy converts the network's options and subnets to the input from which package firewall derives its rules.
func (d *Driver) policy(n *cnm.Network, o *network) firewall.Network {
	family := func(off bool, mode firewall.Mode, subnets []cnm.Subnet, source netip.Addr) firewall.Family {
		f := firewall.Family{Off: off, Mode: mode, Masquerade: o.masquerade, Source: source}
		for _, s := range subnets {
			f.Subnets = append(f.Subnets, s.Pool.Prefix)
		}
		return f
	}
	return firewall.Network{
		Bridge: o.bridge,
		IPv4:   family(d.config.NoFilter4, o.mode4, n.Subnets4, o.source4),
		IPv6:   family(d.config.NoFilter6, o.mode6, n.Subnets6, o.source6),

		Internal: n.Internal, InterContainer: o.icc, Hairpin: n.IsGateway(), Trusted: o.trusted,
		Loopback: !d.config.UserlandProxy, Guarded: d.checksSources() && !o.unchecked,
	}
}

// forwarding returns the host sysctls that traffic to the network needs. They stay set when the network is deleted,
// since another program may rely on them by then.
func (d *Driver) forwarding(n *cnm.Network, o *network) []netstate.Sysctl {
	if n.Internal {
		return nil
	}
	var out []netstate.Sysctl
	// onBridge returns a sysctl of the bridge, set to 1. The setting is safe only while the network's firewall rules
	// exist. A bridge that the user named may outlive the network, so on such a bridge the sysctl is reset to 0 when
	// the network is deleted.
	onBridge := func(name string) netstate.Sysctl {
		setting := netstate.Sysctl{Key: "net/ipv4/conf/" + o.bridge + "/" + name, Value: "1"}
		if o.named {
			setting.After = "0"
		}
		return setting
	}
	if !d.config.NoForwarding && len(n.Subnets4) > 0 {
		out = append(out, linkoption.Forwarding(false))
	}
	if !d.config.NoForwarding && len(n.Subnets6) > 0 {
		out = append(out, linkoption.Forwarding(true))
	}
	policy := d.policy(n, o)
	if policy.ReachedByLoopback() {
		out = append(out, onBridge("route_localnet"))
	}
	if policy.Guarded && len(n.Subnets4) > 0 {
		// Let the bridge accept packets whose source is one of the host's own addresses. A container's replies from a
		// published port need this: they are routed as if their source were the host address that the client connected
		// to.
		out = append(out, onBridge("accept_local"))
	}
	return out
}
