package engine

import (
	"context"
	"maps"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	impl "github.com/docker/libnetwork/internal/engine"
)

// Policy restricts the traffic to or from the containers of a network that it selects by label.
type Policy struct {
	Name   string            // unique in the network
	To     map[string]string // selects the containers with all these labels; empty selects all
	From   []PolicyPeer      // the allowed sources; empty allows none
	Ports  []PolicyPorts     // the allowed ports; empty allows all
	Egress *Egress           // if not nil, the policy restricts outbound traffic instead
	Labels map[string]string // metadata of the policy itself
}

// PolicyPeer is a source that a policy allows. Exactly one field is set.
type PolicyPeer struct {
	Everybody bool              // any source
	Labels    map[string]string // the network's containers with all these labels
	Network   string            // the containers of the network with this name
	Prefix    netip.Prefix      // these source addresses
}

// PolicyPorts is the destination ports from Port to PortEnd of one protocol.
type PolicyPorts struct {
	Protocol      uint8 // an IANA number, such as TCP
	Port, PortEnd uint16
}

// Egress lists the destinations that an egress policy allows.
type Egress struct {
	Allow    []Destination // empty allows none
	Audit    bool          // report other traffic instead of refusing it
	KeepOpen time.Duration // how long an idle address of an allowed name stays allowed; zero means 5 minutes
}

// Destination is a target that an egress policy allows. Exactly one of the first five fields is set.
type Destination struct {
	Everything bool              // every address and name
	Prefix     netip.Prefix      // these addresses
	Name       string            // a DNS name, such as "example.org" or "*.example.org"
	Labels     map[string]string // the containers with all these labels
	Service    string            // the backends of this service
	Ports      PolicyPorts       // zero allows all
	Lookup     bool              // allows DNS queries for Name, but no connections
	Network    string            // the network of Labels or Service; empty means the policy's
}

// NewPolicy builds an ingress policy. It protects the containers with the labels in to, such as "app=db,tier=back", or all
// containers if to is empty. Each source is a set of labels, an address, a subnet, "network:NAME", "all" or "none". Ports are
// written as "5432/tcp", "8000-8100/udp" or "icmp". Without ports, the policy allows all of them.
func NewPolicy(name, to string, from []string, ports ...string) (Policy, error) {
	p, err := impl.NewPolicy(name, to, from, ports...)
	return exportPolicy(p), err
}

// NewEgressPolicy builds an egress policy. It restricts the containers with the labels in selector, or all containers if
// that is empty. Each destination is a DNS name, a wildcard such as "*.example.org", an address, a subnet, labels,
// "service:NAME", "lookup:NAME" or "all". Ports may follow, as in "example.org:443" or "192.0.2.1:53/udp".
func NewEgressPolicy(name, selector string, allow ...string) (Policy, error) {
	p, err := impl.NewEgressPolicy(name, selector, allow...)
	return exportPolicy(p), err
}

// CreatePolicy adds a policy to a network on all hosts. This host enforces it once the call returns. Established
// connections stay open.
func (e *Engine) CreatePolicy(ctx context.Context, n *Network, draft Policy) error {
	return e.impl.CreatePolicy(ctx, e.findNetwork(n), importPolicy(draft))
}

// DeletePolicy removes a policy from a network on all hosts.
func (e *Engine) DeletePolicy(ctx context.Context, n *Network, name string) error {
	return e.impl.DeletePolicy(ctx, e.findNetwork(n), name)
}

func exportPolicy(r cnm.Policy) Policy {
	p := Policy{
		Name: r.Name, To: maps.Clone(r.To), Labels: maps.Clone(r.Labels),
		Ports: convertAll(r.Ports, func(ports cnm.PolicyPorts) PolicyPorts { return PolicyPorts(ports) }),
		From: convertAll(r.From, func(peer cnm.PolicyPeer) PolicyPeer {
			peer.Labels = maps.Clone(peer.Labels)
			return PolicyPeer(peer)
		}),
	}

	if e := r.Egress; e != nil {
		p.Egress = &Egress{Allow: convertAll(e.Allow, exportDestination), Audit: e.Audit, KeepOpen: e.KeepOpen}
	}
	return p
}

func importPolicy(p Policy) cnm.Policy {
	r := cnm.Policy{
		Name: p.Name, To: maps.Clone(p.To), Labels: maps.Clone(p.Labels),
		Ports: convertAll(p.Ports, func(ports PolicyPorts) cnm.PolicyPorts { return cnm.PolicyPorts(ports) }),
		From: convertAll(p.From, func(peer PolicyPeer) cnm.PolicyPeer {
			peer.Labels = maps.Clone(peer.Labels)
			return cnm.PolicyPeer(peer)
		}),
	}

	if e := p.Egress; e != nil {
		r.Egress = &cnm.Egress{Allow: convertAll(e.Allow, importDestination), Audit: e.Audit, KeepOpen: e.KeepOpen}
	}
	return r
}

// String returns the destination in the syntax of [NewEgressPolicy].
func (d Destination) String() string { return importDestination(d).String() }

func exportDestination(d cnm.Destination) Destination {
	return Destination{
		Everything: d.Everything, Prefix: d.Prefix, Name: d.Name, Labels: maps.Clone(d.Labels), Service: d.Service,
		Ports: PolicyPorts(d.Ports), Lookup: d.Lookup, Network: d.Network,
	}
}

func importDestination(d Destination) cnm.Destination {
	return cnm.Destination{
		Everything: d.Everything, Prefix: d.Prefix, Name: d.Name, Labels: maps.Clone(d.Labels), Service: d.Service,
		Ports: cnm.PolicyPorts(d.Ports), Lookup: d.Lookup, Network: d.Network,
	}
}
