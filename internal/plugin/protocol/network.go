package protocol

// Methods of a network driver.
const (
	NetworkCapabilities = "NetworkDriver.GetCapabilities"
	GatewayCheck        = "NetworkDriver.GwAllocCheck"
	AllocateNetwork     = "NetworkDriver.AllocateNetwork"
	FreeNetwork         = "NetworkDriver.FreeNetwork"
	CreateNetwork       = "NetworkDriver.CreateNetwork"
	DeleteNetwork       = "NetworkDriver.DeleteNetwork"
	CreateEndpoint      = "NetworkDriver.CreateEndpoint"
	EndpointInfo        = "NetworkDriver.EndpointOperInfo"
	DeleteEndpoint      = "NetworkDriver.DeleteEndpoint"
	Join                = "NetworkDriver.Join"
	Leave               = "NetworkDriver.Leave"
	ProgramConnectivity = "NetworkDriver.ProgramExternalConnectivity"
	RevokeConnectivity  = "NetworkDriver.RevokeExternalConnectivity"
	DiscoverNew         = "NetworkDriver.DiscoverNew"
	DiscoverDelete      = "NetworkDriver.DiscoverDelete"
)

// Scopes in a NetworkCapabilitiesReply.
const (
	ScopeLocal  = "local"
	ScopeGlobal = "global"
)

// NetworkCapabilitiesReply answers NetworkCapabilities, whose request is empty.
type NetworkCapabilitiesReply struct {
	// Scope is ScopeLocal or ScopeGlobal: whether a network is known to one host or to
	// all. It is required.
	Scope string
	// ConnectivityScope is the scope within which a network's containers reach each other. Empty means the same as
	// Scope.
	ConnectivityScope string `json:",omitempty"`
	// GwAllocChecker is set if the driver implements the GatewayCheck method. Docker has supported this field since
	// 2025.
	GwAllocChecker bool `json:",omitempty"`
}

// GatewayCheckRequest asks which gateways a new network needs.
type GatewayCheckRequest struct {
	// Options are the same as in CreateNetworkRequest.
	Options map[string]any
}

// GatewayCheckReply says for which IP families the caller should skip allocating a gateway address. A gateway address
// that the user specifies is allocated regardless.
type GatewayCheckReply struct {
	SkipIPv4, SkipIPv6 bool
}

// IPAMData is a subnet of a network.
type IPAMData struct {
	AddressSpace string
	// Pool is the subnet in CIDR form; 0.0.0.0/0 stands for none.
	Pool string
	// Gateway is the gateway's address with the subnet's prefix length, or empty if there is none.
	Gateway string `json:",omitempty"`
	// AuxAddresses maps names to reserved addresses, which are never given to endpoints. Each address has the subnet's
	// prefix length.
	AuxAddresses map[string]string `json:",omitempty"`
}

// AllocateNetworkRequest is sent by a Swarm manager to drivers with ScopeGlobal.
type AllocateNetworkRequest struct {
	NetworkID          string
	Options            map[string]string
	IPv4Data, IPv6Data []IPAMData
}

// AllocateNetworkReply is the reply to AllocateNetwork. Its options are passed to the driver on each node.
type AllocateNetworkReply struct {
	Options map[string]string
}

// FreeNetworkRequest releases the cluster-wide resources that AllocateNetwork reserved for a network.
type FreeNetworkRequest struct {
	NetworkID string
}

// CreateNetworkRequest creates a network. The reply is Empty.
type CreateNetworkRequest struct {
	NetworkID string
	// Options are the network's options, keyed by label. Driver-specific options are in a nested map, under the key
	// com.docker.network.generic.
	Options            map[string]any
	IPv4Data, IPv6Data []IPAMData
}

// DeleteNetworkRequest deletes a network. The reply is Empty.
type DeleteNetworkRequest struct {
	NetworkID string
}

// Interface holds an endpoint's addresses in CIDR form, and its MAC address. An empty field means that there is none,
// or that the driver chooses.
type Interface struct {
	Address     string
	AddressIPv6 string
	MacAddress  string
}

// CreateEndpointRequest creates an endpoint.
type CreateEndpointRequest struct {
	NetworkID, EndpointID string
	// Interface holds the addresses already chosen for the endpoint. Nil is the same as an empty Interface.
	Interface *Interface
	Options   map[string]any
}

// CreateEndpointReply is the reply to CreateEndpoint. The driver may set only the addresses that were empty in the
// request. Interface may be nil.
type CreateEndpointReply struct {
	Interface *Interface
}

// EndpointRequest names an endpoint; it is the request of DeleteEndpoint, EndpointInfo,
// Leave and RevokeConnectivity.
type EndpointRequest struct {
	NetworkID, EndpointID string
}

// EndpointInfoReply is the reply to EndpointInfo: the driver's operational data on an endpoint, by label.
type EndpointInfoReply struct {
	Value map[string]any
}

// JoinRequest attaches an endpoint to a container.
type JoinRequest struct {
	NetworkID, EndpointID string
	// SandboxKey is the path of the container's network namespace. The driver must not move the endpoint's link there;
	// the caller does that.
	SandboxKey string
	Options    map[string]any
}

// InterfaceName names an endpoint's link, on the host and in the container.
type InterfaceName struct {
	// SrcName is the link's current name on the host.
	SrcName string
	// DstPrefix is the prefix of the link's name in the container. The caller appends a number to the prefix.
	DstPrefix string
	// DstName, if not empty, is the link's full name in the container. Docker has supported this field since 2025.
	DstName string `json:",omitempty"`
}

// Types of a StaticRoute.
const (
	RouteNextHop   = 0
	RouteConnected = 1
)

// StaticRoute is a route in the container.
type StaticRoute struct {
	// Destination is in CIDR form.
	Destination string
	// RouteType is RouteNextHop or RouteConnected.
	RouteType int
	// NextHop is an address; empty for RouteConnected.
	NextHop string
}

// JoinReply is the reply to Join: the link to move into the container, and its gateways and routes.
type JoinReply struct {
	// InterfaceName is nil if the endpoint has no link.
	InterfaceName *InterfaceName
	// Gateway and GatewayIPv6 are addresses without a prefix length, or empty.
	Gateway      string
	GatewayIPv6  string
	StaticRoutes []StaticRoute
	// DisableGatewayService stops the caller from giving the container a second interface for its default route when
	// this network has no gateway.
	DisableGatewayService bool
}

// PortBinding publishes a container's port: an element of the list under the label
// com.docker.network.portmap.
type PortBinding struct {
	// Proto is the IANA number of the protocol: 6, 17 or 132.
	Proto uint8
	// IP is the container's address. Empty means the endpoint's.
	IP   string
	Port uint16
	// HostIP is the host's address; empty means any.
	HostIP string
	// HostPort is zero for any free port. If HostPortEnd is neither zero nor HostPort, one free port from that range is
	// taken.
	HostPort, HostPortEnd uint16
}

// TransportPort is an element of the list under the label
// com.docker.network.endpoint.exposedports.
type TransportPort struct {
	Proto uint8
	Port  uint16
}

// ConnectivityRequest publishes the ports of an endpoint that has joined a container.
type ConnectivityRequest struct {
	NetworkID, EndpointID string
	// Options are the same as in the JoinRequest. The ports are under com.docker.network.portmap.
	Options map[string]any
}

// Types of DiscoveryNotification.
const (
	NodeDiscovery        = 1
	EncryptionKeysConfig = 2
	EncryptionKeysUpdate = 3
)

// DiscoveryNotification is the request of DiscoverNew and DiscoverDelete.
type DiscoveryNotification struct {
	DiscoveryType int
	// DiscoveryData is the notification's payload. If DiscoveryType is NodeDiscovery, it is a NodeDiscoveryData.
	DiscoveryData any
}

// NodeDiscoveryData describes a node that joined or left the cluster.
type NodeDiscoveryData struct {
	Address     string
	BindAddress string `json:",omitempty"`
	// Self is set for the driver's own node.
	Self bool
}
