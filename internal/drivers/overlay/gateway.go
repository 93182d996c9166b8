package overlay

import (
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/label"
)

// With the option one_interface, an overlay network is on each host what a bridge network is, with a tunnel as one more
// port. The bridge driver derives the bridge's name and MAC address from the network's ID, so the gateway is the same on
// all hosts.

// parseOneInterface reads the option, and refuses it for a network that cannot have a gateway on every host.
func parseOneInterface(decoder *label.Decoder, n *cnm.Network) bool {
	on := decoder.Bool(cnm.OptOneInterface, false)
	switch {
	case on && n.Internal:
		decoder.Refuse(cnm.OptOneInterface, "it unset on an internal network, which has no gateway and gives containers one interface already")
	case on && n.Dynamic:
		decoder.Refuse(cnm.OptOneInterface, "it unset in a swarm, whose Docker nodes have no gateway in the network")
	}
	return on
}

// asBridge returns the record of the bridge network that has n's ID, subnets and gateway options.
func asBridge(n *cnm.Network) *cnm.Network {
	out := *n
	out.Driver, out.Options = "bridge", maps.Clone(n.Options)
	maps.DeleteFunc(out.Options, func(name, _ string) bool { return !cnm.IsGatewayOption(name) })
	return &out
}

// withoutGatewayOptions returns n's options except those that [asBridge] passes to the bridge driver.
func withoutGatewayOptions(n *cnm.Network) map[string]string {
	if !n.OneInterface() {
		return n.Options
	}

	own := maps.Clone(n.Options)
	maps.DeleteFunc(own, func(name, _ string) bool { return cnm.IsGatewayOption(name) })
	return own
}

// checkGatewayOptions has the bridge driver validate n's gateway options. A host otherwise reads them only for its first
// container in the network.
func (d *Driver) checkGatewayOptions(n *cnm.Network) error {
	gateway := asBridge(n)
	if len(gateway.Options) == 0 {
		return nil
	}

	_, err := d.Bridge.Network(nil, gateway)
	return err
}

// gatewayPart returns the bridge with its gateway, and the rules that keep the gateway apart from the tunnel.
func (d *Driver) gatewayPart(self *cnm.Self, n *cnm.Network, o options) (netstate.Part, error) {
	parts, err := d.Bridge.Network(self, asBridge(n))
	if err != nil {
		return netstate.Part{}, err
	}
	own := parts[0]
	own.Links[0].MTU = host{self}.linkMTU(o)
	mac, tunnel := own.Links[0].MAC, tunnelName(n.ID, 0)
	own.Intents = append(own.Intents, netstate.Intent{Kind: netstate.LocalGateway, Link: tunnel, MAC: mac})
	addresses := n.HostAddresses()
	if n.EnableIPv6 {
		addresses = append(addresses, linkoption.LinkLocal(mac))
	}
	for _, address := range addresses {
		own.Intents = append(own.Intents, netstate.Intent{Kind: netstate.LocalGateway, Link: tunnel, Source: address})
	}
	return own, nil
}

// useGateway sets the endpoint's gateways as on a bridge network, and reports whether its port needs hairpin mode.
func (d *Driver) useGateway(self *cnm.Self, n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) (hairpin bool, _ error) {
	parts, err := d.Bridge.Attach(self, asBridge(n), ep, sandbox)
	if err != nil {
		return false, err
	}
	ep.SeeksGateway = false
	return slices.ContainsFunc(parts[0].Links, func(l netstate.Link) bool { return l.Hairpin }), nil
}

// PortBindings implements cnm.Driver. Without one_interface it returns nil, because a container's ports are then
// published through its endpoint in the default gateway network.
func (d *Driver) PortBindings(n *cnm.Network, ep *cnm.Endpoint, asked cnm.PortBinding) ([]cnm.PortBinding, error) {
	if !n.OneInterface() {
		return nil, nil
	}
	return d.Bridge.PortBindings(asBridge(n), ep, asked)
}

// Publications implements cnm.Driver. Only a network with one_interface has rules for published ports.
func (d *Driver) Publications(n *cnm.Network, ep *cnm.Endpoint) ([]netstate.Intent, error) {
	if !n.OneInterface() {
		return nil, nil
	}
	return d.Bridge.Publications(asBridge(n), ep)
}
