package cnm

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// RemoteEndpoint is the record of an endpoint or service in the form that is shared with other hosts.
type RemoteEndpoint struct {
	Schema    int    `json:"schema"`
	Node      string `json:"node"`
	NetworkID string `json:"networkID"`
	Name      string `json:"name"`
	// Container is the ID of the endpoint's container. It is empty for endpoints learned through Swarm gossip.
	Container string `json:"container,omitempty"`
	// Names are the DNS names that resolve to Addresses; reverse lookups return the first. This field and the following
	// ones are empty while the endpoint is in no sandbox.
	Names     []string     `json:"names,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// MAC is the endpoint's MAC address. Frames for this address are tunnelled to the VTEP address in the Host field.
	MAC netstate.MAC `json:"mac,omitzero"`
	// Bits is the prefix length of the first address. It is set only for endpoints learned through Swarm gossip.
	Bits int `json:"-"`
	// Task identifies the endpoint's swarm service. It is set only for endpoints learned through Swarm gossip.
	Task *Task      `json:"-"`
	Host netip.Addr `json:"host,omitzero"`
	// Labels are the container's labels for policy matching; see [ShareLabels]. Endpoints learned through Swarm gossip have none.
	Labels map[string]string `json:"labels,omitempty"`
	// Listing is nil unless the endpoint's host serves the read-only Docker API.
	Listing *Listing `json:"listing,omitempty"`
	// Networks lists the names of the cluster networks that the container is attached to. It is empty for endpoints
	// learned through Swarm gossip.
	Networks []string `json:"networks,omitempty"`
	// Published is a sequence number that the endpoint's host assigns when it writes this record to the cluster store.
	// Other hosts use it to acknowledge the records that they have seen. It is zero for endpoints learned through
	// gossip.
	Published int64 `json:"published,omitzero"`
	// Service is true if this record describes a service rather than a container. The service's backends are the
	// endpoints whose Names field includes the service's name.
	Service bool `json:"service,omitempty"`
	// IngressPorts are the ports that all hosts publish for a service. That service is this endpoint if Service is true,
	// and otherwise the one named by MemberOf.
	IngressPorts []PortBinding `json:"ingressPorts,omitempty"`
	MemberOf     string        `json:"memberOf,omitempty"`
	// DNSRR is [Endpoint.DNSRR], for the service MemberOf.
	DNSRR bool `json:"dnsrr,omitempty"`
	// AllPorts is set in a record of release 0.10.0 or earlier whose IngressPorts leave out the ports that the service waits
	// for. Read both through [RemoteEndpoint.Ports].
	AllPorts   []PortBinding `json:"allPorts,omitempty"`
	PortClaims []PortClaim   `json:"portClaims,omitempty"`
	// Reached4 and Reached6 are true if the endpoint's host can forward external IPv4 or IPv6 traffic to it.
	Reached4 bool `json:"reached4,omitempty"`
	Reached6 bool `json:"reached6,omitempty"`
	// OtherPolicies is true for a backend whose published ports are also restricted by the policies of its other networks.
	// Other hosts may not know these policies.
	OtherPolicies bool `json:"otherPolicies,omitempty"`
	// Implied is true for a service that was created with its first backend and is deleted with its last.
	Implied bool `json:"implied,omitempty"`
	// Reservations is [Endpoint.Reservations].
	Reservations []Reservation `json:"reservations,omitempty"`
	// ServiceOptions is set if the endpoint is a service.
	ServiceOptions
	// Withheld holds, by service name, the reason why this endpoint is not a ready backend of that service.
	Withheld map[string]string `json:"withheld,omitempty"`
	// NotListening is [Named.NotListening].
	NotListening []string `json:"notListening,omitempty"`
	// Ended is true once a drain is over and the backend's open service connections must be closed.
	Ended bool `json:"ended,omitempty"`
	// Backend is true if the endpoint has aliases or belongs to a service. Other hosts must then detect quickly when
	// the endpoint's host fails.
	Backend bool `json:"backend,omitempty"`
	// Rights is a hash of the names and labels by which policies and services match the endpoint; see [RightsOf].
	Rights string `json:"rights,omitempty"`
	// ImageRights is the container's [EndingImageRights].
	ImageRights []ImageRight `json:"imageRights,omitempty"`
	// Unchecked is [RoutesOnOverlay] for the endpoint's container. The network gets no first policy while it is set.
	Unchecked bool `json:"unchecked,omitempty"`
	// Declared holds a service's creation time, labels and source file, which another host needs to take it over.
	Declared Declaration `json:"declared,omitzero"`
	// HostAccess is true if the endpoint connects a host's own processes to the network. It is deleted with the network.
	HostAccess bool `json:"hostAccess,omitempty"`
	// HandedOver is true if this service was transferred from another host to the host named in the Node field. The
	// receiving host may not have created its local record of the service yet.
	HandedOver bool `json:"handedOver,omitempty"`
}

// Declaration holds a service's metadata: its creation time, labels and source file.
type Declaration struct {
	Created time.Time         `json:"created,omitzero"`
	Labels  map[string]string `json:"labels,omitempty"`
	Source  string            `json:"source,omitempty"`
}

// ServiceRecord reconstructs the Endpoint record that the owning host keeps for this service.
func (p *RemoteEndpoint) ServiceRecord(n *Network, id string) *Endpoint {
	ep := &Endpoint{
		Schema: SchemaVersion, ID: id, Name: p.Name, NetworkID: n.ID, Created: p.Declared.Created, Labels: p.Declared.Labels, Source: p.Declared.Source,
		MyAliases: p.Names[min(1, len(p.Names)):], Balanced: true, Implied: p.Implied, ServiceOptions: p.ServiceOptions,
		IngressPorts: p.Ports(), PortClaims: p.PortClaims, Reservations: p.Reservations,
	}
	for _, address := range p.Addresses {
		switch pool := PoolOf(n, address); {
		case pool.ID == "":
		case address.Is4():
			ep.IPv4, ep.Pool4 = netip.PrefixFrom(address, pool.Prefix.Bits()), pool.ID
		default:
			ep.IPv6, ep.Pool6 = netip.PrefixFrom(address, pool.Prefix.Bits()), pool.ID
		}
	}
	return ep
}

// Publishes reports whether the endpoint publishes or keeps ports for a service. It may be nil.
func (p *RemoteEndpoint) Publishes() bool { return p != nil && len(p.Ports())+len(p.PortClaims) > 0 }

// PoolOf returns the network's pool that contains address, or the zero Pool if none does.
func PoolOf(n *Network, address netip.Addr) Pool {
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if subnet.Pool.Prefix.Contains(address) {
			return subnet.Pool
		}
	}
	return Pool{}
}

// Equal reports whether two endpoints look the same to other hosts.
func (p *RemoteEndpoint) Equal(o *RemoteEndpoint) bool {
	return p.Node == o.Node && p.Name == o.Name && p.MAC == o.MAC && p.Host == o.Host && p.Container == o.Container && p.Ended == o.Ended &&
		maps.Equal(p.Labels, o.Labels) && slices.Equal(p.Networks, o.Networks) && slices.Equal(p.Names, o.Names) && slices.Equal(p.Addresses, o.Addresses) &&
		p.Rights == o.Rights && p.Unchecked == o.Unchecked && p.HostAccess == o.HostAccess && p.Listing.Equal(o.Listing) && p.sameService(o) && p.sameBackend(o) && p.samePorts(o)
}

func (p *RemoteEndpoint) sameService(o *RemoteEndpoint) bool {
	return p.Service == o.Service && p.ServiceOptions.Equal(o.ServiceOptions) && p.HandedOver == o.HandedOver && SameReservations(p.Reservations, o.Reservations) &&
		p.Implied == o.Implied && p.Declared.Source == o.Declared.Source && maps.Equal(p.Declared.Labels, o.Declared.Labels)
}

func (p *RemoteEndpoint) samePorts(o *RemoteEndpoint) bool {
	return slices.Equal(p.IngressPorts, o.IngressPorts) && slices.Equal(p.AllPorts, o.AllPorts) && slices.Equal(p.PortClaims, o.PortClaims)
}

func (p *RemoteEndpoint) sameBackend(o *RemoteEndpoint) bool {
	return p.Backend == o.Backend && p.MemberOf == o.MemberOf && maps.Equal(p.Withheld, o.Withheld) && p.Reached4 == o.Reached4 && p.Reached6 == o.Reached6 &&
		p.OtherPolicies == o.OtherPolicies && slices.Equal(p.NotListening, o.NotListening) && p.DNSRR == o.DNSRR &&
		slices.Equal(p.ImageRights, o.ImageRights)
}
