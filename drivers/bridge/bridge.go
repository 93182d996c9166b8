// Package bridge holds the bridge driver's option names for compatibility with the legacy API. The driver itself is
// built into every controller.
package bridge

import (
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/internal/nodelocal"
	"github.com/docker/libnetwork/netlabel"
)

// Options of bridge networks, as in package netlabel.
const (
	// BridgeName is the option that sets the name of the bridge interface. The default is "br-" followed by the start
	// of the network's ID.
	BridgeName = netlabel.BridgeName
	// EnableIPMasquerade enables source NAT to the host's address for outgoing traffic; true if absent.
	EnableIPMasquerade = netlabel.BridgeEnableIPMasquerade
	// EnableICC says whether containers of the network reach each other; true if absent.
	EnableICC = netlabel.BridgeEnableICC
	// InhibitIPv4 says that the bridge gets no IPv4 address; false if absent.
	InhibitIPv4 = netlabel.BridgeInhibitIPv4
	// DefaultBindingIP holds the host address for published ports that do not specify one. If it is absent, they are
	// published on all addresses.
	DefaultBindingIP = netlabel.BridgeHostBindingIPv4
	// DefaultBridge is the option that marks a network as the default bridge network.
	DefaultBridge = netlabel.BridgeDefault
)

// DefaultBridgeName is the name of the bridge of Docker's default network.
const DefaultBridgeName = "docker0"

// Names of auxiliary addresses that replace the bridge's own address as the network's gateway.
const (
	// DefaultGatewayV4AuxKey names the auxiliary address that is the IPv4 gateway.
	DefaultGatewayV4AuxKey = "DefaultGatewayIPv4"
	// DefaultGatewayV6AuxKey names the auxiliary address that is the IPv6 gateway.
	DefaultGatewayV6AuxKey = "DefaultGatewayIPv6"
)

// Init always returns a types.NotImplementedError, because the driver is built into every controller and cannot be
// registered separately. Cluster managers should use package brmanager.
func Init(dc driverapi.DriverCallback, config map[string]interface{}) error {
	return nodelocal.BuiltIn("bridge", "bridge/brmanager")
}
