package httpapi

import (
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// LabelOwner is the label of networks and endpoints that were declared. Its value is the owner of the declaration.
const LabelOwner = cnm.LabelOwner

// Declaration says which networks and services are to be there, and which networks containers are to be in. Its keys are those of
// compose files where these have any.
type Declaration struct {
	// Networks by name.
	Networks map[string]DeclaredNetwork `json:"networks,omitempty"`
	// Services for several containers, by name. Two of one name in different networks are written as NAME.NETWORK.
	Services map[string]DeclaredService `json:"services,omitempty"`
	// Containers by id. They must be there, and stay in other networks that they are in.
	Containers map[string]DeclaredContainer `json:"containers,omitempty"`
}

// DeclaredNetwork is a network of a Declaration.
type DeclaredNetwork struct {
	// Driver empty is the daemon's default.
	Driver string `json:"driver,omitempty"`
	// DriverOpts are the driver's own options.
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	// EnableIPv4 left out is true.
	EnableIPv4 *bool `json:"enable_ipv4,omitempty"`
	// EnableIPv6 follows from a subnet of IPv6, too.
	EnableIPv6 bool `json:"enable_ipv6,omitempty"`
	// Internal networks have no way out.
	Internal bool `json:"internal,omitempty"`
	// Attachable lets containers of a cluster join by hand.
	Attachable bool `json:"attachable,omitempty"`
	// Scope is "local", or "global" for a network of all hosts that share a store; empty leaves it to the driver.
	Scope string `json:"scope,omitempty"`
	// DNS are name servers for containers that have none of their own.
	DNS []string `json:"dns,omitempty"`
	// IPAM says which addresses the network has; left out, the daemon chooses.
	IPAM   DeclaredIPAM      `json:"ipam,omitzero"`
	Labels map[string]string `json:"labels,omitempty"`
	// Policies say who may reach the network's containers, and where these may connect to, by name.
	Policies map[string]DeclaredPolicy `json:"policies,omitempty"`
	// External declares only the policies of a network that already exists.
	External bool `json:"external,omitempty"`
	// HostAccess lets the processes of all hosts reach an overlay network.
	HostAccess bool `json:"host_access,omitempty"`
}

// DeclaredPolicy is a policy of a network. Its fields are as in PolicyRule.
type DeclaredPolicy struct {
	// To has the labels of the containers that are selected; left out, they are all of the network.
	To map[string]string `json:"to,omitempty"`
	// From are those who may reach them, as "app=web" or "10.0.0.0/8"; left out, it is nobody.
	From []string `json:"from,omitempty"`
	// Ports are those that they may reach, as "80/tcp"; left out, they are all.
	Ports  []string          `json:"ports,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	// Egress makes it an egress policy, which has no to, from or ports.
	Egress *EgressRule `json:"egress,omitempty"`
}

// EgressRule says where containers may connect to, on all their networks.
type EgressRule struct {
	// For has the labels of the containers that are restricted; left out, they are all of the network.
	For map[string]string `json:"for,omitempty"`
	// Allow are the destinations, as "*.example.org:443", "192.0.2.0/24:5432", "app=db", "network:backend,app=db", "service:web",
	// "lookup:_ldap._tcp.example.org" or "all:53/udp"; left out, there is none.
	Allow []string `json:"allow"`
	// Audit logs what the policy would drop, and drops nothing.
	Audit bool `json:"audit,omitempty"`
	// KeepOpen is how long the address of an allowed name stays open after the last DNS answer or packet, from "5m" to "720h"; left out, it is "5m".
	KeepOpen string `json:"keep_open,omitempty"`
}

// DeclaredIPAM says where the addresses of a network come from.
type DeclaredIPAM struct {
	// Driver empty is the built-in one.
	Driver string `json:"driver,omitempty"`
	// Config has one entry for each subnet.
	Config  []DeclaredSubnet  `json:"config,omitempty"`
	Options map[string]string `json:"options,omitempty"`
}

// DeclaredSubnet is a subnet of a network.
type DeclaredSubnet struct {
	Subnet netip.Prefix `json:"subnet"`
	// IPRange is the part that automatic addresses come from; left out, it is all of the subnet.
	IPRange netip.Prefix `json:"ip_range,omitzero"`
	// Gateway left out is the first address.
	Gateway netip.Addr `json:"gateway,omitzero"`
	// AuxAddresses are not given to containers. Their names are for people.
	AuxAddresses map[string]netip.Addr `json:"aux_addresses,omitempty"`
}

// DeclaredService is a service of a Declaration: one name and address for several containers.
type DeclaredService struct {
	// Network is the name of the one that the service is in.
	Network string `json:"network"`
	// Aliases are further names. Containers that have one are members, too.
	Aliases []string `json:"aliases,omitempty"`
	// IPv4Address and IPv6Address left out are any free ones.
	IPv4Address netip.Addr `json:"ipv4_address,omitzero"`
	IPv6Address netip.Addr `json:"ipv6_address,omitzero"`
	// HealthCheck, SessionAffinity and EndpointMode are as in BalancedServiceCreate.
	HealthCheck     string `json:"health_check,omitempty"`
	SessionAffinity string `json:"session_affinity,omitempty"`
	EndpointMode    string `json:"endpoint_mode,omitempty"`
	// NamedPorts are those that clients find by SRV records, as "http=80".
	NamedPorts []string `json:"named_ports,omitempty"`
	// Ports are published on all hosts, as "8080:80", or on those that PublishOn names.
	Ports     []string `json:"ports,omitempty"`
	PublishOn []string `json:"publish_on,omitempty"`
	// Floating makes the addresses of Ports floating addresses.
	Floating bool              `json:"floating,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
}

// DeclaredContainer is a container of a Declaration.
type DeclaredContainer struct {
	// Networks that the container is in, by name.
	Networks map[string]DeclaredAttachment `json:"networks"`
	// Labels are added to those that the container was started with, and apply in all its networks.
	Labels map[string]string `json:"labels,omitempty"`
	// Ports are published on this host through the network that has the container's default route, as "8080:80".
	Ports []string `json:"ports,omitempty"`
}

// DeclaredAttachment is the place of a container in a network.
type DeclaredAttachment struct {
	// Aliases are further names of the container in the network.
	Aliases []string `json:"aliases,omitempty"`
	// IPv4Address and IPv6Address left out are any free ones.
	IPv4Address netip.Addr `json:"ipv4_address,omitzero"`
	IPv6Address netip.Addr `json:"ipv6_address,omitzero"`
	// MACAddress left out is made from the IP address.
	MACAddress string `json:"mac_address,omitempty"`
	// Service is the name of the service that the container is a member of.
	Service string `json:"service,omitempty"`
	// Ports are published on this host, as "8080:80".
	Ports []string `json:"ports,omitempty"`
	// Priority decides which network gives the container's default route: the highest wins.
	Priority   int               `json:"priority,omitempty"`
	DriverOpts map[string]string `json:"driver_opts,omitempty"`
	Labels     map[string]string `json:"labels,omitempty"`
	// ServicePorts are published on all hosts for Service, as "8080:80".
	ServicePorts []string `json:"service_ports,omitempty"`
	// Links are aliases that only this container resolves, as "db:database".
	Links []string `json:"links,omitempty"`
}

// Apply is the body of POST /apply.
type Apply struct {
	// Owner names the declaration. What was declared under the name before, and is not any more, is deleted.
	Owner string `json:"owner"`
	// Add keeps what was declared under the name before and is not any more.
	Add bool `json:"add,omitempty"`
	Declaration
	// Places say in errors where something is declared, as "shop.yaml:3", by its path in the declaration: "networks/web",
	// "services/db", "containers/www/networks/web".
	Places map[string]string `json:"places,omitempty"`
	// ConfirmSeconds is after how long the daemon takes the declaration back, unless POST /apply/{owner}/confirm or another declaration of
	// the owner comes before. Zero is never.
	ConfirmSeconds float64 `json:"confirm_seconds,omitempty"`
	// Source is the absolute path of the declaration's file. It is recorded on the declared objects.
	Source string `json:"source,omitempty"`
	// DefaultOwner says that Owner was derived from a file's name. Then only objects with the same Source are deleted.
	DefaultOwner bool `json:"default_owner,omitempty"`
	// Keep lists omitted objects that are not deleted, as "networks/web", "networks/web/policies/db", "services/db" or "containers/www".
	Keep []string `json:"keep,omitempty"`
}

// ApplyReport is the answer of POST /apply.
type ApplyReport struct {
	// Steps are what was done, or is to be done. None means that all is as declared.
	Steps []ApplyStep `json:"steps"`
	// ConfirmUntil is when the declaration is taken back that was to be confirmed.
	ConfirmUntil time.Time `json:"confirm_until,omitzero"`
	// Warnings name likely mistakes, such as a selector that matches no container.
	Warnings []string `json:"warnings,omitempty"`
}

// ApplyStep is what becomes of one object.
type ApplyStep struct {
	// Action is "create", "change" or "delete".
	Action string `json:"action"`
	// Kind is "network", "service" or "container", and Network the name of the one that a service or a container is in.
	Kind    string `json:"kind"`
	Name    string `json:"name"`
	Network string `json:"network,omitempty"`
	// Details say what is changed, as "ports: 8080:80/tcp, now 8081:80/tcp".
	Details []string `json:"details,omitempty"`
	// Disruptive says that the step disconnects a container or removes a policy.
	Disruptive bool `json:"disruptive,omitempty"`
}
