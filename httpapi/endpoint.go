package httpapi

import (
	"net/netip"
	"time"
)

// EndpointSummary is an endpoint as in 2017: where it is named within something else.
type EndpointSummary struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Network is the network's name.
	Network string `json:"network"`
}

// Endpoint is an endpoint; /services lists the same.
type Endpoint struct {
	EndpointSummary

	NetworkID string            `json:"network_id"`
	Created   time.Time         `json:"created"`
	Labels    map[string]string `json:"labels,omitempty"`
	// SandboxID and Container are empty while the endpoint is in no sandbox.
	SandboxID string `json:"sandbox_id,omitempty"`
	Container string `json:"container_id,omitempty"`
	// ContainerName is what Docker, podman or containerd calls the container.
	ContainerName string `json:"container_name,omitempty"`
	// Policies are the names of the network's policies that select the container.
	Policies []string `json:"policies,omitempty"`
	// Interface is the name of the interface in the sandbox.
	Interface string `json:"interface,omitempty"`
	// Host is the name of the host that has the endpoint, if it is another one: /services lists those too, with what is
	// known of them. HostID distinguishes hosts with the same name.
	Host   string `json:"host,omitempty"`
	HostID string `json:"host_id,omitempty"`
	// HostLinks are the names of the endpoint's links on the host: its end of a pair.
	HostLinks []string `json:"host_links,omitempty"`
	// NetworkLinks are the names of the network's links on the host, such as its bridge.
	NetworkLinks []string `json:"network_links,omitempty"`
	MAC          string   `json:"mac,omitempty"`
	// MTU is that of the interface, in bytes; it is left out if it is that of a parent, a link
	// of the host.
	MTU int `json:"mtu,omitempty"`
	// Addresses hold the length of their subnet: IPv4, IPv6, and link-local ones.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	// Lease is what the IPv4 address is lent by; absent if it is not from a DHCP server.
	Lease *Lease `json:"lease,omitempty"`
	// Gateways are the next hops that the endpoint offers for default routes.
	Gateways []netip.Addr `json:"gateways,omitempty"`
	Routes   []Route      `json:"routes,omitempty"`
	Priority int          `json:"priority,omitempty"`
	// MyAliases are further names of the endpoint; Aliases are what its container calls
	// others, as alias to name.
	MyAliases []string          `json:"my_aliases,omitempty"`
	Aliases   map[string]string `json:"aliases,omitempty"`
	Anonymous bool              `json:"anonymous,omitempty"`
	// Service is the one that the endpoint is a member of. An endpoint that is a service has Members in its place: the
	// names of the endpoints that are behind its addresses. Balance tells more of it.
	Service string         `json:"service,omitempty"`
	Members []string       `json:"members,omitempty"`
	Balance *ServiceStatus `json:"balance,omitempty"`
	// Membership is that of an endpoint that was told to get no new connections from services.
	Membership *Membership `json:"membership,omitempty"`
	// HealthCheck is what the members of the service must pass.
	HealthCheck  string            `json:"health_check,omitempty"`
	DNS          []string          `json:"dns,omitempty"`
	DriverOpts   map[string]string `json:"driver_opts,omitempty"`
	ExposedPorts []string          `json:"exposed_ports,omitempty"`
	// Ports are those published through the endpoint, with the host's ports as they were
	// reserved; outside of a sandbox, those that are asked for.
	Ports []PortMapping `json:"ports,omitempty"`
	// IngressPorts are published on all hosts for the service that the endpoint is, or is a member of.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	// Floating has the floating addresses of a service.
	Floating []FloatingAddress `json:"floating,omitempty"`
}

// Lease is what a DHCP server has granted an endpoint.
type Lease struct {
	Server netip.Addr `json:"server"`
	// ClientID is what the server knows the endpoint by.
	ClientID string `json:"client_id"`
	// End is absent if the lease has none. It is prolonged long before.
	End time.Time `json:"end,omitzero"`
}

// Route is a route of a sandbox through an endpoint's interface.
type Route struct {
	Destination netip.Prefix `json:"destination"`
	// NextHop zero means that the destination is on the link.
	NextHop netip.Addr `json:"next_hop,omitzero"`
}

// EndpointCreate is the body of POST /networks/{id}/endpoints; the answer is the id. The
// first two fields are those of 2017.
type EndpointCreate struct {
	Name      string   `json:"name"`
	MyAliases []string `json:"my_aliases,omitempty"`
	// Service is the name of the service in the network that the endpoint is to be a member of.
	Service string `json:"service,omitempty"`

	// IPv4 and IPv6 zero leave the choice to the address manager.
	IPv4      netip.Addr        `json:"ipv4,omitzero"`
	IPv6      netip.Addr        `json:"ipv6,omitzero"`
	LinkLocal []netip.Addr      `json:"link_local,omitempty"`
	IPAMOpts  map[string]string `json:"ipam_opts,omitempty"`
	// MAC empty leaves the choice to the driver, unless MACFromIP is true: then it follows from
	// the IP address, so that neighbours know the MAC address of the next container with the IP address.
	MAC        string            `json:"mac,omitempty"`
	MACFromIP  bool              `json:"mac_from_ip,omitempty"`
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	Labels     map[string]string `json:"labels,omitempty"`
	// Anonymous endpoints have no name in name resolution; DisableResolution keeps the
	// sandbox without a DNS server of its own.
	Anonymous         bool     `json:"anonymous,omitempty"`
	DisableResolution bool     `json:"disable_resolution,omitempty"`
	DNS               []string `json:"dns,omitempty"`
	// Ports are published whenever the endpoint is in a sandbox.
	Ports        []PortMapping `json:"ports,omitempty"`
	ExposedPorts []string      `json:"exposed_ports,omitempty"`
	// IngressPorts are published on all hosts, for the service that the endpoint is or is a member of: each leads to the
	// members, on whatever host. HostPort zero is the same as ContainerPort, and there is no HostIP.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
}

// EndpointJoin is the body of POST /networks/{id}/endpoints/{id}/sandboxes and of
// POST /services/{id}/backend; the answer is the sandbox's key. The first two fields are
// those of 2017.
type EndpointJoin struct {
	SandboxID string `json:"sandbox_id"`
	// Aliases have the form container:alias, and are private to the sandbox.
	Aliases []string `json:"aliases,omitempty"`

	Priority int `json:"priority,omitempty"`
}

// ServiceCreate is the body of POST /services; the answer is the id.
type ServiceCreate struct {
	EndpointCreate
	// Network is a network's name; empty is the default network.
	Network string `json:"network_name"`
}

// ServiceDelete is the body of DELETE /services/{id}, and may be left out.
type ServiceDelete struct {
	Name string `json:"name,omitempty"`
	// Force makes the service leave its sandbox first.
	Force bool `json:"force,omitempty"`
}
