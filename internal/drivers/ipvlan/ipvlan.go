// Package ipvlan is the driver for networks whose endpoints share the MAC address of a host link, the parent, and have
// their own IP addresses on it.
//
// The driver is stateless: its results depend only on the network and endpoint records passed to it. Its options are
// listed in docs/reference/drivers/macvlan.md.
package ipvlan

import (
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/parentlink"
	"github.com/docker/libnetwork/internal/netstate"
)

// Options specific to ipvlan networks.
const (
	optMode = "ipvlan_mode"
	optFlag = "ipvlan_flag"
)

// Driver is the ipvlan network driver. It implements cnm.Driver.
type Driver struct{}

// New returns the driver.
func New() *Driver { return &Driver{} }

// network holds an ipvlan network's parsed options.
type network struct {
	parentlink.Network
	mode, flag netstate.Mode
}

func parse(n *cnm.Network) (network, error) {
	d := parentlink.NewDecoder(n, optMode, optFlag)
	o := network{
		Network: parentlink.Parse(d, n),
		mode:    parentlink.Choose(d, optMode, netstate.ModeL2, netstate.ModeL3, netstate.ModeL3S),
		flag:    parentlink.Choose(d, optFlag, netstate.ModeBridge, netstate.ModePrivate, netstate.ModeVEPA),
	}
	return o, d.Err()
}

// routed reports whether the network is in mode l3 or l3s, where packets are routed rather than switched.
func (o network) routed() bool { return o.mode != netstate.ModeL2 }

// Plan implements cnm.Driver. It validates the network's options and returns the network's requirements. A gateway
// address is allocated only if the user specifies one. A network without a parent link is internal.
func (*Driver) Plan(n *cnm.Network) (cnm.Plan, error) {
	o, err := parse(n)
	if err != nil {
		return cnm.Plan{}, err
	}
	for _, conf := range append(append([]cnm.PoolConfig(nil), n.IPAM.IPv4...), n.IPAM.IPv6...) {
		if o.routed() && conf.Gateway.IsValid() {
			return cnm.Plan{}, cnm.E("", cnm.Invalid, fmt.Errorf("gateway %s: mode %s: %w", conf.Gateway, o.mode, parentlink.ErrNoGateway))
		}
	}
	plan := cnm.Plan{NoGateway4: true, NoGateway6: true, Parent: !o.Own, Internal: o.Own, Spans: true}
	if !o.routed() {
		plan.Segment = o.Segment(true)
	}
	return plan, nil
}

// Network implements cnm.Driver. It returns the desired state of the network's parent link on the host.
func (*Driver) Network(_ *cnm.Self, n *cnm.Network) ([]netstate.Part, error) {
	o, err := parse(n)
	if err != nil {
		return nil, err
	}
	return o.Parts(n, netstate.Load{Kind: netstate.IPvlan, Mode: o.mode, Flag: o.flag}), nil
}

// Endpoint implements cnm.Driver. It validates the endpoint's options, and rejects a MAC address, because ipvlan
// endpoints always use the parent link's.
func (*Driver) Endpoint(_ *cnm.Self, n *cnm.Network, ep *cnm.Endpoint) error {
	o, err := parse(n)
	if err != nil {
		return err
	}
	if !ep.MAC.IsZero() {
		return cnm.E("", cnm.Invalid, fmt.Errorf("MAC address %q: an ipvlan endpoint uses its parent's; omit it, or use a macvlan network", ep.MAC))
	}
	return o.CheckEndpoint(n, ep)
}

// Attach implements cnm.Driver. It sets the endpoint's gateways, and returns the desired state of the sandbox: an
// ipvlan link with its addresses and routes.
func (*Driver) Attach(_ *cnm.Self, n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) ([]netstate.Part, error) {
	o, err := parse(n)
	if err != nil {
		return nil, err
	}
	ep.Gateway4, ep.Gateway6 = parentlink.Gateways(n, ep)
	if o.routed() {
		ep.Gateway4, ep.Gateway6 = onLink(n, ep)
	}
	parts, err := o.Join(ep, sandbox, netstate.Link{Kind: netstate.IPvlan, Mode: o.mode, Flag: o.flag})
	if err != nil {
		return nil, err
	}
	if o.routed() {
		parts[0].Routes = append(neighbors(ep.IPv4, ep.Interface, n.Subnets4), neighbors(ep.IPv6, ep.Interface, n.Subnets6)...)
	}
	return parts, nil
}

// onLink returns the unspecified address as the gateway for each of the endpoint's families, which makes the default
// route on-link.
func onLink(n *cnm.Network, ep *cnm.Endpoint) (gateway4, gateway6 netip.Addr) {
	if !n.Internal && ep.IPv4.IsValid() {
		gateway4 = netip.IPv4Unspecified()
	}
	if !n.Internal && ep.IPv6.IsValid() {
		gateway6 = netip.IPv6Unspecified()
	}
	return gateway4, gateway6
}

// neighbors returns on-link routes to the network's other subnets. They keep those subnets reachable even if the
// sandbox's default route goes through another network.
func neighbors(own netip.Prefix, link string, subnets []cnm.Subnet) []netstate.Route {
	var out []netstate.Route
	for _, s := range subnets {
		if own.IsValid() && !s.Pool.Prefix.Contains(own.Addr()) {
			out = append(out, netstate.Route{Destination: s.Pool.Prefix.Masked(), Link: link})
		}
	}
	return out
}

// PortBindings returns an error, because traffic to ipvlan containers bypasses the host's firewall.
func (*Driver) PortBindings(n *cnm.Network, _ *cnm.Endpoint, asked cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, parentlink.RefusePort(n, asked)
}

// Publications returns no firewall rules, since ipvlan networks cannot publish ports.
func (*Driver) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
