// Package ipamapi defines the IPAM driver interfaces, capabilities and errors of the legacy API and the plugin
// protocol.
//
// This library's own IPAM drivers implement cnm.IPAM instead; these interfaces exist for code that was written against
// them.
package ipamapi

import (
	"net"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/discoverapi"
)

const (
	// DefaultIPAM is the name of the default IPAM driver.
	DefaultIPAM = "default"
	// NullIPAM is the name of the IPAM driver that allocates no addresses.
	NullIPAM = "null"
	// PluginEndpointType is the interface name that an IPAM plugin announces.
	PluginEndpointType = "IpamDriver"
	// RequestAddressType is the option that says what an address is for; its value
	// netlabel.Gateway means the network's gateway.
	RequestAddressType = "RequestAddressType"
	// Prefix is the prefix of IPAM option labels.
	Prefix = "com.docker.network"
	// AllocSerialPrefix is the option that, if set to "true", allocates addresses in sequence instead of reusing
	// recently released ones.
	AllocSerialPrefix = Prefix + ".ipam.serial"
)

// Capability describes an IPAM driver's requirements.
type Capability struct {
	// RequiresMACAddress is true if each address request must include the endpoint's MAC address, in the option
	// netlabel.MacAddress.
	RequiresMACAddress bool
	// RequiresRequestReplay is true if the driver needs all pool and address requests to be repeated after a restart.
	RequiresRequestReplay bool
}

// Callback is the interface through which IPAM drivers register themselves.
type Callback interface {
	// GetPluginGetter returns the source of plugins, or nil if there is none.
	GetPluginGetter() config.PluginGetter
	RegisterIpamDriver(name string, driver Ipam) error
	RegisterIpamDriverWithCapabilities(name string, driver Ipam, capability *Capability) error
}

// Ipam is the interface of an IPAM driver, which allocates address pools and addresses.
type Ipam interface {
	discoverapi.Discover

	// GetDefaultAddressSpaces returns the names of the default address spaces for local and for global networks.
	GetDefaultAddressSpaces() (string, string, error)
	// RequestPool allocates a pool and returns its ID, its subnet and driver-specific data. If pool and subPool are
	// empty, the driver chooses a subnet of the family that v6 selects.
	RequestPool(addressSpace, pool, subPool string, options map[string]string, v6 bool) (string, *net.IPNet, map[string]string, error)
	ReleasePool(poolID string) error
	// RequestAddress allocates an address and returns it with the pool's mask and driver-specific data. Arguments: pool
	// ID, the wanted address or nil, options.
	RequestAddress(string, net.IP, map[string]string) (*net.IPNet, map[string]string, error)
	// ReleaseAddress frees an address. Its arguments are the pool ID and the address.
	ReleaseAddress(string, net.IP) error
	// IsBuiltIn is false for plugins.
	IsBuiltIn() bool
}
