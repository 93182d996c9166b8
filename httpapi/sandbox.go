package httpapi

import "time"

// Sandbox describes the network stack of a container. The first three fields are from the legacy API.
type Sandbox struct {
	ID string `json:"id"`
	// Key is the path of the network namespace.
	Key         string `json:"key"`
	ContainerID string `json:"container_id"`

	// RuntimeName is the container's name in Docker, podman or containerd.
	RuntimeName string    `json:"runtime_name,omitempty"`
	Created     time.Time `json:"created"`
	// NamespaceIdentity identifies an externally created network namespace. It changes if a different namespace later
	// appears at the same path (Key). It is an opaque string, meant only for comparison.
	NamespaceIdentity string `json:"namespace_identity,omitempty"`
	// Host is true if the sandbox uses the host's network namespace.
	Host bool `json:"host,omitempty"`
	// External is true if another program creates the sandbox's network namespace.
	External bool `json:"external,omitempty"`
	// Ready is true once the network namespace exists.
	Ready          bool           `json:"ready"`
	Hostname       string         `json:"host_name,omitempty"`
	Domainname     string         `json:"domain_name,omitempty"`
	HostsPath      string         `json:"hosts_path,omitempty"`
	ResolvConfPath string         `json:"resolv_conf_path,omitempty"`
	DNS            []string       `json:"dns,omitempty"`
	DNSSearch      []string       `json:"dns_search,omitempty"`
	DNSOptions     []string       `json:"dns_options,omitempty"`
	ExtraHosts     []ExtraHost    `json:"extra_hosts,omitempty"`
	ExposedPorts   []string       `json:"exposed_ports,omitempty"`
	Ports          []PortMapping  `json:"ports,omitempty"`
	Labels         map[string]any `json:"labels,omitempty"`
	// Lifetime is "process" if the sandbox is deleted when a process exits, and otherwise empty.
	Lifetime string `json:"lifetime,omitempty"`
	// OwnerPID is the process whose exit deletes the sandbox.
	OwnerPID int `json:"owner_pid,omitempty"`
	// Endpoints lists the sandbox's endpoints, starting with the one that provides the default route.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
}

// ExtraHost is a line of the hosts file. The address "host-gateway" stands for the host.
type ExtraHost struct {
	Name    string `json:"name"`
	Address string `json:"address"`
}

// SandboxCreate is the body of POST /sandboxes. The response is the new sandbox's ID. PortMapping and the fields
// declared before it date from the legacy API.
type SandboxCreate struct {
	ContainerID       string      `json:"container_id"`
	HostName          string      `json:"host_name,omitempty"`
	DomainName        string      `json:"domain_name,omitempty"`
	HostsPath         string      `json:"hosts_path,omitempty"`
	ResolvConfPath    string      `json:"resolv_conf_path,omitempty"`
	DNS               []string    `json:"dns,omitempty"`
	ExtraHosts        []ExtraHost `json:"extra_hosts,omitempty"`
	UseDefaultSandbox bool        `json:"use_default_sandbox,omitempty"`
	UseExternalKey    bool        `json:"use_external_key,omitempty"`
	// ExposedPorts and PortMapping use the legacy JSON form, in which Proto is the IANA protocol number.
	ExposedPorts []TransportPort `json:"exposed_ports,omitempty"`
	PortMapping  []PortBinding   `json:"port_mapping,omitempty"`

	DNSSearch  []string       `json:"dns_search,omitempty"`
	DNSOptions []string       `json:"dns_options,omitempty"`
	Ports      []PortMapping  `json:"ports,omitempty"`
	Labels     map[string]any `json:"labels,omitempty"`
	// Namespace is the path of an existing network namespace to use; the daemon never removes it. If it is empty, the
	// daemon creates one.
	Namespace string `json:"namespace,omitempty"`
	// Lifetime is empty or "process". With "process", the daemon deletes the sandbox when the requesting process exits
	// for any reason. Such a request must arrive on the Unix socket. If Lifetime is empty, the sandbox stays until it
	// is deleted explicitly.
	Lifetime string `json:"lifetime,omitempty"`
	// OwnerPID, with Lifetime "process", ties the sandbox to another process, such as a container's init. Zero means
	// the requesting process.
	OwnerPID int `json:"owner_pid,omitempty"`
}

// LifetimeProcess is the value of SandboxCreate.Lifetime that deletes the sandbox when its owning process exits.
const LifetimeProcess = "process"

// TransportPort is a protocol number and port in the legacy API's JSON form.
type TransportPort struct {
	Proto uint8
	Port  uint16
}

// PortBinding is a published port in the legacy API's JSON form.
type PortBinding struct {
	Proto       uint8
	IP          string
	Port        uint16
	HostIP      string
	HostPort    uint16
	HostPortEnd uint16
}

// SandboxKey is the body of POST /sandboxes/{id}/key, which binds a sandbox to a network namespace that another program
// has created. The response is the path at which the daemon keeps that namespace.
type SandboxKey struct {
	// Key is the path of a network namespace, such as /proc/PID/ns/net.
	Key string `json:"key"`
}

// SandboxStatistics is the response of GET /sandboxes/{id}/statistics. GET /statistics returns a list of them.
type SandboxStatistics struct {
	SandboxID   string `json:"sandbox_id"`
	ContainerID string `json:"container_id"`
	// Interfaces are sorted by name.
	Interfaces []InterfaceStatistics `json:"interfaces"`
}

// InterfaceStatistics holds the counters of a container's interface since it was created.
type InterfaceStatistics struct {
	Name string `json:"name"`
	// Network is the name of the network that the interface is in.
	Network   string `json:"network"`
	RxBytes   uint64 `json:"rx_bytes"`
	RxPackets uint64 `json:"rx_packets"`
	RxErrors  uint64 `json:"rx_errors"`
	RxDropped uint64 `json:"rx_dropped"`
	TxBytes   uint64 `json:"tx_bytes"`
	TxPackets uint64 `json:"tx_packets"`
	TxErrors  uint64 `json:"tx_errors"`
	TxDropped uint64 `json:"tx_dropped"`
}

// Resolution is the response of GET /sandboxes/{id}/resolve?name=NAME. It describes how the name resolves in the
// sandbox, and where the answer comes from.
type Resolution struct {
	Name string `json:"name"`
	// Source says where the answer comes from. It is "network" for a container's name, and "outside" for a name that is
	// forwarded to the upstream DNS servers. It is "none" if there is no upstream server to forward the name to.
	Source string `json:"source"`
	// Answers are addresses, or names for a reverse lookup.
	Answers []string `json:"answers"`
	// Networks lists those of the sandbox's networks in which the name is defined.
	Networks []string `json:"networks,omitempty"`
	// Servers are the upstream DNS servers, in the order they are tried.
	Servers []string `json:"servers,omitempty"`
	// Reason says why there is no answer.
	Reason string `json:"reason,omitempty"`
}
