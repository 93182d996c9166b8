package diag

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// Scene is an immutable snapshot of the engine's records and the host's state, from which diagnoses are made.
type Scene struct {
	Records engine.Records
	Machine *survey.Report
	// Filtered is true if a firewall backend is in use, so that our rules are enforced.
	Filtered bool
	Backend  string
	// SharedOnly is true if the diagnosis is for another host, which may learn only about containers on cluster networks.
	SharedOnly bool

	Networks  map[string]*cnm.Network    // by ID
	Sandboxes map[string]*cnm.Sandbox    // by ID
	Members   map[string][]*cnm.Endpoint // endpoints by sandbox ID
	Bridges   map[string]*cnm.Network    // by the bridge's name
	Intents   []netstate.Intent
}

// NewScene indexes the records. The backend parameter names the firewall backend in use.
func NewScene(records engine.Records, machine *survey.Report, backend string) *Scene {
	s := &Scene{
		Records: records, Machine: machine, Filtered: backend != "none", Backend: backend,
		Networks: make(map[string]*cnm.Network), Sandboxes: make(map[string]*cnm.Sandbox),
		Members: make(map[string][]*cnm.Endpoint), Bridges: make(map[string]*cnm.Network),
	}
	for _, n := range records.Networks {
		s.Networks[n.ID] = n
		if bridge := BridgeOf(records, n); bridge.Name != "" {
			s.Bridges[bridge.Name] = n
		}
		for _, p := range records.Parts(n.Owner()) {
			s.Intents = append(s.Intents, p.Intents...)
		}
	}
	for _, sb := range records.Sandboxes {
		s.Sandboxes[sb.ID] = sb
	}
	for _, ep := range records.Endpoints {
		if ep.SandboxID == "" {
			continue
		}
		s.Members[ep.SandboxID] = append(s.Members[ep.SandboxID], ep)
		for _, p := range records.Parts(ep.Owner()) {
			s.Intents = append(s.Intents, p.Intents...)
		}
	}
	if !s.Filtered {
		s.Intents = nil
	}
	for _, members := range s.Members {
		slices.SortFunc(members, s.byGatewayRank)
	}
	return s
}

// byGatewayRank orders a sandbox's endpoints by default route priority, as the engine does.
func (s *Scene) byGatewayRank(a, b *cnm.Endpoint) int {
	return cmp.Or(
		cmp.Compare(b.Priority, a.Priority),
		cmp.Compare(s.NetworkName(a.NetworkID), s.NetworkName(b.NetworkID)),
		cmp.Compare(a.Order, b.Order),
	)
}

// NetworkName returns a network's name, or its ID if the network is unknown.
func (s *Scene) NetworkName(id string) string {
	if n := s.Networks[id]; n != nil {
		return n.Name
	}
	return id
}

// BridgeOf returns a network's bridge, or the zero Link if it has none.
func BridgeOf(records engine.Records, n *cnm.Network) netstate.Link {
	for _, p := range records.Parts(n.Owner()) {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Kind == netstate.Bridge {
				return l
			}
		}
	}
	return netstate.Link{}
}

// PortOf returns the host's end of an endpoint's veth pair, which is a port of the network's bridge.
func (s *Scene) PortOf(ep *cnm.Endpoint) netstate.Link {
	for _, p := range s.Records.Parts(ep.Owner()) {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Master != "" {
				return l
			}
		}
	}
	return netstate.Link{}
}

// AddressesOf returns an endpoint's addresses, IPv4 first.
func AddressesOf(ep *cnm.Endpoint) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range append([]netip.Prefix{ep.IPv4, ep.IPv6}, ep.LinkLocal...) {
		if p.IsValid() {
			out = append(out, p)
		}
	}
	return out
}

// HasAddress reports whether the address is one of the endpoint's.
func HasAddress(ep *cnm.Endpoint, address netip.Addr) bool {
	return slices.ContainsFunc(AddressesOf(ep), func(p netip.Prefix) bool { return p.Addr() == address })
}

// Holder returns the local endpoint that has the address and has joined a sandbox, or nil if there is none.
func (s *Scene) Holder(address netip.Addr) *cnm.Endpoint {
	for _, ep := range s.Records.Endpoints {
		// Ignore link-local addresses: the same one can occur in several networks, so it does not identify an endpoint.
		if ep.SandboxID != "" && !address.IsLinkLocalUnicast() && HasAddress(ep, address) {
			return ep
		}
	}
	return nil
}

// Intent returns the first of our firewall rules that satisfies the predicate, and reports whether there is one.
func (s *Scene) Intent(fits func(netstate.Intent) bool) (netstate.Intent, bool) {
	i := slices.IndexFunc(s.Intents, fits)
	if i < 0 {
		return netstate.Intent{}, false
	}
	return s.Intents[i], true
}

// LinkIntent returns our firewall rule of the given kind for a link, and whether there is one.
func (s *Scene) LinkIntent(kind netstate.IntentKind, link string, ipv6 bool) (netstate.Intent, bool) {
	return s.Intent(func(i netstate.Intent) bool {
		family := (kind != netstate.Inbound && kind != netstate.Confine) || i.IPv6 == ipv6
		return i.Kind == kind && i.Link == link && family && link != ""
	})
}

// HostAddress returns the host's address of the given family on a link. If link is empty, it returns one on any link
// other than loopback and our bridges.
func (s *Scene) HostAddress(link string, ipv6 bool) netip.Addr {
	for _, l := range s.Machine.Host.Links {
		internal := l.Loop || s.Bridges[l.Name] != nil
		if (link == "" && internal) || (link != "" && l.Name != link) {
			continue
		}
		for _, p := range l.Addresses {
			if p.Addr().Is6() == ipv6 && !p.Addr().IsLinkLocalUnicast() {
				return p.Addr()
			}
		}
	}
	return netip.Addr{}
}

// DefaultLink returns the output link of the host's IPv4 default route, or of its IPv6 default route if ipv6 is true.
// It returns "" if there is no such route.
func (s *Scene) DefaultLink(ipv6 bool) string {
	for _, r := range s.Machine.Host.Routes {
		if r.Destination.Bits() == 0 && r.Destination.Addr().Is6() == ipv6 {
			return r.Link
		}
	}
	return ""
}

// LinkWith returns the name of the link that has an address; empty if none has.
func LinkWith(space survey.Space, address netip.Addr) string {
	for _, l := range space.Links {
		if slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr() == address }) {
			return l.Name
		}
	}
	return ""
}

// HostSettings returns the sysctls that networks need in the host's namespace.
func HostSettings(records engine.Records) []netstate.Sysctl {
	var out []netstate.Sysctl
	for _, n := range records.Networks {
		for _, p := range records.Parts(n.Owner()) {
			if p.Namespace == "" {
				out = append(out, p.Sysctls...)
			}
		}
	}
	return out
}

// AliasPrefix is the prefix of the alias on every link that an engine owns. The engine's instance name follows.
const AliasPrefix = "libnetwork "

// Names for a packet's source or destination, other than containers and addresses.
const (
	PlaceHost    = "host"
	PlaceOutside = "outside"
)

// AnyICMP stands for both ICMP and ICMPv6, which have no ports.
const AnyICMP = netstate.Protocol(1)
