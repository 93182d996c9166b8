package libnetwork

import (
	"net"
	"time"

	"github.com/docker/libnetwork/cluster"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/networkdb"
	"github.com/docker/libnetwork/types"
)

// NetworkController makes and finds networks and sandboxes. Its methods may be
// called from any goroutine.
//
// Errors answer to the marker interfaces of package types, such as
// types.NotFoundError, and to errors.Is with the kinds of package cnm.
//
// This interface and those below have the methods of 2021 and no others, so that what other programs
// put in their place goes on to compile. What is newer is in interfaces of its own, which the same values
// implement: ControllerContext, Inspector, and so on.
type NetworkController interface {
	// ID returns the controller's identity, which stays the same for a data dir.
	ID() string
	// BuiltinDrivers returns the network types of this build, sorted.
	BuiltinDrivers() []string
	// BuiltinIPAMDrivers returns the address managers of this build, sorted.
	BuiltinIPAMDrivers() []string
	// Config returns a copy of the configuration.
	Config() config.Config

	// NewNetwork makes a network. An empty networkType is the configured default
	// driver; an empty id lets the controller choose. A name in use is a
	// NetworkNameError, an unknown type a NetworkTypeError.
	NewNetwork(networkType, name string, id string, options ...NetworkOption) (Network, error)
	// Networks returns all networks, sorted by name.
	Networks() []Network
	// WalkNetworks calls the walker for each network until it returns true.
	WalkNetworks(walker NetworkWalker)
	// NetworkByName and NetworkByID return ErrNoSuchNetwork if there is no such network.
	NetworkByName(name string) (Network, error)
	NetworkByID(id string) (Network, error)

	// NewSandbox makes the network stack of a container. A second one for the same
	// container is forbidden.
	NewSandbox(containerID string, options ...SandboxOption) (Sandbox, error)
	// Sandboxes returns all sandboxes, sorted by container id.
	Sandboxes() []Sandbox
	// WalkSandboxes calls the walker for each sandbox until it returns true.
	WalkSandboxes(walker SandboxWalker)
	// SandboxByID returns the sandbox with the id.
	SandboxByID(id string) (Sandbox, error)
	// SandboxDestroy deletes the sandbox of a container; there need not be one.
	SandboxDestroy(containerID string) error

	// Stop releases what the controller holds in the process. Networks and
	// sandboxes stay; a new controller on the same data dir finds them.
	Stop()
	// ReloadConfiguration takes over options that may change while running: labels
	// and cluster settings. Others are refused.
	ReloadConfiguration(cfgOptions ...config.Option) error

	// SetClusterProvider makes this node part of the provider's cluster, as long as the
	// provider says so: nodes then know each other's endpoints on networks of global
	// scope. Nil ends that. A second provider takes the place of the first.
	SetClusterProvider(provider cluster.Provider)
	// AgentInitWait waits until this node takes part in the cluster of its provider; without
	// one it returns at once.
	AgentInitWait()
	// AgentStopWait waits until this node no longer takes part in a cluster, after its provider has said
	// so; without a provider it returns at once.
	AgentStopWait()
	// SetKeys gives the keys of the cluster, all that there are, in any order. The node takes part from the first call on: with no
	// keys in the clear. While it does they can be rotated: keys come and go one by one. Those for encrypted networks may all
	// be new.
	SetKeys(keys []*types.EncryptionKey) error

	// StartDiagnostic serves what the controller knows by HTTP, at 127.0.0.1 and the port: GET /help lists
	// the pages. What goes wrong is logged. A server that runs already goes on as it is.
	StartDiagnostic(port int)
	// StopDiagnostic ends that server, if there is one.
	StopDiagnostic()
	IsDiagnosticEnabled() bool
}

// Network is a set of endpoints that reach each other.
type Network interface {
	Name() string
	ID() string
	// Type returns the name of the driver.
	Type() string
	// CreateEndpoint makes an endpoint with an address; its name is unique in the
	// network.
	CreateEndpoint(name string, options ...EndpointOption) (Endpoint, error)
	// Delete removes the network. A network with endpoints gives ActiveEndpointsError, and so does one
	// with settings that other networks have from it.
	Delete(options ...NetworkDeleteOption) error
	// Endpoints returns all endpoints, sorted by name.
	Endpoints() []Endpoint
	// WalkEndpoints calls the walker for each endpoint until it returns true.
	WalkEndpoints(walker EndpointWalker)
	EndpointByName(name string) (Endpoint, error)
	EndpointByID(id string) (Endpoint, error)
	Info() NetworkInfo
}

// NetworkInfo has the details of a network.
type NetworkInfo interface {
	// IpamConfig returns the address manager's name, its options, and what was
	// asked of it.
	IpamConfig() (string, map[string]string, []*IpamConf, []*IpamConf)
	// IpamInfo returns what the address manager allocated.
	IpamInfo() ([]*IpamInfo, []*IpamInfo)
	DriverOptions() map[string]string
	// Scope is "local" or "global".
	Scope() string
	IPv6Enabled() bool
	Internal() bool
	Attachable() bool
	Ingress() bool
	// ConfigFrom returns the name of the network that this one has its settings from; empty means its own.
	ConfigFrom() string
	// ConfigOnly reports whether the network has settings for other networks, and nothing else.
	ConfigOnly() bool
	Labels() map[string]string
	Dynamic() bool
	Created() time.Time
	// Peers returns the nodes of the cluster that have the network; none without a cluster.
	Peers() []networkdb.PeerInfo
	// Services returns the services on the network, by name, with their members on all hosts.
	Services() map[string]ServiceInfo
}

// Endpoint is a place in a network that one sandbox at a time can take.
type Endpoint interface {
	ID() string
	Name() string
	// Network returns the name of the network.
	Network() string
	// Join puts the endpoint into the sandbox: when it returns, the container has
	// the interface. An endpoint that is in a sandbox already is forbidden.
	Join(sandbox Sandbox, options ...EndpointOption) error
	// Leave takes the endpoint out of the sandbox, which must be the one that it is in.
	Leave(sandbox Sandbox, options ...EndpointOption) error
	Info() EndpointInfo
	// DriverInfo returns the driver's information on the endpoint, by label, such as
	// netlabel.MacAddress.
	DriverInfo() (map[string]interface{}, error)
	// Delete removes the endpoint. An endpoint in a sandbox gives ActiveContainerError
	// unless force is true, which makes it leave first.
	Delete(force bool) error
}

// EndpointInfo has the details of an endpoint.
type EndpointInfo interface {
	// Iface returns nil for an endpoint without an interface of its own.
	Iface() InterfaceInfo
	// Gateway and GatewayIPv6 are nil while the endpoint is in no sandbox.
	Gateway() net.IP
	GatewayIPv6() net.IP
	StaticRoutes() []*types.StaticRoute
	// Sandbox returns nil while the endpoint is in none.
	Sandbox() Sandbox
	// LoadBalancer reports whether the endpoint is one of CreateOptionLoadBalancer.
	LoadBalancer() bool
}

// InterfaceInfo has an endpoint's addresses.
type InterfaceInfo interface {
	MacAddress() net.HardwareAddr
	// Address and AddressIPv6 are nil where the family is not used.
	Address() *net.IPNet
	AddressIPv6() *net.IPNet
	LinkLocalAddresses() []*net.IPNet
	// SrcName returns the name that the interface has in the sandbox; empty while the endpoint is in none.
	SrcName() string
}

// Sandbox is a container's network stack.
type Sandbox interface {
	ID() string
	// Key returns the path of the network namespace.
	Key() string
	ContainerID() string
	// Labels returns the values given with OptionGeneric.
	Labels() map[string]interface{}
	// Statistics returns the counters of each interface, by its name inside.
	Statistics() (map[string]*types.InterfaceStatistics, error)
	// Refresh replaces the options and rewrites the files that follow from them.
	Refresh(options ...SandboxOption) error
	// SetKey gives an external sandbox its namespace, by the path of its file.
	SetKey(key string) error
	// Rename gives the sandbox's endpoints another name.
	Rename(name string) error
	// Delete leaves and deletes the sandbox's endpoints and removes the namespace.
	Delete() error
	// Endpoints returns the endpoints in the sandbox, the one with the default
	// route first.
	Endpoints() []Endpoint
	// ResolveService returns the targets of a service name such as _http._tcp.web, with
	// their addresses, as the sandbox's DNS server does.
	ResolveService(name string) ([]*net.SRV, []net.IP)
	// DisableService keeps new connections of services away from the sandbox's endpoints, and EnableService lets them
	// come again. Open ones stay. A sandbox is enabled from the beginning.
	EnableService() error
	DisableService() error
}

// NetworkWalker is called for each network until it returns true.
type NetworkWalker func(nw Network) bool

// EndpointWalker is called for each endpoint until it returns true.
type EndpointWalker func(ep Endpoint) bool

// SandboxWalker is called for each sandbox until it returns true.
type SandboxWalker func(sb Sandbox) bool

// SandboxContainerWalker finds the sandbox of a container.
func SandboxContainerWalker(out *Sandbox, containerID string) SandboxWalker {
	return func(sb Sandbox) bool {
		if sb.ContainerID() != containerID {
			return false
		}
		*out = sb
		return true
	}
}

// SandboxKeyWalker finds the sandbox of a namespace's path.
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

// PortConfig_Protocol is a transport protocol of a service's port. Its numbers are those of the cluster's manager.
type PortConfig_Protocol int32 //nolint:revive,staticcheck // the name of 2017

// Transport protocols of a service's port.
const (
	ProtocolTCP  PortConfig_Protocol = 0
	ProtocolUDP  PortConfig_Protocol = 1
	ProtocolSCTP PortConfig_Protocol = 2
)

// PortConfig is a port that a service publishes.
type PortConfig struct {
	Name          string
	Protocol      PortConfig_Protocol
	TargetPort    uint32
	PublishedPort uint32
}
