package cnm

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// SchemaVersion is the version of the JSON form of the records below. A reader
// refuses a record whose version is higher than it knows.
//
//   - 1 kept what drivers of this program compute: Parts and Intents.
//   - 2 kept requests and what was allocated for them, and the answers of plugins.
//   - 3 says in one word what kind of namespace a sandbox has.
const SchemaVersion = 3

// Scope says whether a network is on one host or on several.
type Scope string

// Scopes of networks.
const (
	// Local networks live on one host.
	Local Scope = "local"
	// Global networks span the hosts of a cluster.
	Global Scope = "global"
)

// Network is the record of a network.
type Network struct {
	Schema int `json:"schema"`
	// ID is stable for the network's life: 64 hexadecimal digits, or what the
	// caller chose.
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Driver  string    `json:"driver"`
	Scope   Scope     `json:"scope"`
	Created time.Time `json:"created"`
	// Labels belong to the user; nothing here interprets them.
	Labels map[string]string `json:"labels,omitempty"`
	// Options are the driver's, as text, checked by the driver.
	Options map[string]string `json:"options,omitempty"`

	EnableIPv4 bool `json:"enableIPv4"`
	EnableIPv6 bool `json:"enableIPv6,omitempty"`
	// Internal networks have no connection to the outside.
	Internal bool `json:"internal,omitempty"`
	// DNS are the name servers that containers ask which were given none of their own.
	DNS        []string `json:"dns,omitempty"`
	Attachable bool     `json:"attachable,omitempty"`
	// HostAccess lets the processes of all hosts reach the containers and VIPs of an overlay network.
	HostAccess bool `json:"hostAccess,omitempty"`
	// Ingress says that the network carries connections to the published ports of a manager's cluster. BalancerIP is the
	// address that the manager keeps for this host's load balancer; only an Ingress network uses it.
	Ingress    bool       `json:"ingress,omitempty"`
	BalancerIP netip.Addr `json:"balancerIP,omitzero"`
	// Dynamic networks are those that the manager of a cluster has made. It also chooses the addresses there.
	Dynamic bool `json:"dynamic,omitempty"`
	// Temporary networks are deleted when the next engine opens the records, unless containers are there.
	Temporary bool `json:"temporary,omitempty"`
	// ConfigOnly networks have settings that others take over, and nothing in the kernel. ConfigFrom is the name of the
	// one that this network's settings are from; empty if they are its own.
	ConfigOnly bool   `json:"configOnly,omitempty"`
	ConfigFrom string `json:"configFrom,omitempty"`
	// IPv6FromMAC puts the MAC address of an endpoint into the last 48 bits of its IPv6 address, unless that was chosen.
	IPv6FromMAC bool `json:"ipv6FromMAC,omitempty"`

	// TunnelID is the number by which the network's hosts tell its frames from others (the VXLAN network
	// identifier of RFC 7348); zero for networks without a tunnel.
	TunnelID int `json:"tunnelID,omitempty"`

	// Policies say who may reach the network's containers, sorted by name.
	Policies []Policy `json:"policies,omitempty"`
	// PolicyRevision grows with each change of them, of Source or of HostAccess.
	PolicyRevision int `json:"policyRevision,omitempty"`
	// Source is the absolute path of the file that declared the object, if there is one.
	Source string `json:"source,omitempty"`

	// IPAM is what was asked for; Subnets4 and Subnets6 are what was allocated.
	IPAM     IPAMConfig `json:"ipam"`
	Subnets4 []Subnet   `json:"subnets4,omitempty"`
	Subnets6 []Subnet   `json:"subnets6,omitempty"`
}

// IPAMConfig is what the creator of a network asked of address management.
type IPAMConfig struct {
	Driver       string            `json:"driver"`
	AddressSpace string            `json:"addressSpace,omitempty"`
	Options      map[string]string `json:"options,omitempty"`
	IPv4         []PoolConfig      `json:"ipv4,omitempty"`
	IPv6         []PoolConfig      `json:"ipv6,omitempty"`
}

// PoolConfig asks for one pool; zero values leave the choice to the IPAM.
type PoolConfig struct {
	Pool    netip.Prefix          `json:"pool,omitzero"`
	SubPool netip.Prefix          `json:"subPool,omitzero"`
	Gateway netip.Addr            `json:"gateway,omitzero"`
	Aux     map[string]netip.Addr `json:"aux,omitempty"`
}

// Subnet is a pool allocated to a network.
type Subnet struct {
	Pool Pool `json:"pool"`
	// Gateway is the gateway's address with the subnet's length; zero if none.
	Gateway netip.Prefix `json:"gateway,omitzero"`
	// Host is the host's own address in the subnet, with its length; zero if it has none,
	// or only that of the gateway.
	Host netip.Prefix `json:"host,omitzero"`
	// Aux are addresses kept away from endpoints, by the name the user gave.
	Aux map[string]netip.Addr `json:"aux,omitempty"`
}

// Plan is what a driver requires for a network before it has addresses. The zero Plan is a
// network of this host that has subnets, each with a gateway, which the address manager
// chooses unless the user did.
type Plan struct {
	// NoAddresses says that networks of the driver have no subnets.
	NoAddresses bool
	// NoGateway4 and NoGateway6 take one of the family only if the user names it.
	NoGateway4, NoGateway6 bool
	// Host takes an address for the host, Subnet.Host.
	Host bool
	// Internal says that the network is internal, whatever the user said.
	Internal bool
	// Single says that the driver has one network at most, which cannot be deleted.
	Single bool
	// Spans says that the network can be on several hosts, whose parent links are on one
	// segment.
	Spans bool
	// Tunnel says that the network is always on several hosts, which reach each other by a tunnel. TunnelID is
	// its number if the user has chosen one.
	Tunnel   bool
	TunnelID int
	// Encrypted says that nobody on the way can read what the hosts send each other, or send in their name.
	Encrypted bool
	// Channeled says the same of a network of a cluster's manager, whose hosts use IPsec with the manager's keys.
	Channeled bool
	// Segment is where the endpoints are with machines outside of the host, whose DHCP server may have addresses for
	// them; zero if there is none.
	Segment Segment
	// Multicast sends what is for all containers, or for a group of them, to each host of the network.
	Multicast bool
	// DirectReturn says that load balancers of other hosts send packets to tasks with the service's address as it is.
	DirectReturn bool
}

// Endpoint is the record of an endpoint: a place in a network that one sandbox at
// a time can take.
type Endpoint struct {
	Schema    int       `json:"schema"`
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	NetworkID string    `json:"networkID"`
	Created   time.Time `json:"created"`
	// Labels belong to the user; nothing here interprets them.
	Labels map[string]string `json:"labels,omitempty"`
	// Source is the absolute path of the file that declared the object, if there is one.
	Source string `json:"source,omitempty"`
	// SandboxID is empty while the endpoint is in no sandbox.
	SandboxID string `json:"sandboxID,omitempty"`

	// MAC is zero when the driver's links have none of their own.
	MAC netstate.MAC `json:"mac,omitzero"`
	// MACFromIP derives the MAC address from the IP address if none was chosen: the next
	// endpoint with the same IP address has the same MAC address, and neighbours need no
	// announcement.
	MACFromIP bool `json:"macFromIP,omitempty"`
	// IPv4 and IPv6 hold the address with the subnet's length; zero if none. Pool4
	// and Pool6 are the ids of the pools they came from.
	IPv4  netip.Prefix `json:"ipv4,omitzero"`
	IPv6  netip.Prefix `json:"ipv6,omitzero"`
	Pool4 string       `json:"pool4,omitempty"`
	Pool6 string       `json:"pool6,omitempty"`
	// Lease is what IPv4 is lent by; nil if it belongs to the host.
	Lease *Lease `json:"lease,omitempty"`
	// LinkLocal are further addresses, from 169.254.0.0/16 or fe80::/10.
	LinkLocal []netip.Prefix `json:"linkLocal,omitempty"`
	// Options are the driver's, as text, checked by the driver.
	Options map[string]string `json:"options,omitempty"`
	// IPAMOptions went to the IPAM with the request for the addresses.
	IPAMOptions map[string]string `json:"ipamOptions,omitempty"`

	// Anonymous endpoints have no name in name resolution.
	Anonymous bool `json:"anonymous,omitempty"`
	// Yielded says that an endpoint on another host has taken the name, which this one no longer answers to.
	Yielded bool `json:"yielded,omitempty"`
	// DisableResolution keeps the sandbox without the embedded resolver.
	DisableResolution bool `json:"disableResolution,omitempty"`
	// Aliases map what this sandbox calls another endpoint to that one's name.
	Aliases map[string]string `json:"aliases,omitempty"`
	// MyAliases are further names of this endpoint, for the whole network.
	MyAliases []string `json:"myAliases,omitempty"`
	// Service is the name of the service in the network that the endpoint is a member of; empty if none.
	Service string `json:"service,omitempty"`
	// Task is for endpoints in Dynamic networks; nil if the endpoint is no task of a service.
	Task *Task `json:"task,omitempty"`
	// Balanced says that the endpoint is a service: it is never in a sandbox, and what containers send to its addresses
	// goes to its members, which are those that have its name as Service or among MyAliases. One that is Implied came with its
	// first member, and goes with its last.
	Balanced bool `json:"balanced,omitempty"`
	Implied  bool `json:"implied,omitempty"`
	// IngressPorts are published on all hosts, for the service that the endpoint is, or that it is a member of.
	IngressPorts []PortBinding `json:"ingressPorts,omitempty"`
	// ServiceOptions are those of a service, and Membership is of the members.
	ServiceOptions
	Membership
	DNS          []string      `json:"dns,omitempty"`
	ExposedPorts []Port        `json:"exposedPorts,omitempty"`
	PortBindings []PortBinding `json:"portBindings,omitempty"`

	// The fields below are set when the endpoint joins a sandbox, and cleared when it leaves.

	// Interface is the interface's name in the sandbox; empty if there is none. The
	// core proposes one before the driver's Attach, which may change it.
	Interface string `json:"interface,omitempty"`
	// Gateway4 and Gateway6 are set by the driver's Attach: next hops that this
	// endpoint offers for the sandbox's default routes. The unspecified address means
	// that everything is on the link.
	Gateway4 netip.Addr `json:"gateway4,omitzero"`
	Gateway6 netip.Addr `json:"gateway6,omitzero"`
	// SeeksGateway says that the network has no way out of its own: a sandbox that has no
	// gateway then gets one through the default gateway network.
	SeeksGateway bool `json:"seeksGateway,omitempty"`
	// Routes are further routes of the endpoint, which a plugin named.
	Routes []StaticRoute `json:"routes,omitempty"`
	// Priority decides which endpoint gives the default route: the highest wins.
	Priority int `json:"priority,omitempty"`
	// Order numbers the joins of a sandbox, first is 1.
	Order int `json:"order,omitempty"`
	// Published are the ports that are published through this endpoint, with the host's
	// ports as they were reserved.
	Published []PortBinding `json:"published,omitempty"`
	// Answer are the parts that follow from a plugin's answer, which cannot be requested
	// again.
	Answer []netstate.Part `json:"parts,omitempty"`
}

// MemberOf returns the names of the services that the endpoint is a member of, as far as the network has them.
func (e *Endpoint) MemberOf() []string {
	if e.Service == "" {
		return e.MyAliases
	}
	return append(slices.Clip(e.MyAliases), e.Service)
}

// StaticRoute is a route in the sandbox through an endpoint's interface.
type StaticRoute struct {
	Destination netip.Prefix `json:"destination"`
	// NextHop zero means that the destination is on the link.
	NextHop netip.Addr `json:"nextHop,omitzero"`
}

// Port is a transport port of a container.
type Port struct {
	Protocol uint8  `json:"protocol"` // IANA protocol number
	Port     uint16 `json:"port"`
}

// PortBinding publishes a container's port on the host, or several ports in a row.
type PortBinding struct {
	Protocol uint8  `json:"protocol"` // IANA protocol number
	Port     uint16 `json:"port"`
	// PortEnd, if it is not zero, ends a range of the container's ports, which are
	// published at as many ports of the host in a row, from HostPort on.
	PortEnd uint16 `json:"portEnd,omitempty"`
	// IP zero means the endpoint's own address.
	IP netip.Addr `json:"ip,omitzero"`
	// HostIP zero means the default binding address.
	HostIP netip.Addr `json:"hostIP,omitzero"`
	// HostPort zero means any free port. HostPortEnd, if it is not zero, ends a range of
	// which one free port is taken, for a single port of the container.
	HostPort    uint16 `json:"hostPort,omitempty"`
	HostPortEnd uint16 `json:"hostPortEnd,omitempty"`
	// Sandbox says, in published bindings, that the sandbox requested the port, and not the
	// endpoint.
	Sandbox bool `json:"sandbox,omitempty"`
	// Proxy says, in published bindings, that a userland proxy serves the port where the
	// kernel does not.
	Proxy bool `json:"proxy,omitempty"`
	// Held says that the program which asks binds the host's port itself, so that no socket of
	// ours may hold it.
	Held bool `json:"held,omitempty"`
	// Floating makes HostIP of a service's port a floating address, which one live host on its segment holds.
	Floating bool `json:"floating,omitempty"`
}

// Count is how many ports of the container the binding is for.
func (b PortBinding) Count() int {
	if b.PortEnd < b.Port {
		return 1
	}
	return int(b.PortEnd) - int(b.Port) + 1
}

// HostPorts returns the host ports of a binding whose HostPort is set.
func (b PortBinding) HostPorts() netstate.PortRange {
	return netstate.PortRange{First: b.HostPort, Last: b.HostPort + uint16(b.Count()-1)}
}

// Slice returns count ports of a service's binding, from an offset into its range on.
func (b PortBinding) Slice(offset, count int) PortBinding {
	b.Port, b.PortEnd, b.HostPort = b.Port+uint16(offset), 0, b.HostPort+uint16(offset)
	if count > 1 {
		b.PortEnd = b.Port + uint16(count-1)
	}
	return b
}

// Sandbox is the record of a container's network stack.
type Sandbox struct {
	Schema      int       `json:"schema"`
	ID          string    `json:"id"`
	ContainerID string    `json:"containerID"`
	Created     time.Time `json:"created"`
	Namespace   Namespace `json:"namespace,omitzero"`
	// FlatNamespace is for programs of the first release. Use Namespace.
	FlatNamespace `json:"-"`
	// Ingress says that the sandbox is the host's load balancer in an Ingress network.
	Ingress bool `json:"ingress,omitempty"`
	// Access is set by the engine, for host access and WireGuard peers.
	Access Access `json:"access,omitzero"`

	Hostname   string `json:"hostname,omitempty"`
	Domainname string `json:"domainname,omitempty"`
	// The paths of the two files, and of what they start from (empty: the host's).
	HostsPath            string         `json:"hostsPath,omitempty"`
	OriginHostsPath      string         `json:"originHostsPath,omitempty"`
	ResolvConfPath       string         `json:"resolvConfPath,omitempty"`
	OriginResolvConfPath string         `json:"originResolvConfPath,omitempty"`
	ExtraHosts           []HostEntry    `json:"extraHosts,omitempty"`
	ParentUpdates        []ParentUpdate `json:"parentUpdates,omitempty"`
	DNS                  []string       `json:"dns,omitempty"`
	DNSSearch            []string       `json:"dnsSearch,omitempty"`
	DNSOptions           []string       `json:"dnsOptions,omitempty"`
	ExposedPorts         []Port         `json:"exposedPorts,omitempty"`
	PortBindings         []PortBinding  `json:"portBindings,omitempty"`
	// Labels are the caller's own, in JSON types.
	Labels map[string]any `json:"labels,omitempty"`
	// Additions say which of Labels and PortBindings come from declarations.
	Additions []Addition `json:"additions,omitempty"`
	// Runtime is what Docker or podman reports about the container.
	Runtime Runtime `json:"runtime,omitzero"`
}

// Namespace is the network namespace of a sandbox. The zero Namespace is one that is to be made.
type Namespace struct {
	Kind NamespaceKind `json:"kind,omitempty"`
	// Path is where its file is; empty for the host's. For a Handover it is no more than a
	// name.
	Path string `json:"path,omitempty"`
	// Identity distinguishes a Given namespace from another that is at its path later, after a
	// boot or where the path names a process; empty if that is not known.
	Identity string `json:"identity,omitempty"`
}

// NamespaceKind says how a namespace was made and which program removes it.
type NamespaceKind string

// Kinds of namespace.
const (
	// Own namespaces are made, pinned and removed with their sandbox.
	Own NamespaceKind = ""
	// Awaited ones are made by a runtime, which names them later; nothing is done until then.
	Awaited NamespaceKind = "awaited"
	// Bound ones were awaited, and are pinned at a path of ours, which is removed with the
	// sandbox.
	Bound NamespaceKind = "bound"
	// Given ones stay at the path that their creator chose. The creator also removes them, and
	// the files of the container.
	Given NamespaceKind = "given"
	// HostNamespace is the host's own.
	HostNamespace NamespaceKind = "host"
	// Handover is for interfaces that another engine takes from the host to where they belong,
	// and gives their addresses.
	Handover NamespaceKind = "handover"
	// NoNamespace is for systems other than Linux, where a sandbox is only a record. Path is the container's ID.
	NoNamespace NamespaceKind = "none"
)

// Entered reports whether work is done inside the namespace now.
func (n Namespace) Entered() bool { return n.Kind == Own || n.Kind == Bound || n.Kind == Given }

// Pinned reports whether the namespace's path is ours to remove.
func (n Namespace) Pinned() bool { return n.Kind == Own || n.Kind == Bound }

// HostEntry is a line of a hosts file.
type HostEntry struct {
	Name string `json:"name"`
	IP   string `json:"ip"`
}

// ParentUpdate asks that another container's hosts file name this one.
type ParentUpdate struct {
	ContainerID string `json:"containerID"`
	Name        string `json:"name"`
	IP          string `json:"ip"`
}

// NameOfContainer is what a container is called by its id: a long hexadecimal number by its first 12 digits, any other
// id as it is.
func NameOfContainer(id string) string {
	const short, longestLabel = 12, 63 // of a name in DNS: RFC 1035 section 2.3.4
	if len(id) > longestLabel || strings.Trim(id, "0123456789abcdef") == "" {
		return id[:min(short, len(id))]
	}
	return id
}
