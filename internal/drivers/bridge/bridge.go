// Package bridge is the driver for networks that are an Ethernet bridge on one host. Each endpoint is a veth pair, with
// one end on the bridge and the other in the sandbox.
//
// The driver is stateless: its results depend only on the network and endpoint records passed to it. Its options are
// listed in docs/reference/drivers/bridge.md. Package firewall decides which traffic may pass.
package bridge

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
	"github.com/docker/libnetwork/internal/util/label"
)

// Driver is the bridge network driver. It implements cnm.Driver.
type Driver struct{ config Config }

// New returns a bridge driver that uses config.
func New(config Config) *Driver { return &Driver{config} }

// Plan implements cnm.Driver. It rejects unknown option names. The Network method checks the options' values later,
// once the subnets are known.
//
// If the user specified the bridge's name, Plan reports the bridge as a LAN segment. Another program may have created
// such a bridge and connected it to other machines. A bridge that we name ourselves never leads to other machines.
func (*Driver) Plan(n *cnm.Network) (cnm.Plan, error) {
	d := label.NewDecoder(n.Options, networkOptions...)
	if d.Err() != nil {
		_, err := parseNetwork(n) // parseNetwork's error message is more helpful
		return cnm.Plan{}, err
	}
	return cnm.Plan{Segment: cnm.Segment{Link: d.String(optName)}}, nil
}

// Network implements cnm.Driver. It returns the host's desired kernel state for the network: the bridge with its
// addresses, sysctls and firewall rules.
func (d *Driver) Network(_ *cnm.Self, network *cnm.Network) ([]netstate.Part, error) {
	o, err := parseNetwork(network)
	if err != nil {
		return nil, err
	}
	if err := checkPools(network); err != nil {
		return nil, err
	}
	part := netstate.Part{
		Owner: network.Owner(),
		Links: []netstate.Link{{
			Name: o.bridge, Kind: netstate.Bridge, MAC: derivedMAC(network.ID), MTU: o.mtu, Adopt: o.named,
			// Disable IPv6 on the bridge in isolated mode too, since even a link-local address would let containers
			// reach the host.
			NoIPv6: !network.EnableIPv6 || o.mode6 == firewall.Isolated,
		}},
		Sysctls: append(linkoption.HostSysctls(o.bridge, network.EnableIPv6), d.forwarding(network, o)...),
		Intents: d.policy(network, o).Intents(),
	}
	for _, address := range o.hostAddresses(network) {
		part.Addrs = append(part.Addrs, netstate.Addr{Link: o.bridge, Prefix: address})
	}
	return []netstate.Part{part}, nil
}

// checkPools rejects a network with a /0 address pool, which the null IPAM driver returns. With such a subnet, the
// firewall would treat every address as part of the network.
func checkPools(network *cnm.Network) error {
	for _, s := range slices.Concat(network.Subnets4, network.Subnets6) {
		if s.Pool.Prefix.Bits() == 0 {
			return cnm.E("", cnm.Invalid, fmt.Errorf("IPAM driver %q: provides no subnet, which a bridge network needs; "+
				"omit the IPAM driver, or use a network of driver \"macvlan\" or \"ipvlan\"", network.IPAM.Driver))
		}
	}
	return nil
}

// derivedMAC derives a MAC address for a network's bridge from the network ID. Without a fixed address, the bridge's
// MAC address would change as ports come and go.
func derivedMAC(networkID string) netstate.MAC {
	sum := sha256.Sum256([]byte("bridge " + networkID))
	return linkoption.Local(sum[:])
}

// Endpoint implements cnm.Driver. It validates the endpoint's options and port bindings, and assigns a MAC address,
// random by default, if the endpoint has none.
func (d *Driver) Endpoint(_ *cnm.Self, network *cnm.Network, ep *cnm.Endpoint) error {
	for _, asked := range ep.PortBindings {
		if _, err := d.PortBindings(network, ep, asked); err != nil {
			return err
		}
	}
	o, err := parseNetwork(network)
	if err != nil {
		return err
	}
	if _, err := o.parseEndpoint(ep); err != nil {
		return err
	}
	return linkoption.ChooseMAC(ep)
}

// hostLinkDigits is how many hex digits of an endpoint's ID go into the name of its host veth. With 44 bits, collisions
// on one host are negligible.
const hostLinkDigits = 11

// Attach implements cnm.Driver. It returns the desired kernel state that connects the endpoint: a veth pair from the
// bridge into the sandbox, with its addresses, source address checks and bandwidth limits. It also sets the endpoint's
// gateways.
func (d *Driver) Attach(_ *cnm.Self, network *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) ([]netstate.Part, error) {
	if sandbox.Namespace.Kind == cnm.HostNamespace {
		return nil, cnm.E("", cnm.Forbidden, errors.New("a bridge network is for sandboxes with a namespace of their own"))
	}
	o, err := parseNetwork(network)
	if err != nil {
		return nil, err
	}
	e, err := o.parseEndpoint(ep)
	if err != nil {
		return nil, err
	}
	if e.Ifname != "" {
		ep.Interface = e.Ifname
	}
	ep.Gateway4, ep.Gateway6 = o.gateways(network, ep)
	hostLink := netstate.VethPrefix + ep.ID[:min(hostLinkDigits, len(ep.ID))]
	sources, sysctls := d.sources(o, ep, e, hostLink)
	checked := len(sources) > 0 && len(e.allowed) == 0 // an allowed address may be one of the host's
	policy := d.policy(network, o)
	if policy.IsolatesByRule() {
		sources = append(sources, netstate.Intent{Kind: netstate.Isolate, Link: hostLink})
	}
	return []netstate.Part{
		{
			Owner: ep.Owner(), Intents: sources, Sysctls: sysctls,
			Links: []netstate.Link{{
				Name: hostLink, Kind: netstate.Veth, MTU: o.mtu, Master: o.bridge, NoIPv6: true,
				Isolated: !o.icc && !policy.IsolatesByRule(), Hairpin: policy.TurnsRound(), Checked: checked,
				Peer: netstate.Peer{Namespace: sandbox.Namespace.Path, Name: ep.Interface},
			}},
			// Shape the container's incoming traffic as egress traffic of the host end of the veth pair.
			Limits: e.Ingress.Limits(hostLink, ""),
		},
		{
			Owner: ep.Owner(), Namespace: sandbox.Namespace.Path,
			Links:   []netstate.Link{{Name: ep.Interface, Kind: netstate.Veth, MAC: ep.MAC, MTU: o.mtu, NoIPv6: !linkoption.UsesIPv6(ep)}},
			Addrs:   linkoption.Addresses(ep),
			Limits:  e.Egress.Limits(ep.Interface, ""),
			Sysctls: append(linkoption.Sysctls(ep.Interface, linkoption.UsesIPv6(ep)), e.Sysctls(ep.Interface)...),
		},
	}, nil
}
