// Package api defines the messages between container engines and network plugins, for plugins written in Go. Each
// message is a JSON object keyed by field name. A call is an HTTP POST to /NetworkDriver.METHOD, and the types are
// named after the methods.
//
// Options are keyed by the labels of package netlabel. Subnets and interface addresses are in CIDR form, such as
// "172.18.0.2/16"; an empty string means none.
package api

import (
	"net"

	"github.com/docker/libnetwork/discoverapi"
	"github.com/docker/libnetwork/driverapi"
)

// Response is embedded in every plugin response.
type Response struct {
	// Err says what went wrong; empty means that the call succeeded.
	Err string
}

// GetError returns Err.
func (r *Response) GetError() string { return r.Err }

// GetCapabilityResponse answers GetCapabilities, whose request is empty.
type GetCapabilityResponse struct {
	Response
	// Scope is "local" for networks of one host, and "global" for those that all hosts of a cluster know.
	Scope string
	// ConnectivityScope is the scope within which containers can reach each other, "local" or "global". Empty means the
	// same as Scope.
	ConnectivityScope string
}

// AllocateNetworkRequest asks a global-scope driver, on a cluster manager, to allocate the resources of a new network.
type AllocateNetworkRequest struct {
	NetworkID string
	// Options are the driver options given by the user.
	Options            map[string]string
	IPv4Data, IPv6Data []driverapi.IPAMData
}

// AllocateNetworkResponse answers AllocateNetworkRequest.
type AllocateNetworkResponse struct {
	Response
	// Options are passed to CreateNetwork on each host.
	Options map[string]string
}

// FreeNetworkRequest releases the resources allocated for a network.
type FreeNetworkRequest struct{ NetworkID string }

// FreeNetworkResponse answers FreeNetworkRequest.
type FreeNetworkResponse struct{ Response }

// CreateNetworkRequest asks for a network on this host.
type CreateNetworkRequest struct {
	NetworkID string
	// Options holds the network's options, with the driver-specific ones under netlabel.GenericData.
	Options            map[string]interface{}
	IPv4Data, IPv6Data []driverapi.IPAMData
}

// CreateNetworkResponse answers CreateNetworkRequest.
type CreateNetworkResponse struct{ Response }

// DeleteNetworkRequest asks to delete a network from this host.
type DeleteNetworkRequest struct{ NetworkID string }

// DeleteNetworkResponse answers DeleteNetworkRequest.
type DeleteNetworkResponse struct{ Response }

// CreateEndpointRequest asks for an endpoint.
type CreateEndpointRequest struct {
	NetworkID, EndpointID string
	// Interface holds the addresses that have already been allocated; nil means none.
	Interface *EndpointInterface
	Options   map[string]interface{}
}

// EndpointInterface has the addresses of an endpoint.
type EndpointInterface struct {
	Address, AddressIPv6 string
	// MacAddress is six bytes in hexadecimal digits with colons between.
	MacAddress string
}

// CreateEndpointResponse answers CreateEndpointRequest.
type CreateEndpointResponse struct {
	Response
	// Interface holds the addresses that the plugin has chosen. The plugin may set only the addresses that were empty
	// in the request. Nil means that it has chosen none.
	Interface *EndpointInterface
}

// Interface is the parsed form of an EndpointInterface. It is not sent over the wire.
type Interface struct {
	Address, AddressIPv6 *net.IPNet
	MacAddress           net.HardwareAddr
}

// DeleteEndpointRequest asks to delete an endpoint.
type DeleteEndpointRequest struct{ NetworkID, EndpointID string }

// DeleteEndpointResponse answers DeleteEndpointRequest.
type DeleteEndpointResponse struct{ Response }

// EndpointInfoRequest asks the plugin for an endpoint's operational data. The method is EndpointOperInfo.
type EndpointInfoRequest struct{ NetworkID, EndpointID string }

// EndpointInfoResponse answers EndpointInfoRequest.
type EndpointInfoResponse struct {
	Response
	// Value holds operational data for display.
	Value map[string]interface{}
}

// JoinRequest asks to prepare an endpoint for a container.
type JoinRequest struct {
	NetworkID, EndpointID string
	// SandboxKey is the path of the container's network namespace.
	SandboxKey string
	Options    map[string]interface{}
}

// InterfaceName says which interface the engine is to move into the container.
type InterfaceName struct {
	// SrcName is the interface's name on the host, before it is moved into the container.
	SrcName string
	// DstPrefix is the prefix of the interface's name in the container. The engine appends a number.
	DstPrefix string
	// DstName is the interface's full name in the container. If it is empty, the name is derived from DstPrefix.
	DstName string
}

// StaticRoute is a route in the container.
type StaticRoute struct {
	Destination string
	// RouteType is types.NEXTHOP or types.CONNECTED.
	RouteType int
	// NextHop is the gateway address, without a prefix length; empty for types.CONNECTED.
	NextHop string
}

// JoinResponse answers JoinRequest.
type JoinResponse struct {
	Response
	InterfaceName *InterfaceName
	// Gateway and GatewayIPv6 are plain addresses, without a prefix length.
	Gateway, GatewayIPv6 string
	StaticRoutes         []StaticRoute
	// DisableGatewayService keeps the container from getting a second interface on the default gateway network.
	DisableGatewayService bool
}

// LeaveRequest says that a container leaves an endpoint.
type LeaveRequest struct{ NetworkID, EndpointID string }

// LeaveResponse answers LeaveRequest.
type LeaveResponse struct{ Response }

// ProgramExternalConnectivityRequest asks the plugin to publish the ports of an endpoint that now provides its
// container's default route.
type ProgramExternalConnectivityRequest struct {
	NetworkID, EndpointID string
	// Options has the ports under netlabel.PortMap and netlabel.ExposedPorts.
	Options map[string]interface{}
}

// ProgramExternalConnectivityResponse answers ProgramExternalConnectivityRequest.
type ProgramExternalConnectivityResponse struct{ Response }

// RevokeExternalConnectivityRequest undoes a ProgramExternalConnectivityRequest.
type RevokeExternalConnectivityRequest struct{ NetworkID, EndpointID string }

// RevokeExternalConnectivityResponse answers RevokeExternalConnectivityRequest.
type RevokeExternalConnectivityResponse struct{ Response }

// DiscoveryNotification is the request of DiscoverNew and DiscoverDelete, which report cluster events.
type DiscoveryNotification struct {
	DiscoveryType discoverapi.DiscoveryType
	// DiscoveryData depends on DiscoveryType; for example, it is a discoverapi.NodeDiscoveryData.
	DiscoveryData interface{}
}

// DiscoveryResponse answers DiscoveryNotification.
type DiscoveryResponse struct{ Response }
