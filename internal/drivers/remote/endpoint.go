package remote

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// CreateEndpoint creates an endpoint in the plugin. The plugin may fill in only the addresses that the endpoint lacks.
func (d *Driver) CreateEndpoint(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) error {
	if _, err := ourOptions(ep); err != nil {
		return err
	}
	if err := linkoption.CheckMAC(ep); err != nil {
		return err
	}
	options, err := endpointOptions(ep, nil)
	if err != nil {
		return err
	}
	request := protocol.CreateEndpointRequest{NetworkID: n.ID, EndpointID: ep.ID, Interface: &protocol.Interface{}, Options: options}
	request.Interface.MacAddress = ep.MAC.String()
	if ep.IPv4.IsValid() {
		request.Interface.Address = ep.IPv4.String()
	}
	if ep.IPv6.IsValid() {
		request.Interface.AddressIPv6 = ep.IPv6.String()
	}
	var reply protocol.CreateEndpointReply
	err = d.call(ctx, "CreateEndpoint", request, &reply)
	if err == nil {
		err = d.fillIn(n, ep, reply)
	}
	return d.rollBack(ctx, err, "DeleteEndpoint", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID})
}

// ourOptions parses the endpoint options that libnetwork implements itself. The others are for the plugin.
func ourOptions(ep *cnm.Endpoint) (*linkoption.Endpoint, error) {
	own, err := linkoption.ParseOurs(ep, 0)
	if err == nil && own.Ifname != "" && !validLink(own.Ifname) {
		return nil, cnm.E("", cnm.Invalid, fmt.Errorf("interface name %q: is not valid in a sandbox", own.Ifname))
	}
	return own, err
}

// fillIn validates the addresses that the plugin chose, and stores them in the endpoint.
func (d *Driver) fillIn(n *cnm.Network, ep *cnm.Endpoint, reply protocol.CreateEndpointReply) error {
	if reply.Interface == nil {
		return nil
	}
	filled := *ep // a copy, so that ep stays unchanged if an address is refused
	err := applyPluginAddresses(n, &filled, *reply.Interface)
	if err != nil {
		return d.wrap("CreateEndpoint", err)
	}
	*ep = filled
	return nil
}

// applyPluginAddresses validates the IP and MAC addresses that a plugin has chosen for an endpoint, and stores them in
// ep. A plugin may supply only the addresses that the endpoint lacks.
func applyPluginAddresses(n *cnm.Network, ep *cnm.Endpoint, chosen protocol.Interface) error {
	var err error
	if chosen.Address != "" {
		if ep.IPv4.IsValid() {
			return alreadyHas("address", ep.IPv4, chosen.Address)
		}
		if ep.IPv4, err = parseOwnAddress(chosen.Address, true, n.Subnets4); err != nil {
			return err
		}
	}

	if chosen.AddressIPv6 != "" {
		if ep.IPv6.IsValid() {
			return alreadyHas("IPv6 address", ep.IPv6, chosen.AddressIPv6)
		}
		if ep.IPv6, err = parseOwnAddress(chosen.AddressIPv6, false, n.Subnets6); err != nil {
			return err
		}
	}

	if chosen.MacAddress == "" {
		return nil
	}
	if !ep.MAC.IsZero() {
		return alreadyHas("MAC address", ep.MAC, chosen.MacAddress)
	}

	if ep.MAC, err = netstate.ParseMAC(chosen.MacAddress); err != nil {
		return refuse("MAC address %.60q: want six hexadecimal bytes, as in 02:42:ac:11:00:02", chosen.MacAddress)
	}
	if ep.MAC.IsZero() || linkoption.CheckMAC(ep) != nil {
		return refuse("MAC address %q: is not a unicast address", chosen.MacAddress)
	}
	return nil
}

func alreadyHas(what string, own fmt.Stringer, chosen string) error {
	return refuse("%s %.60q: the endpoint has %q already, and a plugin may only choose what is missing", what, chosen, own)
}

// parseOwnAddress reads an address that a plugin chose for an endpoint. As in Docker, the network need not have
// that address family enabled.
func parseOwnAddress(text string, ipv4 bool, subnets []cnm.Subnet) (netip.Prefix, error) {
	p, err := parsePrefix("address", text, ipv4)
	if err != nil {
		return netip.Prefix{}, err
	}
	if !isHostAddress(p.Addr()) {
		return netip.Prefix{}, refuse("address %q: is not a valid host address", text)
	}
	// Skip /0 pools, which come from an IPAM driver that does not manage addresses.
	managed := slices.DeleteFunc(slices.Clone(subnets), func(s cnm.Subnet) bool { return s.Pool.Prefix.Bits() == 0 })
	inSubnet := slices.ContainsFunc(managed, func(s cnm.Subnet) bool { return s.Pool.Prefix.Contains(p.Addr()) })
	if len(managed) > 0 && !inSubnet {
		return netip.Prefix{}, refuse("address %q: is in no subnet of the network", text)
	}
	return p, nil
}

// DeleteEndpoint deletes an endpoint in the plugin.
func (d *Driver) DeleteEndpoint(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) error {
	return d.repeat(ctx, "DeleteEndpoint", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID}, nil)
}

// maxInfo is how many labels a plugin may return for an endpoint.
const maxInfo = 256

// EndpointOperInfo returns the plugin's information about an endpoint, as a map of decoded JSON values. The map is
// empty if the plugin does not implement this call.
func (d *Driver) EndpointOperInfo(ctx context.Context, n *cnm.Network, ep *cnm.Endpoint) (map[string]any, error) {
	var reply protocol.EndpointInfoReply
	if err := ignoreNotImplemented(d.repeat(ctx, "EndpointOperInfo", protocol.EndpointRequest{NetworkID: n.ID, EndpointID: ep.ID}, &reply)); err != nil {
		return nil, err
	}
	if len(reply.Value) > maxInfo {
		return nil, d.wrap("EndpointOperInfo", refuse("there are %d values; want %d at most", len(reply.Value), maxInfo))
	}
	return reply.Value, nil
}

// endpointOptions returns the options to send to the plugin for an endpoint. They include the endpoint's own options
// and ports. If sandbox is not nil, they also include the sandbox's labels and ports.
func endpointOptions(ep *cnm.Endpoint, sandbox *cnm.Sandbox) (map[string]any, error) {
	options := make(map[string]any)
	if sandbox != nil {
		maps.Copy(options, sandbox.Labels)
	}
	for key, value := range ep.Options {
		options[key] = value
	}
	if len(ep.DNS) > 0 {
		options[protocol.LabelDNS] = ep.DNS
	}
	bindings, exposed := ep.PortBindings, ep.ExposedPorts
	if sandbox != nil {
		bindings, exposed = slices.Concat(bindings, sandbox.PortBindings), slices.Concat(exposed, sandbox.ExposedPorts)
	}
	ports, err := portMap(bindings)
	if err != nil {
		return nil, err
	}
	if len(ports) > 0 {
		options[protocol.LabelPorts] = ports
	}
	if len(exposed) > 0 {
		options[protocol.LabelExposedPorts] = exposedPorts(exposed)
	}
	return options, nil
}
