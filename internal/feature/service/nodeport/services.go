package nodeport

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// service is a service that has published ports, with its backends.
type service struct {
	network *cnm.Network
	name    string
	ports   []cnm.PortBinding
	// names are the name and aliases that select the backends.
	names    []string
	affinity bool
	// local is true if every record that publishes the service's ports has PublishLocal set.
	local bool
	// claims are those of all the service's records, on any host.
	claims []cnm.PortClaim
	// records are this host's records of the service, and of the backends that publish its ports.
	records []*cnm.Endpoint
	// hosts selects the hosts on which the service's ports are published.
	hosts cnm.EntryHosts
	// isAway is true if its project does not use this host, which then neither publishes its ports nor has a backend.
	isAway bool
	// members are all backends, ready or not, sorted by ID.
	members []member
	// ownPorts has the host ports that the backends on this host publish by themselves.
	ownPorts []cnm.PortBinding
	// portsOf holds the ports that lead to each backend, by its ID. If it is nil, all ports lead to all backends.
	portsOf map[string][]cnm.PortBinding
}

// narrowToPort returns the service with only the backends that receive traffic from the given host port. It returns a
// copy if it omits a backend, and s itself otherwise.
func (s *service) narrowToPort(key portKey) *service {
	covers := func(b cnm.PortBinding) bool {
		return b.Protocol == key.protocol && floatingAddress(b) == key.floating && b.HostPorts().Contains(key.port)
	}
	excluded := func(m member) bool { return !slices.ContainsFunc(s.portsOf[m.id], covers) }
	if s.portsOf == nil || !slices.ContainsFunc(s.members, excluded) {
		return s
	}

	narrowed := *s
	narrowed.members = slices.DeleteFunc(slices.Clone(s.members), excluded)
	return &narrowed
}

func (s service) compare(o service) int {
	return cmp.Or(cmp.Compare(s.network.ID, o.network.ID), cmp.Compare(s.name, o.name))
}

// member is one backend of a published service.
type member struct {
	id string
	// host is the engine ID of the backend's host; empty for this host.
	host string
	// reached reports, per address family, whether external traffic can reach the backend.
	reached [2]bool
	// targets holds, per address family, the address of a local backend to forward to.
	targets [2]netip.Addr
	// endpoint is the record of a local backend; nil for a remote one.
	endpoint *cnm.Endpoint
	rank     cnm.Rank
	// down is true if the backend's host is unreachable. Its UDP flows then move, but its TCP connections stay open. lost is
	// true if the host has been unreachable for so long that these are reset. drained is true once a drain has finished.
	down, lost, drained bool
}

// Indexes of IPv4 and IPv6 in per-family arrays.
const four, six = 0, 1

// PublishedPorts returns the ports that services and their backends publish, by the name of the service.
func PublishedPorts(n *cnm.Network, endpoints []*cnm.Endpoint, places cnm.Remotes) map[string][]cnm.PortBinding {
	ports := make(map[string][]cnm.PortBinding)
	for _, s := range declared(n, endpoints, places) {
		if len(s.ports) > 0 {
			ports[s.name] = s.ports
		}
	}
	return ports
}

// declared returns the services of a network that publish or keep ports, without their backends.
func declared(n *cnm.Network, endpoints []*cnm.Endpoint, places cnm.Remotes) (out []service) {
	byName, own := make(map[string]*service), make(map[string]bool)
	add := func(name string, ports []cnm.PortBinding, claims []cnm.PortClaim, local bool) {
		if len(ports)+len(claims) == 0 {
			return
		}
		ports = n.BindServicePorts(ports)
		if byName[name] == nil {
			byName[name] = &service{network: n, name: name, local: true}
		}
		if len(claims) == 0 { // an earlier release wrote the record
			claims = claimsOn(ports, 0)
		}
		s := byName[name]
		s.ports, s.claims = append(s.ports, ports...), append(s.claims, claims...)
		s.local = s.local && (local || len(ports) == 0)
	}
	endpoints = slices.DeleteFunc(slices.Clone(endpoints), func(ep *cnm.Endpoint) bool { return !ep.Balanced && !declares(ep) })
	for _, ep := range endpoints {
		own[ep.ID] = true
		add(serviceOf(ep), ep.IngressPorts, ep.PortClaims, ep.PublishLocal)
	}
	for id, p := range places.All() {
		switch {
		case own[id]: // a service that is moving to or from this host
		case p.Service:
			add(p.Name, p.Ports(), p.PortClaims, false)
		default:
			add(p.MemberOf, p.Ports(), p.PortClaims, false)
		}
	}
	for _, ep := range endpoints {
		if s := byName[serviceOf(ep)]; s != nil {
			s.records = append(s.records, ep)
		}
	}
	for _, s := range byName {
		s.ports, s.claims = distinct(s.ports), distinct(s.claims)
		s.local = s.local && len(s.ports) > 0
		slices.SortFunc(s.ports, func(a, b cnm.PortBinding) int {
			return cmp.Or(cmp.Compare(a.HostPort, b.HostPort), cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Port, b.Port), a.HostIP.Compare(b.HostIP))
		})
		out = append(out, *s)
	}
	return out
}

// distinct removes repeated elements from a slice.
func distinct[T comparable](all []T) []T {
	seen := make(map[T]bool)
	return slices.DeleteFunc(all, func(one T) bool {
		repeated := seen[one]
		seen[one] = true
		return repeated
	})
}

// readServices returns a network's services that have published ports. known is false while the other hosts' endpoints
// are unknown.
func (f *Feature) readServices(v *cnm.View, n *cnm.Network) (out []service, known bool) {
	if n.Ingress {
		return f.readSwarm(v, n)
	}
	if n.Scope == cnm.Global && v.Elsewhere(n.ID) == nil {
		return nil, false
	}

	out = declared(n, v.EndpointsOf(n.ID), cnm.PublishersOf(v, n.ID))
	if len(out) == 0 {
		return nil, true
	}

	directory := cnm.DirectoryOf(v, n.ID)
	remotes := cnm.RemotesOf(v, n.ID)
	for i := range out {
		s := &out[i]

		// Use the directory's entry only if s.name is its main name, not an alias. There may be no entry yet, because a
		// backend can publish a port before its service exists.
		entry := cnm.Named{Names: []string{s.name}}
		if found := directory.Service(s.name); found.Names[0] == s.name {
			entry = found
		}
		s.names = entry.Names
		s.hosts = cnm.EntryHostsOf(entry.IngressHosts, entry.Reservations)
		s.affinity = entry.Affinity
		s.portsOf = cnm.PortsByBackend(v, n.ID, entry)

		for _, backend := range directory.Backends(entry) {
			if s.local && backend.Host != "" { // its host does not know the ports
				continue
			}
			m := f.member(v, backend.Named, remotes.Get(backend.ID))
			m.rank = cnm.RankOf(backend, entry.PreferLocal)
			s.members = append(s.members, m)
			if m.endpoint != nil {
				s.ownPorts = append(s.ownPorts, listOwnPorts(v, m.endpoint.SandboxID)...)
			}
		}
		slices.SortFunc(s.members, func(a, b member) int { return cmp.Compare(a.id, b.id) })

		hasBackendHere := slices.ContainsFunc(s.members, func(m member) bool { return m.host == "" })
		s.isAway = len(s.hosts.IDs) > 0 && !slices.Contains(s.hosts.IDs, v.Self().ID) && !hasBackendHere
	}
	return out, true
}

// readSwarm returns the services of a swarm's ingress network. Each returned service has one backend: this host's load
// balancer.
func (f *Feature) readSwarm(v *cnm.View, n *cnm.Network) (out []service, known bool) {
	mesh := cnm.RoutingMeshOf(v, n.ID)
	if mesh == nil {
		return nil, false
	}
	balancer := member{id: mesh.SandboxID, rank: cnm.RankReady}
	balancer.targets[four], _ = f.Drivers.Reached(v, mesh.SandboxID)
	balancer.reached[four] = balancer.targets[four].IsValid()
	for name, ports := range mesh.Ports {
		s := service{network: n, name: name, members: []member{balancer}}
		for _, p := range ports {
			s.ports = append(s.ports, cnm.PortBinding{Protocol: p.Protocol, Port: p.Target, HostPort: p.Published})
		}
		s.claims = claimsOn(s.ports, 0)
		out = append(out, s)
	}
	return out, true
}

// member returns the description of a backend. The "elsewhere" parameter is the record of a backend on another host,
// and is nil for a local backend.
func (f *Feature) member(v *cnm.View, one cnm.Named, elsewhere *cnm.RemoteEndpoint) member {
	m := member{id: one.ID, host: one.Host, down: one.Down, lost: one.Lost, drained: one.Ended}
	if elsewhere != nil {
		m.reached = [2]bool{elsewhere.Reached4, elsewhere.Reached6}
	} else if ep := v.Endpoint(one.ID); ep != nil {
		m.endpoint = ep
		m.targets[four], m.targets[six] = f.Drivers.Reached(v, ep.SandboxID)
		m.reached = [2]bool{m.targets[four].IsValid(), m.targets[six].IsValid()}
	}
	return m
}

// listOwnPorts returns the host ports that Docker or dnet publishes for one container.
func listOwnPorts(v *cnm.View, sandboxID string) (ports []cnm.PortBinding) {
	if sb := v.Sandbox(sandboxID); sb != nil {
		ports = slices.Clone(sb.Runtime.Published)
	}
	for _, ep := range v.Members(sandboxID) {
		ports = append(ports, ep.Published...)
	}
	return ports
}

// portKey identifies a published host port. A port range is identified by its first port.
type portKey struct {
	protocol uint8
	port     uint16
	// floating is the floating address at which the port is published, or the zero Addr if there is none. A port at a
	// floating address does not conflict with the same port number at other addresses.
	floating netip.Addr
}

// assignPorts returns a map from each host port or port range to the service that holds it. The ranges do not overlap.
// If a service forwards one port to two backend ports, the lower one is used, and an error is returned along with the
// map.
func assignPorts(c *contest) (out map[portKey]publication, duplicateErr error) {
	out = make(map[portKey]publication)
	for i := range c.all {
		s := &c.all[i]
		for key, p := range c.parts(s.ports) {
			if s.network.Ingress { // tasks of a swarm translate the port themselves
				p.Port = p.HostPort
			}
			if c.holders[key] != s { // the service has not won this port
				continue
			}

			existing, assigned := out[key]
			if !assigned {
				out[key] = publication{
					service: s.narrowToPort(key), port: p.Port, count: p.Count(),
					addresses: s.addressesOf(p), relayed: s.relays(p),
				}
			} else if existing.port != p.Port {
				err := fmt.Errorf("service %q forwards port %d to port %d of its backends, and not also to %d",
					s, p.HostPort, existing.port, p.Port)
				duplicateErr = errors.Join(duplicateErr, err)
			}
		}
	}
	return out, duplicateErr
}

// publication is the target of a published host port: a service, and the port on its backends.
type publication struct {
	*service
	port uint16
	// count is the number of consecutive ports that are published: 1 for a single port, and more for a range.
	count int
	// addresses limits the host addresses on which the port is published. Empty means all.
	addresses []netip.Addr
	// relayed is true if the userland proxy listens for IPv6 clients.
	relayed bool
	// closed is true if this host does not publish the port: another program has bound it, or the service is published
	// only on other hosts.
	closed bool
}
