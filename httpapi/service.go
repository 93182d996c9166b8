package httpapi

import (
	"net/netip"
	"time"
)

// BalancedService is a load-balanced service: one name and VIP for several containers. Its backends are the endpoints
// that have its name as their service or as an alias.
type BalancedService struct {
	EndpointSummary

	// NetworkID is the network's ID.
	NetworkID string `json:"network_id"`
	// Host is the ID of the host that created or last changed the service. It is empty if that is the daemon's own
	// host.
	Host string `json:"host,omitempty"`
	// Aliases are further names of the service.
	Aliases []string `json:"aliases,omitempty"`
	// Addresses are the service's VIPs.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// HealthCheck is the check that backends must pass, such as "tcp:80".
	HealthCheck string `json:"health_check,omitempty"`
	// IngressPorts are the ports published by the service or its backends.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	// IngressHosts names the hosts that publish IngressPorts; empty means all hosts.
	IngressHosts []string `json:"ingress_hosts,omitempty"`
	// Floating lists the addresses of IngressPorts that are floating, that is, that fail over between hosts.
	Floating []FloatingAddress `json:"floating,omitempty"`
	// Warnings name the published ports that another service holds, and that service.
	Warnings []string `json:"warnings,omitempty"`
	// KeptFor lists the services, as NAME.NETWORK, that keep one of IngressPorts although none of their backends
	// publishes it any more.
	KeptFor []string `json:"kept_for,omitempty"`
	// Reservations keep the service and its VIPs while it has no backends.
	Reservations []Reservation `json:"reservations,omitempty"`
	ServiceStatus
}

// Reservation keeps a service and its VIPs for a project, whether or not a backend runs.
type Reservation struct {
	// Owner names the project. Each owner has one reservation of a service.
	Owner string `json:"owner"`
	// Links are aliases of the service's backends that resolve like the service's name. They make no container a backend.
	Links []string `json:"links,omitempty"`
	// DNSRR is true if the backends will ask for DNS round robin. The name then does not resolve without them.
	DNSRR bool `json:"dnsrr,omitempty"`
	// Hosts has the IDs of the hosts that publish the service's ports, unless the service itself names some. Empty means all hosts.
	Hosts []string `json:"hosts,omitempty"`
}

// ServiceReserve is the body of POST /networks/{network}/reservations.
type ServiceReserve struct {
	// Service is the service's name in the network.
	Service string `json:"service"`
	Reservation
}

// ServiceStatus holds a service's balancing settings and the current state of its backends.
type ServiceStatus struct {
	// SessionAffinity is "ClientIP" if all connections from one client go to the same backend; otherwise empty.
	SessionAffinity string `json:"session_affinity,omitempty"`
	// PreferLocal is true if a host that has a ready backend sends new connections only to its own backends.
	PreferLocal bool `json:"prefer_local,omitempty"`
	// EndpointMode is "vip" for a service with a virtual IP, or "dnsrr" for one whose name resolves directly to its
	// backends.
	EndpointMode string `json:"endpoint_mode"`
	// Ports have the form name=number/protocol, such as "http=80/tcp".
	Ports []string `json:"ports,omitempty"`
	// Ready counts the backends that receive new connections.
	Ready int `json:"ready"`
	// Draining counts the backends that receive no new connections, but may finish their open ones.
	Draining int `json:"draining"`
	// Connections counts the open connections to backends on this host.
	Connections int `json:"connections"`
	// Members are the backends on all hosts, ready or not.
	Members []ServiceMember `json:"members"`
}

// FloatingAddress is a virtual IP for published ports. It is assigned to one live host at a time, and moves to another
// when that host fails.
type FloatingAddress struct {
	// Address is the floating address.
	Address netip.Addr `json:"address"`
	// Host is the name of the host that currently has the address; empty if no host has it.
	Host string `json:"host,omitempty"`
	// HostID is the ID of the host that currently has the floating address.
	HostID string `json:"host_id,omitempty"`
	// Problem says why no host has the address.
	Problem string `json:"problem,omitempty"`
	// Fault says why clients may not be served although the address has a holder, which may be down or keep changing.
	Fault string `json:"fault,omitempty"`
	// Routed is true if the holder moves the address with a command from its configuration, instead of by ARP.
	Routed bool `json:"routed,omitempty"`
	// Pending is true until the holder's command has succeeded.
	Pending bool `json:"pending,omitempty"`
	// CommandError is the error of the last attempt of the holder's command; empty if that succeeded.
	CommandError string `json:"command_error,omitempty"`
}

// ServiceMember describes one backend of a service.
type ServiceMember struct {
	// Name is the backend's first DNS name.
	Name string `json:"name"`
	// ID is the ID of the backend's endpoint.
	ID string `json:"id"`
	// Host is the ID of the backend's host; empty for this host.
	Host string `json:"host,omitempty"`
	// Addresses are the backend's own addresses.
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// NotListening is true if the backend is a Docker container that has no health check and is not listening on a port yet. Its state is
	// then "failing" if another backend of the service is listening, and "ready" if none is.
	NotListening bool `json:"not_listening,omitempty"`
	Membership
}

// Membership is the load-balancing state of a backend.
type Membership struct {
	// State is "ready", "disabled", "draining", "drained" or "failing". If no backend is ready, new connections fall back to "failing"
	// backends: first to backends that are merely stopping, and then to backends whose host does not answer.
	State string `json:"state"`
	// Reason says why the backend is not ready. It is empty if no reason is available.
	Reason string `json:"reason,omitempty"`
	// Connections counts the open connections to the backend. It is known only for backends on this host.
	Connections int `json:"connections"`
	// Until is the time at which a draining backend's remaining connections are reset. It is omitted if there is no
	// such deadline.
	Until time.Time `json:"until,omitzero"`
}

// DisableReport is the response to disabling a backend.
type DisableReport struct {
	// Warnings name the hosts that have not confirmed that they have stopped sending new connections to the backend.
	Warnings []string `json:"warnings,omitempty"`
}

// MemberStopping is the optional body of POST /endpoints/{id}/stopping.
type MemberStopping struct {
	// Seconds is the lifetime of the mark, at most an hour. Zero means that it lasts until it is cleared or the container stops.
	Seconds float64 `json:"seconds,omitempty"`
}

// StoppingReport is the response to marking a backend as stopping.
type StoppingReport struct {
	// Unconfirmed names the live hosts that may still send the backend new connections. Repeat the request to ask them again.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
	// Down names the hosts that were not asked, because they answer no probes.
	Down []string `json:"down,omitempty"`
	// Replaced is true if other backends now get the new connections of at least one of the backend's services.
	Replaced bool `json:"replaced,omitempty"`
	// Until is the time at which the mark expires, by the clock of the backend's host. It is omitted if the mark has no lifetime.
	Until time.Time `json:"until,omitzero"`
}

// Values of Membership.State.
const (
	MemberReady    = "ready"
	MemberDisabled = "disabled"
	MemberDraining = "draining"
	MemberDrained  = "drained"
	MemberFailing  = "failing"
)

// Values of a service's SessionAffinity and EndpointMode.
const (
	AffinityClientIP = "ClientIP"
	ModeVIP          = "vip"
	ModeDNSRR        = "dnsrr"
)

// BalancedServiceCreate is the body of POST /balanced-services; the response is the ID.
type BalancedServiceCreate struct {
	// Name is the service's DNS name, which is unique in its network.
	Name string `json:"name"`
	// Network is a network's name; empty is the default network.
	Network string `json:"network,omitempty"`
	// Aliases are additional names of the service. Containers with one of these names are backends too.
	Aliases []string `json:"aliases,omitempty"`
	// IPv4 and IPv6 request specific VIPs. If they are zero, the IPAM driver chooses.
	IPv4 netip.Addr `json:"ipv4,omitzero"`
	IPv6 netip.Addr `json:"ipv6,omitzero"`
	// Labels are the user's key-value metadata.
	Labels map[string]string `json:"labels,omitempty"`
	// HealthCheck is the check that backends must pass to receive connections. With "tcp:PORT", the backend must accept
	// a connection. With "http:PORT/PATH", it must answer without an error. With "exec:PROGRAM ARGUMENT", the program
	// must succeed. That program is a host executable, and runs in the backend's network namespace as the daemon's
	// user. Exec checks are allowed only on single-host networks.
	HealthCheck string `json:"health_check,omitempty"`
	// SessionAffinity "ClientIP" sends all connections from one client to the same backend, as long as that backend
	// exists. "None" or empty disables affinity.
	SessionAffinity string `json:"session_affinity,omitempty"`
	// PreferLocal makes a host that has a ready backend send new connections only to its own backends.
	PreferLocal bool `json:"prefer_local,omitempty"`
	// EndpointMode is "vip" (the default) for a service with a VIP, or "dnsrr" for DNS round robin, where the name
	// resolves to the backends' addresses in rotating order.
	EndpointMode string `json:"endpoint_mode,omitempty"`
	// Ports are named ports for SRV lookups, in the form name=number or name=number/protocol.
	Ports []string `json:"ports,omitempty"`
	// IngressPorts are the ports to publish on the cluster's hosts. Connections to them are forwarded to the service's
	// backends on any host. A zero HostPort defaults to ContainerPort.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	// IngressHosts names the hosts that publish IngressPorts; empty means all hosts.
	IngressHosts []string `json:"ingress_hosts,omitempty"`
	// Floating enables failover for the host IP addresses in IngressPorts. Each address is assigned to one live host on
	// the address's LAN segment. If that host fails, the address moves to another host.
	Floating bool `json:"floating,omitempty"`
}

// BalancedServiceUpdate is the body of POST /balanced-services/{service}/update. Each non-nil field replaces the
// setting of the same name; see BalancedServiceCreate.
type BalancedServiceUpdate struct {
	// Aliases replaces the service's additional names.
	Aliases *[]string `json:"aliases,omitempty"`
	// HealthCheck replaces the check that backends must pass. An empty string removes it.
	HealthCheck *string `json:"health_check,omitempty"`
	// SessionAffinity is "ClientIP", or "None" to disable affinity.
	SessionAffinity *string `json:"session_affinity,omitempty"`
	// PreferLocal says whether a host that has a ready backend sends new connections only to its own backends.
	PreferLocal *bool `json:"prefer_local,omitempty"`
	// Ports replaces the named ports for SRV lookups.
	Ports *[]string `json:"ports,omitempty"`
	// IngressPorts replaces the ports that are published on the cluster's hosts.
	IngressPorts *[]PortMapping `json:"ingress_ports,omitempty"`
	// IngressHosts replaces the hosts that publish them. An empty list means all hosts.
	IngressHosts *[]string `json:"ingress_hosts,omitempty"`
	// Floating enables or disables failover for the host IP addresses of the published ports.
	Floating *bool `json:"floating,omitempty"`
}

// MemberDrain is the body of POST /endpoints/{id}/drain.
type MemberDrain struct {
	// Seconds is how long open connections may continue before they are reset.
	Seconds float64 `json:"seconds"`
}
