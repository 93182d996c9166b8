package driverapi

import (
	"net"

	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/discoverapi"
)

// NetworkPluginEndpointType is the interface name that a network driver plugin announces.
const NetworkPluginEndpointType = "NetworkDriver"

// Capability says what a driver can do.
type Capability struct {
	// DataScope is the scope of the driver's networks: datastore.LocalScope or datastore.GlobalScope.
	DataScope string
	// ConnectivityScope is the scope within which containers on one of the driver's networks can reach each other, with
	// the same values as DataScope. Empty means unspecified.
	ConnectivityScope string
}

// EventType identifies the kind of change to an entry in one of the cluster's gossip tables.
type EventType uint8

// These constants are the values of EventType. Each describes a change to an entry in a gossip table.
const (
	// Create means that the entry is new.
	Create EventType = 1 + iota
	// Update means that the entry's value changed.
	Update
	// Delete means that the entry was deleted.
	Delete
)

// ObjectType identifies the kind of object that the entries of a gossip table describe.
type ObjectType int

// These constants are the values of ObjectType. Each says what the entries of a gossip table describe.
const (
	// EndpointObject is for tables about endpoints.
	EndpointObject ObjectType = 1 + iota
	// NetworkObject is for tables about networks.
	NetworkObject
	// OpaqueObject is for tables whose entries only the driver understands.
	OpaqueObject
)

// IsValidType reports whether objType is EndpointObject, NetworkObject or OpaqueObject.
func IsValidType(objType ObjectType) bool {
	return objType >= EndpointObject && objType <= OpaqueObject
}

// Driver implements one network type. nid and eid are network and endpoint IDs, and options are keyed by the labels of
// package netlabel.
type Driver interface {
	discoverapi.Discover

	// NetworkAllocate reserves the cluster-wide resources of a global-scope network, and returns the options with which
	// each node must create it.
	NetworkAllocate(nid string, options map[string]string, ipV4Data, ipV6Data []IPAMData) (map[string]string, error)
	// NetworkFree releases what NetworkAllocate reserved.
	NetworkFree(nid string) error
	CreateNetwork(nid string, options map[string]interface{}, nInfo NetworkInfo, ipV4Data, ipV6Data []IPAMData) error
	DeleteNetwork(nid string) error
	// CreateEndpoint creates an endpoint. It may set only those addresses in ifInfo that are still empty.
	CreateEndpoint(nid, eid string, ifInfo InterfaceInfo, options map[string]interface{}) error
	DeleteEndpoint(nid, eid string) error
	// EndpointOperInfo returns the driver's information on an endpoint, by label.
	EndpointOperInfo(nid, eid string) (map[string]interface{}, error)
	// Join prepares the endpoint for the sandbox whose namespace is at sboxKey.
	Join(nid, eid string, sboxKey string, jinfo JoinInfo, options map[string]interface{}) error
	Leave(nid, eid string) error
	// ProgramExternalConnectivity publishes the ports of an endpoint that now provides its sandbox's default route.
	ProgramExternalConnectivity(nid, eid string, options map[string]interface{}) error
	// RevokeExternalConnectivity undoes ProgramExternalConnectivity.
	RevokeExternalConnectivity(nid, eid string) error
	// EventNotify reports a change in a table that the driver asked for with
	// NetworkInfo.TableEventRegister.
	EventNotify(event EventType, nid string, tableName string, key string, value []byte)
	// DecodeTableEntry returns a table entry's key and content in human-readable form.
	DecodeTableEntry(tablename string, key string, value []byte) (string, map[string]string)
	// Type returns the network type.
	Type() string
	// IsBuiltIn is false for plugins.
	IsBuiltIn() bool
}

// DriverCallback is the interface through which drivers register themselves.
type DriverCallback interface {
	// GetPluginGetter returns the source of plugins, or nil if there is none.
	GetPluginGetter() config.PluginGetter
	// RegisterDriver registers a network driver under the given name. It returns ErrActiveRegistration if a driver with
	// that name is already registered.
	RegisterDriver(name string, driver Driver, capability Capability) error
}

// NetworkInfo gives a driver access to the network that it is creating.
type NetworkInfo interface {
	// TableEventRegister subscribes the driver's EventNotify to changes in a table.
	TableEventRegister(tableName string, objType ObjectType) error
	// UpdateIpamConfig replaces the network's subnets with those that the driver found on its host. Windows drivers use
	// it.
	UpdateIpamConfig(ipV4Data []IPAMData)
}

// InterfaceInfo holds the addresses of an endpoint; absent ones are nil.
type InterfaceInfo interface {
	// SetMacAddress sets the MAC address. It fails if one is already set.
	SetMacAddress(mac net.HardwareAddr) error
	// SetIPAddress sets the endpoint's IPv4 or IPv6 address, depending on ip's family. It fails if that address is
	// already set.
	SetIPAddress(ip *net.IPNet) error
	MacAddress() net.HardwareAddr
	Address() *net.IPNet
	AddressIPv6() *net.IPNet
}

// InterfaceNameInfo lets a driver name an endpoint's interface.
type InterfaceNameInfo interface {
	// SetNames sets the interface's name on the host, and the prefix of its name in the sandbox.
	SetNames(srcName, dstPrefix string) error
}

// JoinInfo lets a driver configure the sandbox during a join.
type JoinInfo interface {
	InterfaceName() InterfaceNameInfo
	SetGateway(net.IP) error
	SetGatewayIPv6(net.IP) error
	// AddStaticRoute adds a route to the sandbox. routeType is types.NEXTHOP or types.CONNECTED.
	AddStaticRoute(destination *net.IPNet, routeType int, nextHop net.IP) error
	// DisableGatewayService keeps the sandbox from getting a second interface on the default gateway network.
	DisableGatewayService()
	// AddTableEntry adds an entry to a gossip table, which replicates it to the other nodes.
	AddTableEntry(tableName string, key string, value []byte) error
}
