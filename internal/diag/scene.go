package diag

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// scene is an immutable snapshot of the engine's records and the host's state, from which diagnoses are made.
type scene struct {
	records engine.Records
	machine *survey.Report
	// filtered is true if a firewall backend is in use, so that our rules are enforced.
	filtered bool
	backend  string
	// sharedOnly is true if the diagnosis is for another host, which may learn only about containers on cluster networks.
	sharedOnly bool

	networks  map[string]*cnm.Network    // by ID
	sandboxes map[string]*cnm.Sandbox    // by ID
	members   map[string][]*cnm.Endpoint // endpoints by sandbox ID
	bridges   map[string]*cnm.Network    // by the bridge's name
	intents   []netstate.Intent
}

func newScene(records engine.Records, machine *survey.Report, backend string) *scene {
	s := &scene{
		records: records, machine: machine, filtered: backend != "none", backend: backend,
		networks: make(map[string]*cnm.Network), sandboxes: make(map[string]*cnm.Sandbox),
		members: make(map[string][]*cnm.Endpoint), bridges: make(map[string]*cnm.Network),
	}
	for _, n := range records.Networks {
		s.networks[n.ID] = n
		if bridge := bridgeOf(records, n); bridge.Name != "" {
			s.bridges[bridge.Name] = n
		}
		for _, p := range records.Parts(n.Owner()) {
			s.intents = append(s.intents, p.Intents...)
		}
	}
	for _, sb := range records.Sandboxes {
		s.sandboxes[sb.ID] = sb
	}
	for _, ep := range records.Endpoints {
		if ep.SandboxID == "" {
			continue
		}
		s.members[ep.SandboxID] = append(s.members[ep.SandboxID], ep)
		for _, p := range records.Parts(ep.Owner()) {
			s.intents = append(s.intents, p.Intents...)
		}
	}
	if !s.filtered {
		s.intents = nil
	}
	for _, members := range s.members {
		slices.SortFunc(members, s.byGatewayRank)
	}
	return s
}

// byGatewayRank orders a sandbox's endpoints by default route priority, as the engine does.
func (s *scene) byGatewayRank(a, b *cnm.Endpoint) int {
	return cmp.Or(
		cmp.Compare(b.Priority, a.Priority),
		cmp.Compare(s.networkName(a.NetworkID), s.networkName(b.NetworkID)),
		cmp.Compare(a.Order, b.Order),
	)
}

// named returns the endpoints to diagnose when the user specifies a container by name instead of by IP address. It omits
// the container's endpoint on the default gateway network, endpoints without an address and, for another host, endpoints
// on single-host networks. If that would leave none, it returns all the container's endpoints.
func (s *scene) named(sb *cnm.Sandbox) []*cnm.Endpoint {
	own := slices.DeleteFunc(slices.Clone(s.members[sb.ID]), func(ep *cnm.Endpoint) bool {
		n := s.networks[ep.NetworkID]
		onGateway, addressed := n != nil && n.IsGateway(), ep.IPv4.IsValid() || ep.IPv6.IsValid()
		return onGateway || !addressed || (s.sharedOnly && !s.onClusterNetwork(ep))
	})
	if len(own) == 0 {
		return s.members[sb.ID]
	}
	return own
}

func (s *scene) networkName(id string) string {
	if n := s.networks[id]; n != nil {
		return n.Name
	}
	return id
}

// bridgeOf returns a network's bridge, or the zero Link if it has none.
func bridgeOf(records engine.Records, n *cnm.Network) netstate.Link {
	for _, p := range records.Parts(n.Owner()) {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Kind == netstate.Bridge {
				return l
			}
		}
	}
	return netstate.Link{}
}

// portOf returns the host's end of an endpoint's veth pair, which is a port of the network's bridge.
func (s *scene) portOf(ep *cnm.Endpoint) netstate.Link {
	for _, p := range s.records.Parts(ep.Owner()) {
		for _, l := range p.Links {
			if p.Namespace == "" && l.Master != "" {
				return l
			}
		}
	}
	return netstate.Link{}
}

// addressesOf returns an endpoint's addresses, IPv4 first.
func addressesOf(ep *cnm.Endpoint) []netip.Prefix {
	var out []netip.Prefix
	for _, p := range append([]netip.Prefix{ep.IPv4, ep.IPv6}, ep.LinkLocal...) {
		if p.IsValid() {
			out = append(out, p)
		}
	}
	return out
}

func hasAddress(ep *cnm.Endpoint, address netip.Addr) bool {
	return slices.ContainsFunc(addressesOf(ep), func(p netip.Prefix) bool { return p.Addr() == address })
}

// holder returns the local endpoint that has the address and has joined a sandbox, or nil if there is none.
func (s *scene) holder(address netip.Addr) *cnm.Endpoint {
	for _, ep := range s.records.Endpoints {
		// Ignore link-local addresses: the same one can occur in several networks, so it does not identify an endpoint.
		if ep.SandboxID != "" && !address.IsLinkLocalUnicast() && hasAddress(ep, address) {
			return ep
		}
	}
	return nil
}

// containers returns the sandboxes that match name, trying in turn an ID or runtime name, an endpoint's name or alias,
// and, if byPrefix is set, an ID prefix.
func (s *scene) containers(name string, byPrefix bool) []*cnm.Sandbox {
	for _, fits := range []func(*cnm.Sandbox) bool{
		func(sb *cnm.Sandbox) bool { return sb.ContainerID == name || sb.ID == name || sb.Runtime.Name == name },
		func(sb *cnm.Sandbox) bool {
			return slices.ContainsFunc(s.members[sb.ID], func(ep *cnm.Endpoint) bool {
				return strings.EqualFold(ep.Name, name) || slices.Contains(ep.MyAliases, name)
			})
		},
		func(sb *cnm.Sandbox) bool {
			return byPrefix && (strings.HasPrefix(sb.ContainerID, name) || strings.HasPrefix(sb.ID, name))
		},
	} {
		var found []*cnm.Sandbox
		for _, sb := range s.records.Sandboxes {
			if name != "" && !s.hidden(sb.ID) && fits(sb) {
				found = append(found, sb)
			}
		}
		if len(found) > 0 {
			return found
		}
	}
	return nil
}

// intent returns the first of our firewall rules that satisfies the predicate, and reports whether there is one.
func (s *scene) intent(fits func(netstate.Intent) bool) (netstate.Intent, bool) {
	i := slices.IndexFunc(s.intents, fits)
	if i < 0 {
		return netstate.Intent{}, false
	}
	return s.intents[i], true
}

// of returns our firewall rule of the given kind for a link, and whether there is one.
func (s *scene) of(kind netstate.IntentKind, link string, ipv6 bool) (netstate.Intent, bool) {
	return s.intent(func(i netstate.Intent) bool {
		family := (kind != netstate.Inbound && kind != netstate.Confine) || i.IPv6 == ipv6
		return i.Kind == kind && i.Link == link && family && link != ""
	})
}

func (s *scene) allow(from, to string) (netstate.Intent, bool) {
	return s.intent(func(i netstate.Intent) bool { return i.Kind == netstate.Allow && i.From == from && i.Link == to })
}

// hostAddress returns the host's address of the given family on a link. If link is empty, it returns one on any link
// other than loopback and our bridges.
func (s *scene) hostAddress(link string, ipv6 bool) netip.Addr {
	for _, l := range s.machine.Host.Links {
		internal := l.Loop || s.bridges[l.Name] != nil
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
