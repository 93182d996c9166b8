package osl

import (
	"net"
	"slices"

	"github.com/docker/libnetwork/types"
)

// IfaceOption configures an interface. Sandbox.InterfaceOptions creates them.
type IfaceOption func(*linkConfig)

// IfaceOptionSetter creates options for AddInterface.
type IfaceOptionSetter interface {
	// Bridge creates a bridge in the sandbox instead of moving a link there.
	Bridge(bool) IfaceOption
	// Master attaches the interface to a bridge in the sandbox. The argument is the srcName that was passed to
	// AddInterface for that bridge.
	Master(string) IfaceOption
	MacAddress(net.HardwareAddr) IfaceOption
	Address(*net.IPNet) IfaceOption
	AddressIPv6(*net.IPNet) IfaceOption
	LinkLocalAddresses([]*net.IPNet) IfaceOption
	// Routes adds on-link routes.
	Routes([]*net.IPNet) IfaceOption
}

// NeighOption configures a neighbour entry. Sandbox.NeighborOptions creates them.
type NeighOption func(*neighborConfig)

// NeighborOptionSetter creates options for AddNeighbor.
type NeighborOptionSetter interface {
	// LinkName selects the interface of the neighbour entry, by the srcName that was passed to AddInterface. The
	// default is the interface through which the neighbour's IP address is routed.
	LinkName(string) NeighOption
	// Family is AF_BRIDGE for an FDB entry. The default is the family of the address.
	Family(int) NeighOption
}

type linkConfig struct {
	bridge            bool
	master            string
	mac               net.HardwareAddr
	v4, v6            *net.IPNet
	linkLocal, routes []*net.IPNet
}

type neighborConfig struct {
	link   string
	family int
}

func configured[C any, O ~func(*C)](options []O) (config C) {
	for _, option := range options {
		if option != nil {
			option(&config)
		}
	}
	return config
}

func cloneNets(nets []*net.IPNet) (out []*net.IPNet) {
	for _, n := range nets {
		if n != nil {
			out = append(out, types.GetIPNetCopy(n))
		}
	}
	return out
}

type setter struct{}

func (setter) Bridge(bridge bool) IfaceOption { return func(c *linkConfig) { c.bridge = bridge } }

func (setter) Master(name string) IfaceOption { return func(c *linkConfig) { c.master = name } }

func (setter) MacAddress(mac net.HardwareAddr) IfaceOption {
	return func(c *linkConfig) { c.mac = slices.Clone(mac) }
}

func (setter) Address(address *net.IPNet) IfaceOption {
	return func(c *linkConfig) { c.v4 = types.GetIPNetCopy(address) }
}

func (setter) AddressIPv6(address *net.IPNet) IfaceOption {
	return func(c *linkConfig) { c.v6 = types.GetIPNetCopy(address) }
}

func (setter) LinkLocalAddresses(addresses []*net.IPNet) IfaceOption {
	return func(c *linkConfig) { c.linkLocal = cloneNets(addresses) }
}

func (setter) Routes(routes []*net.IPNet) IfaceOption {
	return func(c *linkConfig) { c.routes = cloneNets(routes) }
}

func (setter) LinkName(name string) NeighOption { return func(c *neighborConfig) { c.link = name } }

func (setter) Family(family int) NeighOption { return func(c *neighborConfig) { c.family = family } }
