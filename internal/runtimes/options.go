package runtimes

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/ifname"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
)

// This file applies the container settings that runtimes do not pass to their network plugins. It also reports settings
// that have no effect.

// checkLabels reads the container's "dnet." labels, other than the service labels, and records a problem if one is
// unknown.
func (d *description) checkLabels(labels map[string]string) {
	d.fullPath = labels[cnm.LabelFullPath]
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		if strings.HasPrefix(key, "dnet.") && !isServiceLabel(key) && key != cnm.LabelFullPath {
			d.complain("label %q has no effect; the daemon reads %s and %s", key, strings.Join(serviceLabelKeys(), ", "), cnm.LabelFullPath)
			return
		}
	}
}

// checkInterfaces records a problem for each requested interface name that Docker did not apply.
func (f *follower) checkInterfaces(ctx context.Context, sb *cnm.Sandbox, d *description) {
	for _, ep := range d.members {
		requested := ep.Labels[server.LabelInterface]
		if requested == "" {
			continue
		}
		if actual, err := ifname.Of(ctx, sb.NamespacePath(), ep.Owner()); err == nil && actual != "" && actual != requested {
			d.complain("has no interface %q on the network that asks for it, but %q: this Docker numbers a plugin's interfaces itself; "+
				"upgrade it, or choose a name with a prefix of its own that ends in 0, such as lan0", requested, actual)
		}
	}
}

// checkGatewayPriority records a problem if an overlay network has a higher gw-priority than every network with a gateway.
// The overlay network still does not get the default route: Docker routes through docker_gwbridge only if none of the
// container's networks has a gateway.
func (d *description) checkGatewayPriority() {
	var rivals []int
	for _, a := range d.attachments {
		if a.Gateway.IsValid() {
			rivals = append(rivals, a.GwPriority)
		}
	}
	if len(rivals) > 0 && slices.ContainsFunc(d.members, func(ep *cnm.Endpoint) bool {
		a, reported := d.attachments[ep.Name]
		return reported && ep.SeeksGateway && a.GwPriority > slices.Max(rivals)
	}) {
		d.complain("the gateway priority of its overlay network orders only names, and another network has the default route; an overlay network with %s can take it", cnm.OptOneInterface)
	}
}

// checkFixedAddresses records a problem for each --ip or --ip6 that the container has not got. Docker 29 accepts them with the null
// IPAM driver, and does not pass them to the plugin.
func (d *description) checkFixedAddresses() {
	for _, ep := range d.members {
		asked := d.attachments[ep.Name].IPAMConfig
		for _, address := range valid(asked.IPv4Address, asked.IPv6Address) {
			if address != ep.IPv4.Addr() && address != ep.IPv6.Addr() {
				d.complain("Docker has ignored its fixed address; use the endpoint option ip=%s", address)
			}
		}
	}
}

// listOtherAddresses returns the value for cnm.Runtime.OtherAddresses.
func (d *description) listOtherAddresses() (addresses []netip.Addr) {
	for id, a := range d.attachments {
		if !slices.ContainsFunc(d.members, func(ep *cnm.Endpoint) bool { return ep.Name == id }) {
			addresses = append(addresses, valid(a.IPAddress, a.GlobalIPv6Address)...)
		}
	}

	slices.SortFunc(addresses, netip.Addr.Compare)
	return slices.Compact(addresses)
}

// applyOptions applies the container's labels and link-local addresses to ep, the not yet saved record of one of its
// endpoints.
func (d *description) applyOptions(ep *cnm.Endpoint, reported attachment) {
	if d.fullPath != "" {
		ep.Labels = merge(ep.Labels, map[string]string{cnm.LabelFullPath: "true"})
	}
	// Record the container's --link-local-ip addresses in the endpoint. Docker configures them without telling the
	// plugin, so the anti-spoofing check on source addresses would otherwise drop their packets.
	addresses := slices.DeleteFunc(slices.Clone(reported.IPAMConfig.LinkLocalIPs), func(a netip.Addr) bool { return !a.IsLinkLocalUnicast() })
	if len(addresses) > 0 && ep.Labels[server.LabelPlugin] != "" {
		var asked cnm.Endpoint
		asked.SetAddresses(netip.Addr{}, netip.Addr{}, addresses)
		ep.LinkLocal = asked.LinkLocal
	}
}
