package libnetwork

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"time"

	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/networkdb"
	"github.com/docker/libnetwork/types"
)

// NetworkController creates and looks up networks and sandboxes. It is safe for concurrent use.
//
// Its errors implement the marker interfaces of package types, such as types.NotFoundError, and match error kinds such
// as engine.NotFound with errors.Is.
//
// NetworkController and the related interfaces keep exactly the methods that they had in moby/libnetwork in 2021, so
// that other implementations, such as mocks, still compile. Newer methods are in separate interfaces, such as
// ControllerContext and Inspector. The controller and its objects implement those interfaces too.
type NetworkController interface {
	// ID returns the controller's ID, which is stable for a data directory.
	ID() string
	// BuiltinDrivers returns the sorted names of the built-in network drivers.
	BuiltinDrivers() []string
	// BuiltinIPAMDrivers returns the sorted names of the built-in IPAM drivers.
	BuiltinIPAMDrivers() []string
	// Config returns a copy of the configuration.
	Config() config.Config

	// NewNetwork creates a network. An empty networkType means the configured default driver. If id is empty, an ID is
	// generated. It returns NetworkNameError if the name is taken, and NetworkTypeError for an unknown type.
	NewNetwork(networkType, name string, id string, options ...NetworkOption) (Network, error)
	// Networks returns all networks, sorted by name.
	Networks() []Network
	// WalkNetworks calls the walker for each network until it returns true.
	WalkNetworks(walker NetworkWalker)
	// NetworkByName returns the network with the given name, or ErrNoSuchNetwork.
	NetworkByName(name string) (Network, error)
	// NetworkByID returns the network with the given ID, or ErrNoSuchNetwork.
	NetworkByID(id string) (Network, error)

	// NewSandbox creates the network stack of a container. Each container can have only one.
	NewSandbox(containerID string, options ...SandboxOption) (Sandbox, error)
	// Sandboxes returns all sandboxes, sorted by container id.
	Sandboxes() []Sandbox
	// WalkSandboxes calls the walker for each sandbox until it returns true.
	WalkSandboxes(walker SandboxWalker)
	// SandboxByID returns the sandbox with the given ID.
	SandboxByID(id string) (Sandbox, error)
	// SandboxDestroy deletes a container's sandbox. It is not an error if there is none.
	SandboxDestroy(containerID string) error

	// Stop releases the controller's resources in this process. Networks and sandboxes are left in place, and a new
	// controller on the same data directory restores them.
	Stop()
	// ReloadConfiguration applies the options that can change at run time: labels and cluster settings. It rejects all
	// others.
	ReloadConfiguration(cfgOptions ...config.Option) error

	// SetClusterProvider makes this node join the cluster that the provider describes. The node stays in the cluster
	// for as long as the provider reports the node as a member. Member nodes exchange their endpoints on global-scope
	// networks. A nil provider makes the node leave the cluster, and a new provider replaces the previous one.
	SetClusterProvider(provider cluster.Provider)
	// AgentInitWait blocks until this node has joined its provider's cluster. It returns immediately if there is no
	// provider.
	AgentInitWait()
	// AgentStopWait blocks until this node has left the cluster, which it does once the cluster provider no longer
	// reports it as a member. It returns immediately if there is no provider.
	AgentStopWait()
	// SetKeys sets the complete list of the cluster's encryption keys, in any order. The node does not join the cluster
	// until SetKeys has been called. An empty list leaves gossip unencrypted. Once the node has joined, the caller must
	// rotate gossip keys by adding and removing one key at a time. The keys for encrypted networks may all be replaced
	// at once.
	SetKeys(keys []*types.EncryptionKey) error

	// StartDiagnostic starts an HTTP server on 127.0.0.1:port that exposes the controller's state; GET /help lists its
	// pages. Errors are logged. It does nothing if the server is already running.
	StartDiagnostic(port int)
	// StopDiagnostic stops the diagnostic server, if it is running.
	StopDiagnostic()
	IsDiagnosticEnabled() bool
}

// Network is a set of endpoints that reach each other.
type Network interface {
	Name() string
	ID() string
	// Type returns the name of the driver.
	Type() string
	// CreateEndpoint creates an endpoint and allocates its addresses. The name must be unique in the network.
	CreateEndpoint(name string, options ...EndpointOption) (Endpoint, error)
	// Delete removes the network. It returns ActiveEndpointsError if the network has endpoints, or if other networks
	// take their configuration from it.
	Delete(options ...NetworkDeleteOption) error
	// Endpoints returns all endpoints, sorted by name.
	Endpoints() []Endpoint
	// WalkEndpoints calls the walker for each endpoint until it returns true.
	WalkEndpoints(walker EndpointWalker)
	EndpointByName(name string) (Endpoint, error)
	EndpointByID(id string) (Endpoint, error)
	Info() NetworkInfo
}

// NetworkInfo gives read access to a network's settings and allocated address pools.
type NetworkInfo interface {
	// IpamConfig returns the IPAM driver's name, its options, and the requested IPv4 and IPv6 pools.
	IpamConfig() (string, map[string]string, []*IpamConf, []*IpamConf)
	// IpamInfo returns the allocated IPv4 and IPv6 pools.
	IpamInfo() ([]*IpamInfo, []*IpamInfo)
	DriverOptions() map[string]string
	// Scope returns "local" for a network on this host only, or "global" for one that spans hosts.
	Scope() string
	IPv6Enabled() bool
	Internal() bool
	Attachable() bool
	Ingress() bool
	// ConfigFrom returns the name of the config-only network that this network's settings come from, or "".
	ConfigFrom() string
	// ConfigOnly reports whether the network only holds settings for other networks.
	ConfigOnly() bool
	Labels() map[string]string
	Dynamic() bool
	Created() time.Time
	// Peers returns the cluster nodes that participate in the network, or nil outside a cluster.
	Peers() []networkdb.PeerInfo
	// Services returns the network's services by name, with their backends on all hosts.
	Services() map[string]ServiceInfo
}

// Endpoint is an attachment point on a network, with its own name and addresses. At most one sandbox uses it at a time.
type Endpoint interface {
	ID() string
	Name() string
	// Network returns the name of the network.
	Network() string
	// Join attaches the endpoint to the sandbox; the container has the interface when it returns. It fails if the
	// endpoint is already in a sandbox.
	Join(sandbox Sandbox, options ...EndpointOption) error
	// Leave detaches the endpoint from the sandbox, which must be the one that it has joined.
	Leave(sandbox Sandbox, options ...EndpointOption) error
	Info() EndpointInfo
	// DriverInfo returns the driver's operational data for the endpoint, keyed by labels such as netlabel.MacAddress.
	DriverInfo() (map[string]interface{}, error)
	// Delete removes the endpoint. If it is in a sandbox, Delete returns ActiveContainerError unless force is true,
	// which detaches it first.
	Delete(force bool) error
}

// EndpointInfo gives read access to an endpoint's interface, gateways, routes and sandbox.
type EndpointInfo interface {
	// Iface returns the endpoint's interface, or nil if it has none of its own.
	Iface() InterfaceInfo
	// Gateway returns the endpoint's IPv4 gateway, or nil if the endpoint is not attached to a sandbox.
	Gateway() net.IP
	// GatewayIPv6 returns the endpoint's IPv6 gateway, or nil if the endpoint is not attached to a sandbox.
	GatewayIPv6() net.IP
	StaticRoutes() []*types.StaticRoute
	// Sandbox returns the sandbox that the endpoint is attached to, or nil.
	Sandbox() Sandbox
	// LoadBalancer reports whether the endpoint represents a load-balanced service instead of a container's interface.
	// Its addresses are then the service's VIPs.
	LoadBalancer() bool
}

// InterfaceInfo gives read access to the addresses and the name of an endpoint's interface.
type InterfaceInfo interface {
	MacAddress() net.HardwareAddr
	// Address returns the IPv4 address, or nil if the endpoint has none.
	Address() *net.IPNet
	// AddressIPv6 returns the IPv6 address, or nil if the endpoint has none.
	AddressIPv6() *net.IPNet
	LinkLocalAddresses() []*net.IPNet
	// SrcName returns the interface's name inside the sandbox, or "" if the endpoint is not attached to a sandbox.
	SrcName() string
}

// Sandbox is a container's network stack.
type Sandbox interface {
	ID() string
	// Key returns the path of the sandbox's network namespace.
	Key() string
	ContainerID() string
	// Labels returns the values given with OptionGeneric.
	Labels() map[string]interface{}
	// Statistics returns the counters of each interface, keyed by its name in the container.
	Statistics() (map[string]*types.InterfaceStatistics, error)
	// Refresh replaces the sandbox's options and regenerates its hosts and resolv.conf files.
	Refresh(options ...SandboxOption) error
	// SetKey binds a sandbox created with OptionUseExternalKey to a network namespace. The key argument is the
	// namespace's path.
	SetKey(key string) error
	// Rename sets the name of the sandbox's endpoints.
	Rename(name string) error
	// Delete detaches and deletes the sandbox's endpoints, and removes its namespace.
	Delete() error
	// Endpoints returns the sandbox's endpoints, starting with the one that provides the default route.
	Endpoints() []Endpoint
	// ResolveService does an SRV lookup of a name such as _http._tcp.web, as the sandbox's DNS server would. It returns
	// the targets and their addresses.
	ResolveService(name string) ([]*net.SRV, []net.IP)
	// EnableService lets the sandbox's endpoints receive new connections as backends of load-balanced services. A new
	// sandbox is enabled.
	EnableService() error
	// DisableService stops sending new service connections to the sandbox's endpoints. Open connections are kept.
	DisableService() error
}

// NetworkWalker is called for each network until it returns true.
type NetworkWalker func(nw Network) bool

// EndpointWalker is called for each endpoint until it returns true.
type EndpointWalker func(ep Endpoint) bool

// SandboxWalker is the callback of WalkSandboxes. It is called once for each sandbox, and returns true to stop the
// walk.
type SandboxWalker func(sb Sandbox) bool

// SandboxContainerWalker returns a walker that stores the sandbox of the given container in out.
func SandboxContainerWalker(out *Sandbox, containerID string) SandboxWalker {
	return func(sb Sandbox) bool {
		if sb.ContainerID() != containerID {
			return false
		}
		*out = sb
		return true
	}
}

// SandboxKeyWalker returns a walker that finds the sandbox whose namespace path is key. The walker assigns the sandbox
// to *out, and stops the walk.
func SandboxKeyWalker(out *Sandbox, key string) SandboxWalker {
	return func(sb Sandbox) bool {
		if sb.Key() != key {
			return false
		}
		*out = sb
		return true
	}
}

// ServiceInfo describes a service on a network.
type ServiceInfo struct {
	VIP          string
	LocalLBIndex int
	Tasks        []Task
	Ports        []string
}

// Task is one backend of a service.
type Task struct {
	Name       string
	EndpointID string
	EndpointIP string
	Info       map[string]string
}

// PortConfig_Protocol is the transport protocol of a service's port. Its values match the swarm manager's.
type PortConfig_Protocol int32 //nolint:revive,staticcheck // the name of 2017

// Transport protocols of a service's port.
const (
	ProtocolTCP  PortConfig_Protocol = 0
	ProtocolUDP  PortConfig_Protocol = 1
	ProtocolSCTP PortConfig_Protocol = 2
)

// PortConfig maps a port that a service publishes on the cluster's hosts to a port of its backends.
type PortConfig struct {
	Name          string
	Protocol      PortConfig_Protocol
	TargetPort    uint32
	PublishedPort uint32
}

// IpamConf requests one address pool for a network. The IPAM driver fills in empty fields.
type IpamConf struct {
	// PreferredPool is the subnet in CIDR form.
	PreferredPool string
	// SubPool is the range within the subnet, in CIDR form, from which addresses are allocated automatically. Its host
	// bits are ignored.
	SubPool string
	// Gateway is the gateway's address.
	Gateway string
	// AuxAddresses maps caller-chosen names to reserved addresses, which are never allocated to endpoints.
	AuxAddresses map[string]string
}

// Validate returns a types.BadRequestError if an address does not parse, or is not
// in the pool.
func (c *IpamConf) Validate() error {
	_, err := c.parse()
	return published(err)
}

// CopyTo makes dstC a copy of c.
func (c *IpamConf) CopyTo(dstC *IpamConf) error {
	*dstC = *c
	dstC.AuxAddresses = maps.Clone(c.AuxAddresses)
	return nil
}

// parse validates c's subnets and addresses, and returns them as a cnm.PoolConfig.
func (c *IpamConf) parse() (cnm.PoolConfig, error) {
	return cnm.ParsePoolConfig(c.PreferredPool, c.SubPool, c.Gateway, c.AuxAddresses)
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

// IpamInfo is a pool that an IPAM driver allocated to a network.
type IpamInfo struct {
	// PoolID is the IPAM driver's identifier for the pool.
	PoolID string
	// Meta holds the driver-specific key-value pairs that the IPAM driver returned with the pool.
	Meta map[string]string
	driverapi.IPAMData
}

// ipamInfoJSON is the JSON form of IpamInfo. Meta and IPAMData are JSON documents nested in strings, as the first
// releases stored them.
type ipamInfoJSON struct {
	PoolID   string
	Meta     string
	IPAMData string
}

// MarshalJSON implements json.Marshaler.
func (i *IpamInfo) MarshalJSON() ([]byte, error) {
	data, err := json.Marshal(&i.IPAMData)
	if err != nil {
		return nil, err
	}
	out := ipamInfoJSON{PoolID: i.PoolID, IPAMData: string(data)}
	if i.Meta != nil {
		meta, err := json.Marshal(i.Meta)
		if err != nil {
			return nil, err
		}
		out.Meta = string(meta)
	}
	return json.Marshal(out)
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *IpamInfo) UnmarshalJSON(data []byte) error {
	var in ipamInfoJSON
	if err := json.Unmarshal(data, &in); err != nil {
		return err
	}
	out := IpamInfo{PoolID: in.PoolID}
	if in.Meta != "" {
		if err := json.Unmarshal([]byte(in.Meta), &out.Meta); err != nil {
			return err
		}
	}
	if in.IPAMData != "" {
		if err := json.Unmarshal([]byte(in.IPAMData), &out.IPAMData); err != nil {
			return err
		}
	}
	*i = out
	return nil
}

// CopyTo makes dstI a copy of i.
func (i *IpamInfo) CopyTo(dstI *IpamInfo) error {
	*dstI = *i
	dstI.Meta = maps.Clone(i.Meta)
	dstI.Pool = types.GetIPNetCopy(i.Pool)
	dstI.Gateway = types.GetIPNetCopy(i.Gateway)
	dstI.AuxAddresses = maps.Clone(i.AuxAddresses)
	for name, address := range dstI.AuxAddresses {
		dstI.AuxAddresses[name] = types.GetIPNetCopy(address)
	}
	return nil
}

// ByTime sorts encryption keys by their Lamport time, oldest first.
type ByTime []*types.EncryptionKey

// Len implements sort.Interface.
func (b ByTime) Len() int { return len(b) }

// Less implements sort.Interface.
func (b ByTime) Less(i, j int) bool { return b[i].LamportTime < b[j].LamportTime }

// Swap implements sort.Interface.
func (b ByTime) Swap(i, j int) { b[i], b[j] = b[j], b[i] }
