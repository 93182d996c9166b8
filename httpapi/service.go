package httpapi

import (
	"net/netip"
	"time"
)

// BalancedService is a name and an address for several containers: its members are the endpoints that were connected with its name as
// their service, or as an alias.
type BalancedService struct {
	EndpointSummary

	NetworkID string `json:"network_id"`
	// Host is the id of the host that created or last changed the service; empty for this one.
	Host string `json:"host,omitempty"`
	// Aliases are further names of the service.
	Aliases     []string     `json:"aliases,omitempty"`
	Addresses   []netip.Addr `json:"addresses,omitempty"`
	HealthCheck string       `json:"health_check,omitempty"`
	// IngressPorts are published on all hosts, for the service or by its members; or only on IngressHosts, if there are some.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	IngressHosts []string      `json:"ingress_hosts,omitempty"`
	// Floating has the floating addresses among those of the published ports.
	Floating []FloatingAddress `json:"floating,omitempty"`
	ServiceStatus
}

// ServiceStatus is how a service goes about its members, and how these are now.
type ServiceStatus struct {
	// SessionAffinity is "ClientIP" if all connections of a client go to the same member; empty if not.
	SessionAffinity string `json:"session_affinity,omitempty"`
	// EndpointMode is "vip", or "dnsrr" for a service without an address: see BalancedServiceCreate.
	EndpointMode string `json:"endpoint_mode"`
	// Ports have the form name=number/protocol, such as "http=80/tcp".
	Ports []string `json:"ports,omitempty"`
	// Ready counts the members that get new connections, and Draining those that get none until their last ones have ended.
	Ready    int `json:"ready"`
	Draining int `json:"draining"`
	// Connections is how many are open to members on this host.
	Connections int             `json:"connections"`
	Members     []ServiceMember `json:"members"`
}

// FloatingAddress is an address of published ports that one live host holds.
type FloatingAddress struct {
	Address netip.Addr `json:"address"`
	// Host and HostID are the name and the ID of the holder. If they are empty, Problem says why.
	Host    string `json:"host,omitempty"`
	HostID  string `json:"host_id,omitempty"`
	Problem string `json:"problem,omitempty"`
}

// ServiceMember is a member of a service.
type ServiceMember struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	// Host is the id of the host that it is on; empty for this one.
	Host      string       `json:"host,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	Membership
}

// Membership says whether a member gets connections.
type Membership struct {
	// State is "ready", or why the member gets no new connections: "disabled", "draining", "drained" or "failing", with the Reason.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// Connections is how many others have open to the member. It is known of members on this host only.
	Connections int `json:"connections"`
	// Until is when connections end that are open then; it is left out if they go on.
	Until time.Time `json:"until,omitzero"`
}

// States of members.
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

// BalancedServiceCreate is the body of POST /balanced-services; the answer is the id.
type BalancedServiceCreate struct {
	Name string `json:"name"`
	// Network is a network's name; empty is the default network.
	Network string `json:"network,omitempty"`
	// Aliases are further names of the service. Containers that have one are members, too.
	Aliases []string `json:"aliases,omitempty"`
	// IPv4 and IPv6 zero leave the choice to the address manager.
	IPv4   netip.Addr        `json:"ipv4,omitzero"`
	IPv6   netip.Addr        `json:"ipv6,omitzero"`
	Labels map[string]string `json:"labels,omitempty"`
	// HealthCheck is what members must pass to get connections: "tcp:PORT" for those that take some, "http:PORT/PATH" for those that
	// answer without an error, and "exec:PROGRAM ARGUMENT" for a program of the host that succeeds in the member's network namespace,
	// as the daemon's user. The last one is for networks of a single host.
	HealthCheck string `json:"health_check,omitempty"`
	// SessionAffinity is "ClientIP" to have all connections of a client go to the same member, as long as that is there; "None" or
	// empty is not to.
	SessionAffinity string `json:"session_affinity,omitempty"`
	// EndpointMode is "vip" or empty for a service with an address, or "dnsrr" for one whose name answers with the addresses of its
	// members in turns.
	EndpointMode string `json:"endpoint_mode,omitempty"`
	// Ports have names, by which clients find them with SRV records, in the form name=number or name=number/protocol.
	Ports []string `json:"ports,omitempty"`
	// IngressPorts are as in EndpointCreate. IngressHosts are the names of the hosts that publish them; none stands for all.
	IngressPorts []PortMapping `json:"ingress_ports,omitempty"`
	IngressHosts []string      `json:"ingress_hosts,omitempty"`
	// Floating makes the addresses of IngressPorts floating addresses: one live host on an address's segment holds it.
	Floating bool `json:"floating,omitempty"`
}

// BalancedServiceUpdate is the body of POST /balanced-services/{service}/update. Each field that is given replaces that of
// BalancedServiceCreate.
type BalancedServiceUpdate struct {
	Aliases         *[]string      `json:"aliases,omitempty"`
	HealthCheck     *string        `json:"health_check,omitempty"`
	SessionAffinity *string        `json:"session_affinity,omitempty"`
	Ports           *[]string      `json:"ports,omitempty"`
	IngressPorts    *[]PortMapping `json:"ingress_ports,omitempty"`
	IngressHosts    *[]string      `json:"ingress_hosts,omitempty"`
	Floating        *bool          `json:"floating,omitempty"`
}

// MemberDrain is the body of POST /endpoints/{id}/drain.
type MemberDrain struct {
	// Seconds is how long open connections may go on.
	Seconds float64 `json:"seconds"`
}
