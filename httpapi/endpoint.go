package httpapi

import (
	"net/netip"
	"time"
)

// EndpointSummary is the short, legacy form of an endpoint, used where it is embedded in another object.
type EndpointSummary struct {
	// Name is the name of the endpoint or service, which is unique in its network.
	Name string `json:"name"`
	// ID is the ID of the endpoint or service.
	ID string `json:"id"`
	// Network is the network's name.
	Network string `json:"network"`
}

// Endpoint describes an endpoint. The legacy /services route returns the same type.
type Endpoint struct {
	EndpointSummary

	// NetworkID is the network's ID.
	NetworkID string `json:"network_id"`
	// Created is when the object was created.
	Created time.Time `json:"created"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// SandboxID is the ID of the sandbox that the endpoint is attached to; empty if there is none.
	SandboxID string `json:"sandbox_id,omitempty"`
	// Container is the ID of the container that the endpoint is attached to; empty if there is none.
	Container string `json:"container_id,omitempty"`
	// ContainerName is the container's name in Docker, podman or containerd.
	ContainerName string `json:"container_name,omitempty"`
	// ComposeProject is the container's Compose project, if it has one.
	ComposeProject string `json:"compose_project,omitempty"`
	// ComposeService is the container's service in that project.
	ComposeService string `json:"compose_service,omitempty"`
	// ImageRights lists the rights that the container has from its image's labels, and loses when it is recreated.
	ImageRights []ImageRight `json:"image_rights,omitempty"`
	// SourceUnchecked is true if the container may send from any address on one of its overlay networks. None of its networks can
	// have policies then.
	SourceUnchecked bool `json:"source_unchecked,omitempty"`
	// Policies are the names of the network's policies that select the container.
	Policies []string `json:"policies,omitempty"`
	// Interface is the name of the interface in the sandbox.
	Interface string `json:"interface,omitempty"`
	// Host is the name of the host that the endpoint is on, or empty for the daemon's own host. Endpoints of other
	// hosts appear in GET /services. For those, any field that this daemon does not know is left empty.
	Host string `json:"host,omitempty"`
	// HostID is the ID of the host named in Host. It distinguishes hosts that have the same name.
	HostID string `json:"host_id,omitempty"`
	// HostLinks are the names of the endpoint's interfaces on the host, such as its end of the veth pair.
	HostLinks []string `json:"host_links,omitempty"`
	// NetworkLinks are the names of the network's links on the host, such as its bridge.
	NetworkLinks []string `json:"network_links,omitempty"`
	// MAC is the interface's MAC address.
	MAC string `json:"mac,omitempty"`
	// MTU is the interface's MTU in bytes. It is omitted if it is inherited from a parent interface on the host.
	MTU int `json:"mtu,omitempty"`
	// Addresses are the IPv4, IPv6 and link-local addresses, with their prefix lengths.
	Addresses []netip.Prefix `json:"addresses,omitempty"`
	// Lease is the DHCP lease of the IPv4 address; absent if the address does not come from DHCP.
	Lease *Lease `json:"lease,omitempty"`
	// Gateways are the next hops that the endpoint offers for default routes.
	Gateways []netip.Addr `json:"gateways,omitempty"`
	// Routes are the static routes through the interface.
	Routes []Route `json:"routes,omitempty"`
	// Priority decides which network gives the default route: the highest wins.
	Priority int `json:"priority,omitempty"`
	// MyAliases are additional DNS names of the endpoint.
	MyAliases []string `json:"my_aliases,omitempty"`
	// Aliases maps DNS aliases, which only this endpoint's container can resolve, to the names of other endpoints.
	Aliases map[string]string `json:"aliases,omitempty"`
	// Anonymous omits the endpoint's name from DNS.
	Anonymous bool `json:"anonymous,omitempty"`
	// Service names the service that the endpoint is a backend of.
	Service string `json:"service,omitempty"`
	// Members lists the names of the backends, if the endpoint is itself a service.
	Members []string `json:"members,omitempty"`
	// Balance holds the status of the backends, if the endpoint is itself a service.
	Balance *ServiceStatus `json:"balance,omitempty"`
	// Membership is the endpoint's state as a service backend. It is set only if the endpoint was disabled or drained.
	Membership *Membership `json:"membership,omitempty"`
	// HealthCheck is the check that the service's backends must pass.
	HealthCheck string `json:"health_check,omitempty"`
	// PreferLocal is true for a service whose hosts send new connections only to their own backends, if they have a ready one.
	PreferLocal bool `json:"prefer_local,omitempty"`
	// DNS lists the upstream DNS servers. Empty means the default ones.
	DNS []string `json:"dns,omitempty"`
	// DriverOpts are the network driver's options.
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	// ExposedPorts are the ports that the container exposes, such as "80/tcp". Exposing does not publish them.
	ExposedPorts []string `json:"exposed_ports,omitempty"`
	// Ports are the ports published through the endpoint, with the host ports actually reserved. While the endpoint is
	// not attached to a sandbox, they are the requested ports.
	Ports []PortMapping `json:"ports,omitempty"`
	// IngressPorts are the service ports that are published on all hosts. They belong to the service that this endpoint
	// represents or is a backend of.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	// Floating lists a service's floating addresses, the virtual IPs that fail over between hosts.
	Floating []FloatingAddress `json:"floating,omitempty"`
	// Warnings name the published ports that another service holds, and that service.
	Warnings []string `json:"warnings,omitempty"`
}

// Lease describes an endpoint's DHCP lease.
type Lease struct {
	// Server is the address of the DHCP server.
	Server netip.Addr `json:"server"`
	// ClientID is the endpoint's DHCP client identifier.
	ClientID string `json:"client_id"`
	// End is when the lease expires; absent for an infinite lease. The lease is renewed long before.
	End time.Time `json:"end,omitzero"`
}

// Route is a route of a sandbox through an endpoint's interface.
type Route struct {
	// Destination is the prefix that the route leads to.
	Destination netip.Prefix `json:"destination"`
	// NextHop is the route's gateway; zero for an on-link route.
	NextHop netip.Addr `json:"next_hop,omitzero"`
	// Metric ranks routes to the same destination: the lowest wins. Zero is the kernel's default.
	Metric uint32 `json:"metric,omitempty"`
}

// EndpointCreate is the body of POST /networks/{id}/endpoints. The response is the new endpoint's ID. The fields Name
// and MyAliases date from the legacy API.
type EndpointCreate struct {
	// Name is the endpoint's name, which is unique in its network.
	Name string `json:"name"`
	// MyAliases are additional DNS names of the endpoint.
	MyAliases []string `json:"my_aliases,omitempty"`
	// Service names the service in the network that the endpoint will be a backend of.
	Service string `json:"service,omitempty"`

	// IPv4 and IPv6 request static addresses. If they are zero, the IPAM driver chooses.
	IPv4 netip.Addr `json:"ipv4,omitzero"`
	IPv6 netip.Addr `json:"ipv6,omitzero"`
	// LinkLocal lists additional link-local addresses for the interface.
	LinkLocal []netip.Addr `json:"link_local,omitempty"`
	// IPAMOpts are the IPAM driver's options.
	IPAMOpts map[string]string `json:"ipam_opts,omitempty"`
	// MAC requests a MAC address. If it is empty, the driver chooses one.
	MAC string `json:"mac,omitempty"`
	// MACFromIP derives the MAC address from the IP address if MAC is empty, so that neighbours' ARP caches stay valid
	// when the IP address is reused.
	MACFromIP bool `json:"mac_from_ip,omitempty"`
	// DriverOpts are the network driver's options.
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// Anonymous omits the endpoint's name from DNS.
	Anonymous bool `json:"anonymous,omitempty"`
	// DisableResolution disables the sandbox's embedded DNS server.
	DisableResolution bool `json:"disable_resolution,omitempty"`
	// DNS lists the upstream DNS servers. Empty means the default ones.
	DNS []string `json:"dns,omitempty"`
	// Ports are published whenever the endpoint is in a sandbox.
	Ports []PortMapping `json:"ports,omitempty"`
	// ExposedPorts are the ports that the container exposes, such as "80/tcp". Exposing does not publish them.
	ExposedPorts []string `json:"exposed_ports,omitempty"`
	// IngressPorts are service ports to publish on all hosts. They belong to the service that this endpoint represents
	// or is a backend of. Connections to them are forwarded to the service's backends on any host. A zero HostPort
	// defaults to ContainerPort.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
}

// EndpointJoin is the body of POST /networks/{id}/endpoints/{id}/sandboxes and of POST /services/{id}/backend; the
// response is the sandbox's namespace path. The first two fields are from the legacy API.
type EndpointJoin struct {
	// SandboxID is the ID of the sandbox to join.
	SandboxID string `json:"sandbox_id"`
	// Aliases are DNS aliases for other containers, in the form container:alias. Only this sandbox can resolve them.
	Aliases []string `json:"aliases,omitempty"`

	// Priority decides which network gives the default route: the highest wins.
	Priority int `json:"priority,omitempty"`
}

// ServiceCreate is the body of the legacy POST /services, which creates an endpoint; the response is the ID.
type ServiceCreate struct {
	EndpointCreate
	// Network is a network's name; empty is the default network.
	Network string `json:"network_name"`
}

// ServiceDelete is the body of DELETE /services/{id}, and may be left out.
type ServiceDelete struct {
	// Name, if set, must be the name of the endpoint in the path.
	Name string `json:"name,omitempty"`
	// Force detaches the endpoint from its sandbox first.
	Force bool `json:"force,omitempty"`
}

// ImageRight is a policy that allows traffic for a container only because of labels from the container's image.
type ImageRight struct {
	// Policy is the policy's name, as in NAME.NETWORK.
	Policy string `json:"policy"`
	// Labels has the image's labels that the policy selects, as in "app=web,tier=front".
	Labels string `json:"labels"`
}
