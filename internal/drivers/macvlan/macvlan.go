// Package macvlan is the driver for networks whose endpoints appear as separate hosts, each with its own MAC address,
// on the Ethernet segment of a host link, the parent.
//
// The driver is stateless: its results depend only on the network and endpoint records passed to it. Its options are
// listed in docs/reference/drivers/macvlan.md.
package macvlan

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/drivers/parentlink"
	"github.com/docker/libnetwork/internal/netstate"
)

// Options specific to macvlan networks.
const (
	optMode = "macvlan_mode"
	optShim = "com.docker.network.macvlan.host_shim"
)

// Driver is the macvlan network driver. It implements cnm.Driver.
type Driver struct{}

// New returns the driver.
func New() *Driver { return &Driver{} }

// network holds a macvlan network's parsed options.
type network struct {
	parentlink.Network
	mode netstate.Mode
	shim bool
}

func parse(n *cnm.Network) (network, error) {
	d := parentlink.NewDecoder(n, optMode, optShim)
	o := network{
		Network: parentlink.Parse(d, n),
		mode:    parentlink.Choose(d, optMode, netstate.ModeBridge, netstate.ModePrivate, netstate.ModeVEPA, netstate.ModePassthru),
		shim:    d.Bool(optShim, false),
	}
	if o.shim && o.mode != netstate.ModeBridge {
		d.Refuse(optShim, "false: in mode "+string(o.mode)+" the containers do not talk to other links on the parent; use mode bridge")
	}
	return o, d.Err()
}

// Plan implements cnm.Driver. It validates the network's options, and returns the network's addressing needs. A gateway
// address is allocated only if the user specifies one. With the host_shim option, an address is also allocated for the
// host. A network that names no parent link is internal.
func (*Driver) Plan(n *cnm.Network) (cnm.Plan, error) {
	o, err := parse(n)
	segment := o.Segment(o.mode == netstate.ModePassthru)
	return cnm.Plan{
		NoGateway4: true, NoGateway6: true, Parent: !o.Own, Internal: o.Own, Spans: true, Host: o.shim, Segment: segment,
	}, err
}

// Network implements cnm.Driver. It returns the desired state of the network's parent link and, with the host_shim
// option, of the macvlan link through which the host reaches the containers.
func (*Driver) Network(_ *cnm.Self, n *cnm.Network) ([]netstate.Part, error) {
	o, err := parse(n)
	if err != nil {
		return nil, err
	}
	parts := o.Parts(n, netstate.Load{Kind: netstate.Macvlan, Alone: o.mode == netstate.ModePassthru})
	if o.shim {
		parts = append(parts, o.Shim(n, o.link()))
	}
	return parts, nil
}

func (o network) link() netstate.Link { return netstate.Link{Kind: netstate.Macvlan, Mode: o.mode} }

// Endpoint implements cnm.Driver. An endpoint without a MAC address gets a random one, except in passthru mode, where
// it has the parent's.
func (*Driver) Endpoint(_ *cnm.Self, n *cnm.Network, ep *cnm.Endpoint) error {
	o, err := parse(n)
	if err != nil {
		return err
	}
	if err := o.CheckEndpoint(n, ep); err != nil {
		return err
	}
	if o.mode == netstate.ModePassthru {
		return linkoption.CheckMAC(ep)
	}
	return linkoption.ChooseMAC(ep)
}

// Attach implements cnm.Driver. It sets the endpoint's gateways, and returns the desired state of the sandbox: a
// macvlan link with its addresses.
func (*Driver) Attach(_ *cnm.Self, n *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) ([]netstate.Part, error) {
	o, err := parse(n)
	if err != nil {
		return nil, err
	}
	link := o.link()
	link.MAC = ep.MAC
	ep.Gateway4, ep.Gateway6 = parentlink.Gateways(n, ep)
	return o.Join(ep, sandbox, link)
}

// PortBindings returns an error, because traffic to macvlan containers bypasses the host's firewall.
func (*Driver) PortBindings(n *cnm.Network, _ *cnm.Endpoint, asked cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, parentlink.RefusePort(n, asked)
}

// Publications returns no firewall rules, since macvlan networks cannot publish ports.
func (*Driver) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
