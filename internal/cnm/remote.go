package cnm

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// Remote is the record of an endpoint or a service as other hosts know it.
type Remote struct {
	Schema    int    `json:"schema"`
	Node      string `json:"node"`
	NetworkID string `json:"networkID"`
	Name      string `json:"name"`
	// Container is the id of the container that the endpoint is in. Gossip does not tell it.
	Container string `json:"container,omitempty"`
	// The fields below are empty while the endpoint is in no sandbox. Names are what its
	// addresses are called, the first one in reverse too.
	Names     []string     `json:"names,omitempty"`
	Addresses []netip.Addr `json:"addresses,omitempty"`
	// MAC and Host lead frames to the endpoint: Host is the address at which its host takes those of tunnels.
	MAC netstate.MAC `json:"mac,omitzero"`
	// Bits is the length of the subnet that the first address is in, and Task says which service of a cluster's manager the
	// endpoint is a task of. Only gossip tells them.
	Bits int        `json:"-"`
	Task *Task      `json:"-"`
	Host netip.Addr `json:"host,omitzero"`
	// Labels are those by which policies know the container. Gossip does not tell them.
	Labels map[string]string `json:"labels,omitempty"`
	// Networks are the names of the networks of several hosts that the container is in. Gossip does not tell them.
	Networks []string `json:"networks,omitempty"`
	// Published grows with each endpoint that the host publishes, so that others can say which ones they know.
	// Gossip leaves it at zero.
	Published int64 `json:"published,omitzero"`
	// Service says that the endpoint is a service, whose members are the endpoints that have its name among Names.
	Service bool `json:"service,omitempty"`
	// IngressPorts are published on all hosts, for the service that the endpoint is, or for its service MemberOf.
	IngressPorts []PortBinding `json:"ingressPorts,omitempty"`
	MemberOf     string        `json:"memberOf,omitempty"`
	// Reached4 and Reached6 say that its host can lead packets from outside to it.
	Reached4 bool `json:"reached4,omitempty"`
	Reached6 bool `json:"reached6,omitempty"`
	// Implied says that the service came with its first member, and goes with its last.
	Implied bool `json:"implied,omitempty"`
	// ServiceOptions are those of the service.
	ServiceOptions
	// Withheld has the names that the endpoint would have as a member of services, but gets no new connections by, with the reasons.
	Withheld map[string]string `json:"withheld,omitempty"`
	// Ended says that open connections to the endpoint by services are to end.
	Ended bool `json:"ended,omitempty"`
	// Backend says that it has aliases or a service, so that others need to know quickly when its host is down.
	Backend bool `json:"backend,omitempty"`
	// Rights is its RightsOf.
	Rights string `json:"rights,omitempty"`
	// Declared has what else a host needs to take a service over.
	Declared Declaration `json:"declared,omitzero"`
	// HostAccess says that it is its host's own, and is deleted with the network.
	HostAccess bool `json:"hostAccess,omitempty"`
	// HandedOver says that Node has been given the service, and may have no record of it yet.
	HandedOver bool `json:"handedOver,omitempty"`
}

// Declaration is what the user gave a service, beside its options.
type Declaration struct {
	Created time.Time         `json:"created,omitzero"`
	Labels  map[string]string `json:"labels,omitempty"`
	Source  string            `json:"source,omitempty"`
}

// ServiceRecord returns the endpoint of a service, as the host that it is on has it.
func (p *Remote) ServiceRecord(n *Network, id string) *Endpoint {
	ep := &Endpoint{
		Schema: SchemaVersion, ID: id, Name: p.Name, NetworkID: n.ID, Created: p.Declared.Created, Labels: p.Declared.Labels, Source: p.Declared.Source,
		MyAliases: p.Names[min(1, len(p.Names)):], Balanced: true, Implied: p.Implied, ServiceOptions: p.ServiceOptions, IngressPorts: p.IngressPorts,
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

// PoolOf returns the network's pool that has an address; the zero Pool if none does.
func PoolOf(n *Network, address netip.Addr) Pool {
	for _, subnet := range slices.Concat(n.Subnets4, n.Subnets6) {
		if subnet.Pool.Prefix.Contains(address) {
			return subnet.Pool
		}
	}
	return Pool{}
}

// Equal reports whether two endpoints look the same to other hosts.
func (p *Remote) Equal(o *Remote) bool {
	return p.Node == o.Node && p.Name == o.Name && p.MAC == o.MAC && p.Host == o.Host && p.Container == o.Container && p.Ended == o.Ended &&
		maps.Equal(p.Labels, o.Labels) && slices.Equal(p.Networks, o.Networks) && slices.Equal(p.Names, o.Names) && slices.Equal(p.Addresses, o.Addresses) &&
		p.Rights == o.Rights && p.HostAccess == o.HostAccess && p.sameService(o) && p.sameBackend(o)
}

func (p *Remote) sameService(o *Remote) bool {
	return p.Service == o.Service && p.ServiceOptions.Equal(o.ServiceOptions) && slices.Equal(p.IngressPorts, o.IngressPorts) && p.HandedOver == o.HandedOver &&
		p.Implied == o.Implied && p.Declared.Source == o.Declared.Source && maps.Equal(p.Declared.Labels, o.Declared.Labels)
}

func (p *Remote) sameBackend(o *Remote) bool {
	return p.Backend == o.Backend && p.MemberOf == o.MemberOf && maps.Equal(p.Withheld, o.Withheld) && p.Reached4 == o.Reached4 && p.Reached6 == o.Reached6
}
