package httpapi

import (
	"net/netip"
	"time"
)

// LabelPlugin is the key of the label on networks that dnet's plugin has created for a container engine such as Docker.
// The label's value is the plugin's name. Pruning skips these networks, because the container engine relies on them.
const LabelPlugin = "dnet.plugin"

// Network describes a network. The first four fields are from the legacy API.
type Network struct {
	// Name is the network's name.
	Name string `json:"name"`
	// ID is the network's ID.
	ID string `json:"id"`
	// Type is the name of the driver.
	Type string `json:"type"`
	// Endpoints are sorted by name.
	Endpoints []EndpointSummary `json:"endpoints"`

	// Scope is "local" or "global".
	Scope string `json:"scope"`
	// Created is when the object was created.
	Created time.Time `json:"created"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// DriverOpts are the network driver's options.
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	// EnableIPv4 is true if the network has IPv4.
	EnableIPv4 bool `json:"enable_ipv4"`
	// EnableIPv6 is true if the network has IPv6.
	EnableIPv6 bool `json:"enable_ipv6"`
	// Internal is true for a network without external connectivity.
	Internal bool `json:"internal"`
	// Attachable lets standalone containers connect to a cluster network.
	Attachable bool `json:"attachable"`
	// DNS lists the default upstream DNS servers for containers that specify none.
	DNS []string `json:"dns,omitempty"`
	// IPAMDriver is the name of the driver that allocates its addresses.
	IPAMDriver string `json:"ipam_driver"`
	// IPAMOpts are the IPAM driver's options.
	IPAMOpts map[string]string `json:"ipam_opts,omitempty"`
	// Subnets are the subnets allocated to the network, IPv4 first.
	Subnets []Subnet `json:"subnets"`
	// HostLinks are the names of the network's links on the host, such as its bridge.
	HostLinks []string `json:"host_links,omitempty"`
	// Encryption is Encrypted or NotEncrypted for overlay networks, and otherwise empty.
	Encryption string `json:"encryption,omitempty"`
	// HostAccess is true if processes running directly on any cluster host can reach this overlay network.
	HostAccess bool `json:"host_access,omitempty"`
	// Superseded lists the containers that run on old copies of their data.
	Superseded []Supersession `json:"superseded,omitempty"`
	// Names lists the names of Compose services in an overlay network, sorted by name.
	Names []NameClaim `json:"names,omitempty"`
	// KeptNames lists the addresses that Compose services keep while they have no container.
	KeptNames []KeptName `json:"keptNames,omitempty"`
	// Holds lists the containers that are being replaced.
	Holds []Hold `json:"holds,omitempty"`
}

// NameClaim lists the Compose projects that have a service of one name in a network.
type NameClaim struct {
	// Name is the service's name, in lower case.
	Name string `json:"name"`
	// Projects begins with the project that owns the name. The services of the others answer to PROJECT-NAME.
	Projects []string `json:"projects"`
}

// NamesUpdate is the body of POST /networks/{network}/names. It changes one project's claims, all or none.
type NamesUpdate struct {
	// Project is the name of the Compose project.
	Project string `json:"project"`
	// Claim lists names of its services. It becomes the owner of those that no other project has.
	Claim []string `json:"claim,omitempty"`
	// Assign lists names that it has claimed, and takes over from their owners.
	Assign []string `json:"assign,omitempty"`
	// Release lists names that it has claimed, and gives up.
	Release []string `json:"release,omitempty"`
	// Keep lists services whose names and addresses are kept. Their names are claimed too.
	Keep []KeptName `json:"keep,omitempty"`
	// Drop lists the names of services that keep their claims, but give up their addresses.
	Drop []string `json:"drop,omitempty"`
}

// Supersession selects containers that run on a superseded copy of their data. They get no DNS name and no service traffic.
type Supersession struct {
	// Owner names the project. It may be omitted in a SupersededUpdate.
	Owner string `json:"owner,omitempty"`
	// Host is the ID of the host with the copy.
	Host string `json:"host"`
	// Labels selects that host's containers, which must have all of them.
	Labels map[string]string `json:"labels"`
}

// SupersededUpdate is the body of POST /networks/{network}/superseded.
type SupersededUpdate struct {
	// Owner names the project whose entries are replaced.
	Owner string `json:"owner"`
	// Superseded is the owner's new list, which may be empty.
	Superseded []Supersession `json:"superseded,omitempty"`
}

// Values of Network.Encryption.
const (
	Encrypted    = "encrypted"
	NotEncrypted = "not encrypted, not authenticated"
)

// Subnet is one of a network's address pools, with its usage.
type Subnet struct {
	// Pool is the subnet in CIDR form.
	Pool netip.Prefix `json:"pool"`
	// Range, if valid, is the part of the pool that automatic addresses come from.
	Range netip.Prefix `json:"range,omitzero"`
	// Gateway is the subnet's gateway, if it has one.
	Gateway netip.Addr `json:"gateway,omitzero"`
	// Used counts the addresses in use.
	Used int `json:"used"`
	// Available counts the addresses left for automatic allocation, up to 2^64-1. It is omitted if the
	// IPAM driver does not report it.
	Available *uint64 `json:"available,omitempty" format:"uint64"`
	// Holders lists each allocated address with what uses it, sorted by address. It is omitted in responses that list
	// networks.
	Holders []Holder `json:"holders,omitempty"`
}

// String returns the subnet in CIDR form, so that output templates can print a list of subnets directly.
func (s Subnet) String() string { return s.Pool.String() }

// Holder describes an allocated IP address and the gateway, auxiliary address or endpoint that uses it.
type Holder struct {
	// Address is the allocated address.
	Address netip.Addr `json:"address"`
	// Kind is "gateway", "auxiliary" or "endpoint".
	Kind string `json:"kind"`
	// Name is the name of the endpoint or auxiliary address.
	Name string `json:"name,omitempty"`
	// ID is the endpoint's ID.
	ID string `json:"id,omitempty"`
	// Container is the id of the container whose sandbox the endpoint is in, if it is on this host.
	Container string `json:"container,omitempty"`
	// Host is the ID of the endpoint's host, as in GET /hosts; empty for this host.
	Host string `json:"host,omitempty"`
}

// NetworkCreate is the body of POST /networks; the response is the ID. The first six fields are from the legacy API.
type NetworkCreate struct {
	// Name is the network's name, which must be unique.
	Name string `json:"name"`
	// ID is the network's ID. If it is empty, the daemon generates one.
	ID string `json:"id,omitempty"`
	// NetworkType is the network driver. Empty means the default driver.
	NetworkType string `json:"network_type,omitempty"`
	// IPv4Conf requests the IPv4 subnets. If it is empty, a free one is allocated.
	IPv4Conf []IPAMConfig `json:"ipv4_configuration,omitempty"`
	// DriverOpts are driver-specific options. An overlay network is encrypted unless its option "encrypted" is "false".
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	// NetworkOpts are driver-independent options, such as com.docker.network.internal, with the values "true" or
	// "false".
	NetworkOpts map[string]string `json:"network_opts,omitempty"`

	// IPv6Conf requests the IPv6 subnets.
	IPv6Conf []IPAMConfig `json:"ipv6_configuration,omitempty"`
	// PreferredSubnets are tried in order, if the request has no subnet of their IP family. The network gets the first one
	// that is free on all hosts, or else an automatic subnet.
	PreferredSubnets []netip.Prefix `json:"preferred_subnets,omitempty"`
	// IPAMDriver selects the IPAM driver. Empty means the default.
	IPAMDriver string `json:"ipam_driver,omitempty"`
	// AddressSpace selects one of the IPAM driver's address spaces. Empty means the default.
	AddressSpace string `json:"address_space,omitempty"`
	// IPAMOpts are the IPAM driver's options.
	IPAMOpts map[string]string `json:"ipam_opts,omitempty"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// EnableIPv4 enables IPv4. Nil means true.
	EnableIPv4 *bool `json:"enable_ipv4,omitempty"`
	// EnableIPv6 enables IPv6.
	EnableIPv6 bool `json:"enable_ipv6,omitempty"`
	// Internal is true for a network without external connectivity.
	Internal bool `json:"internal,omitempty"`
	// Attachable lets standalone containers connect to a cluster network.
	Attachable bool `json:"attachable,omitempty"`
	// Scope is "local", or "global" for a network on all hosts of the cluster. Empty means the driver's default.
	Scope string `json:"scope,omitempty"`
	// DNS lists the default upstream DNS servers for containers that specify none.
	DNS []string `json:"dns,omitempty"`
	// HostAccess lets processes running directly on any cluster host reach an overlay network.
	HostAccess bool `json:"host_access,omitempty"`
}

// NetworkUpdate is the body of POST /networks/{network}/update. Fields that are left out stay as they are.
type NetworkUpdate struct {
	// HostAccess lets processes running directly on any cluster host reach an overlay network.
	HostAccess *bool `json:"host_access,omitempty"`
	// TrustedHostInterfaces replaces the driver option com.docker.network.bridge.trusted_host_interfaces: the names, separated by
	// colons, of the hosts' interfaces from which all ports of the network's containers are open. Empty means none.
	TrustedHostInterfaces *string `json:"trusted_host_interfaces,omitempty"`
}

// IPAMConfig requests one address pool. The IPAM driver fills in empty fields. The JSON names are from the legacy API.
type IPAMConfig struct {
	// PreferredPool is the subnet in CIDR form.
	PreferredPool string `json:"PreferredPool,omitempty"`
	// SubPool is the range within the subnet from which addresses are allocated automatically.
	SubPool string `json:"SubPool,omitempty"`
	// Gateway is the gateway's address.
	Gateway string `json:"Gateway,omitempty"`
	// AuxAddresses are reserved addresses that containers never get, by descriptive name.
	AuxAddresses map[string]string `json:"AuxAddresses,omitempty"`
}

// NetworkConnect is the body of POST /networks/{id}/connect, which atomically creates an endpoint and attaches it to
// the container's sandbox. The response is the Endpoint.
type NetworkConnect struct {
	// Container is the id of a container, or of its sandbox.
	Container string `json:"container,omitempty"`
	// Sandbox, if set, describes a sandbox to create atomically with the endpoint. The Container field must then be
	// empty. The request fails if the container already has a sandbox.
	Sandbox *SandboxCreate `json:"sandbox,omitempty"`
	// NetworkLabels are labels that the network must have. A network without them is reported as not found.
	NetworkLabels map[string]string `json:"network_labels,omitempty"`
	// EndpointCreate describes the new endpoint. Its name defaults to the container ID.
	EndpointCreate
	// Aliases maps extra DNS names to the names of other containers. Only the container being connected can resolve
	// these aliases.
	Aliases map[string]string `json:"aliases,omitempty"`
	// Priority decides which network gives the default route: the highest wins.
	Priority int `json:"priority,omitempty"`
}

// NetworkDisconnect is the body of POST /networks/{id}/disconnect, which detaches and deletes the container's endpoint.
type NetworkDisconnect struct {
	// Container is the id of a container, or of its sandbox.
	Container string `json:"container"`
}

// PruneReport is the response of POST /networks/prune, which deletes networks without endpoints. The default network,
// and those that cannot be deleted, stay.
type PruneReport struct {
	// Deleted lists the deleted networks, sorted by name. Their Endpoints field is empty.
	Deleted []Network `json:"deleted"`
}
