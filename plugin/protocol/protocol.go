// Package protocol has the messages of Docker's network and IPAM plugin protocols.
//
// Deprecated: Use drivers/remote/api and ipams/remote/api.
package protocol

import "github.com/docker/libnetwork/internal/plugin/protocol"

// Method names and other constants of the protocols.
const (
	ContentType          = protocol.ContentType
	NetworkDriver        = protocol.NetworkDriver
	IpamDriver           = protocol.IpamDriver
	Activate             = protocol.Activate
	IpamCapabilities     = protocol.IpamCapabilities
	DefaultAddressSpaces = protocol.DefaultAddressSpaces
	RequestPool          = protocol.RequestPool
	ReleasePool          = protocol.ReleasePool
	RequestAddress       = protocol.RequestAddress
	ReleaseAddress       = protocol.ReleaseAddress
	RequestAddressType   = protocol.RequestAddressType
	GatewayAddress       = protocol.GatewayAddress
	MACAddress           = protocol.MACAddress
	Serial               = protocol.Serial
	NetworkCapabilities  = protocol.NetworkCapabilities
	GatewayCheck         = protocol.GatewayCheck
	AllocateNetwork      = protocol.AllocateNetwork
	FreeNetwork          = protocol.FreeNetwork
	CreateNetwork        = protocol.CreateNetwork
	DeleteNetwork        = protocol.DeleteNetwork
	CreateEndpoint       = protocol.CreateEndpoint
	EndpointInfo         = protocol.EndpointInfo
	DeleteEndpoint       = protocol.DeleteEndpoint
	Join                 = protocol.Join
	Leave                = protocol.Leave
	ProgramConnectivity  = protocol.ProgramConnectivity
	RevokeConnectivity   = protocol.RevokeConnectivity
	DiscoverNew          = protocol.DiscoverNew
	DiscoverDelete       = protocol.DiscoverDelete
	ScopeLocal           = protocol.ScopeLocal
	ScopeGlobal          = protocol.ScopeGlobal
	RouteNextHop         = protocol.RouteNextHop
	RouteConnected       = protocol.RouteConnected
	NodeDiscovery        = protocol.NodeDiscovery
	EncryptionKeysConfig = protocol.EncryptionKeysConfig
	EncryptionKeysUpdate = protocol.EncryptionKeysUpdate
)

// Requests and replies.
//
//nolint:revive // each type is documented where it is defined
type (
	Activation                = protocol.Activation
	Empty                     = protocol.Empty
	Failure                   = protocol.Failure
	IpamCapabilitiesReply     = protocol.IpamCapabilitiesReply
	DefaultAddressSpacesReply = protocol.DefaultAddressSpacesReply
	RequestPoolRequest        = protocol.RequestPoolRequest
	RequestPoolReply          = protocol.RequestPoolReply
	ReleasePoolRequest        = protocol.ReleasePoolRequest
	RequestAddressRequest     = protocol.RequestAddressRequest
	RequestAddressReply       = protocol.RequestAddressReply
	ReleaseAddressRequest     = protocol.ReleaseAddressRequest
	NetworkCapabilitiesReply  = protocol.NetworkCapabilitiesReply
	GatewayCheckRequest       = protocol.GatewayCheckRequest
	GatewayCheckReply         = protocol.GatewayCheckReply
	IPAMData                  = protocol.IPAMData
	AllocateNetworkRequest    = protocol.AllocateNetworkRequest
	AllocateNetworkReply      = protocol.AllocateNetworkReply
	FreeNetworkRequest        = protocol.FreeNetworkRequest
	CreateNetworkRequest      = protocol.CreateNetworkRequest
	DeleteNetworkRequest      = protocol.DeleteNetworkRequest
	Interface                 = protocol.Interface
	CreateEndpointRequest     = protocol.CreateEndpointRequest
	CreateEndpointReply       = protocol.CreateEndpointReply
	EndpointRequest           = protocol.EndpointRequest
	EndpointInfoReply         = protocol.EndpointInfoReply
	JoinRequest               = protocol.JoinRequest
	InterfaceName             = protocol.InterfaceName
	StaticRoute               = protocol.StaticRoute
	JoinReply                 = protocol.JoinReply
	PortBinding               = protocol.PortBinding
	TransportPort             = protocol.TransportPort
	ConnectivityRequest       = protocol.ConnectivityRequest
	DiscoveryNotification     = protocol.DiscoveryNotification
	NodeDiscoveryData         = protocol.NodeDiscoveryData
)
