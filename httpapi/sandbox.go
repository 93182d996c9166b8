package httpapi

import "time"

// Sandbox describes the network stack of a container. The first three fields are from the legacy API.
type Sandbox struct {
	// ID is the sandbox's ID.
	ID string `json:"id"`
	// Key is the path of the network namespace.
	Key string `json:"key"`
	// ContainerID is the container's ID.
	ContainerID string `json:"container_id"`

	// RuntimeName is the container's name in Docker, podman or containerd.
	RuntimeName string `json:"runtime_name,omitempty"`
	// Created is when the object was created.
	Created time.Time `json:"created"`
	// NamespaceIdentity identifies an externally created network namespace. It changes if a different namespace later
	// appears at the same path (Key). It is an opaque string, meant only for comparison.
	NamespaceIdentity string `json:"namespace_identity,omitempty"`
	// Host is true if the sandbox uses the host's network namespace.
	Host bool `json:"host,omitempty"`
	// External is true if another program creates the sandbox's network namespace.
	External bool `json:"external,omitempty"`
	// Ready is true once the network namespace exists.
	Ready bool `json:"ready"`
	// Hostname is the container's host name.
	Hostname string `json:"host_name,omitempty"`
	// Domainname is the container's domain name.
	Domainname string `json:"domain_name,omitempty"`
	// HostsPath is the path of the container's hosts file on the host.
	HostsPath string `json:"hosts_path,omitempty"`
	// ResolvConfPath is the path of the container's resolv.conf on the host.
	ResolvConfPath string `json:"resolv_conf_path,omitempty"`
	// DNS lists the upstream DNS servers. Empty means the default ones.
	DNS []string `json:"dns,omitempty"`
	// DNSSearch lists the search domains for the container's resolv.conf.
	DNSSearch []string `json:"dns_search,omitempty"`
	// DNSOptions lists the options for the container's resolv.conf.
	DNSOptions []string `json:"dns_options,omitempty"`
	// ExtraHosts are additional lines of the container's hosts file.
	ExtraHosts []ExtraHost `json:"extra_hosts,omitempty"`
	// ExposedPorts are the ports that the container exposes, such as "80/tcp". Exposing does not publish them.
	ExposedPorts []string `json:"exposed_ports,omitempty"`
	// Ports are the ports that were requested to be published. Its endpoints have the reserved host ports.
	Ports []PortMapping `json:"ports,omitempty"`
	// Labels are the caller's metadata, or the container's labels in its runtime.
	Labels map[string]any `json:"labels,omitempty"`
	// Lifetime is "process" if the sandbox is deleted when a process exits, and otherwise empty.
	Lifetime string `json:"lifetime,omitempty"`
	// OwnerPID is the process whose exit deletes the sandbox.
	OwnerPID int `json:"owner_pid,omitempty"`
	// Allow is the container's allow-list. It is absent if the container has none, and empty if it allows nothing.
	Allow []string `json:"allow,omitzero"`
	// Endpoints lists the sandbox's endpoints, starting with the one that provides the default route.
	Endpoints []Endpoint `json:"endpoints,omitempty"`
	// RuntimePorts are the ports that Docker itself publishes for the container.
	RuntimePorts []PortMapping `json:"runtime_ports,omitempty"`
	// Restricted is true if an enforced policy selects the container, or if it is closed because its host has left the cluster.
	Restricted bool `json:"restricted,omitempty"`
}

// ExtraHost is a line of the hosts file. The address "host-gateway" stands for the host.
type ExtraHost struct {
	// Name is the host name.
	Name string `json:"name"`
	// Address is an IP address, or "host-gateway".
	Address string `json:"address"`
}

// SandboxCreate is the body of POST /sandboxes. The response is the new sandbox's ID. PortMapping and the fields
// declared before it date from the legacy API.
type SandboxCreate struct {
	// ContainerID is the container's ID.
	ContainerID string `json:"container_id"`
	// HostName is the container's host name.
	HostName string `json:"host_name,omitempty"`
	// DomainName is the container's domain name.
	DomainName string `json:"domain_name,omitempty"`
	// HostsPath is the path of the container's hosts file on the host.
	HostsPath string `json:"hosts_path,omitempty"`
	// ResolvConfPath is the path of the container's resolv.conf on the host.
	ResolvConfPath string `json:"resolv_conf_path,omitempty"`
	// DNS lists the upstream DNS servers. Empty means the default ones.
	DNS []string `json:"dns,omitempty"`
	// ExtraHosts are additional lines of the container's hosts file.
	ExtraHosts []ExtraHost `json:"extra_hosts,omitempty"`
	// UseDefaultSandbox makes the container share the host's network namespace.
	UseDefaultSandbox bool `json:"use_default_sandbox,omitempty"`
	// UseExternalKey is true if another program creates the namespace later, and passes it to POST /sandboxes/{id}/key.
	UseExternalKey bool `json:"use_external_key,omitempty"`
	// ExposedPorts and PortMapping use the legacy JSON form, in which Proto is the IANA protocol number.
	ExposedPorts []TransportPort `json:"exposed_ports,omitempty"`
	PortMapping  []PortBinding   `json:"port_mapping,omitempty"`

	// DNSSearch lists the search domains for the container's resolv.conf.
	DNSSearch []string `json:"dns_search,omitempty"`
	// DNSOptions lists the options for the container's resolv.conf.
	DNSOptions []string `json:"dns_options,omitempty"`
	// Ports are the ports to publish on the host.
	Ports []PortMapping `json:"ports,omitempty"`
	// Labels are the caller's metadata, with values of any JSON type.
	Labels map[string]any `json:"labels,omitempty"`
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
	// Allow, if present, is the container's allow-list: the only destinations that it may connect to, written as in an egress
	// policy. An empty list allows nothing, and "all" means the internet. A daemon of 0.11.0 ignores this field, so check that
	// the new sandbox reports it.
	Allow []string `json:"allow,omitzero"`
}

// LifetimeProcess is the value of SandboxCreate.Lifetime that deletes the sandbox when its owning process exits.
const LifetimeProcess = "process"

// TransportPort is a protocol number and port in the legacy API's JSON form.
type TransportPort struct {
	// Proto is the IANA protocol number: 6 for TCP, 17 for UDP, and 132 for SCTP.
	Proto uint8
	// Port is the container's port.
	Port uint16
}

// PortBinding is a published port in the legacy API's JSON form.
type PortBinding struct {
	// Proto is the IANA protocol number: 6 for TCP, 17 for UDP, and 132 for SCTP.
	Proto uint8
	// IP is the container's address. It may be empty.
	IP string
	// Port is the container's port.
	Port uint16
	// HostIP is the host address to bind. Empty means the default binding address.
	HostIP string
	// HostPort is the port on the host; zero means any free port.
	HostPort uint16
	// HostPortEnd is the last port of a range that starts at HostPort, from which a free port is chosen.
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
	// SandboxID is the sandbox's ID.
	SandboxID string `json:"sandbox_id"`
	// ContainerID is the container's ID.
	ContainerID string `json:"container_id"`
	// Interfaces are sorted by name.
	Interfaces []InterfaceStatistics `json:"interfaces"`
}

// InterfaceStatistics holds the counters of a container's interface since it was created.
type InterfaceStatistics struct {
	// Name is the interface's name in the container.
	Name string `json:"name"`
	// Network is the name of the network that the interface is in.
	Network string `json:"network"`
	// RxBytes counts the bytes that the container received.
	RxBytes uint64 `json:"rx_bytes"`
	// RxPackets counts the packets that the container received.
	RxPackets uint64 `json:"rx_packets"`
	// RxErrors counts the receive errors.
	RxErrors uint64 `json:"rx_errors"`
	// RxDropped counts the incoming packets that were dropped.
	RxDropped uint64 `json:"rx_dropped"`
	// TxBytes counts the bytes that the container sent.
	TxBytes uint64 `json:"tx_bytes"`
	// TxPackets counts the packets that the container sent.
	TxPackets uint64 `json:"tx_packets"`
	// TxErrors counts the transmit errors.
	TxErrors uint64 `json:"tx_errors"`
	// TxDropped counts the outgoing packets that were dropped.
	TxDropped uint64 `json:"tx_dropped"`
}

// Resolution is the response of GET /sandboxes/{id}/resolve?name=NAME. It describes how the name resolves in the
// sandbox, and where the answer comes from.
type Resolution struct {
	// Name is the name or address that was looked up.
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
