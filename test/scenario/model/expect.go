package model

import (
	"slices"
	"strings"
)

// Expectation is what the manual promises for a probe.
type Expectation struct {
	// May are the only containers that may receive it. For a DNS query they are those whose addresses the answer may have.
	May []string
	// Must says that it is answered. A DNS answer then has all of May.
	Must bool
	// Networks are those on which a DNS answer has the addresses of May, in order.
	Networks []string
	// Policy says that a policy keeps it from a container, and Detour that it enters a container by a second network.
	Policy, Detour bool
	// Outdated says that a DNS answer may also have other addresses, such as those of backends that were removed during the outage.
	Outdated bool
	// Unfragmented says that only datagrams which need no fragments must be answered.
	Unfragmented bool
	// Resolves says that OutsideName must resolve, and Refused that it must not.
	Resolves, Refused bool
}

// either returns what holds if one of two expectations does, which differ only by policies.
func either(a, b Expectation) Expectation {
	a.May = slices.Concat(a.May, where(b.May, func(name string) bool { return !slices.Contains(a.May, name) }))
	a.Must, a.Policy = a.Must && b.Must, a.Policy && b.Policy
	a.Resolves, a.Refused = a.Resolves && b.Resolves, a.Refused && b.Refused
	return a
}

// client is the source as a container sees it.
type client struct {
	// in is the address range, and subnet the network that the address is from, if any.
	in, subnet string
	// neighbour is the container, if it sends over that network from its own address.
	neighbour string
}

// ownGateway is the client that has the gateway's address on a network with one interface. Only "all" allows it.
var ownGateway = client{in: "gateway"}

func namedNetwork(from string) (name string, is bool) { return strings.CutPrefix(from, "network:") }

// selecting returns the policies of a network that select a container. A host with an outage enforces its last known ones.
func (w *World) selecting(container, network string) []Policy {
	if network == Gateway {
		return w.inherited(container, Gateway)
	}
	return where(w.matching(container, network), func(p Policy) bool { return !p.Egress })
}

// matching is selecting with the egress policies.
func (w *World) matching(container, network string) []Policy {
	all, app := w.Policies, w.endpoint(container, network).App
	if w.Container(container).Host == w.Outage.Host {
		all = w.lastKnown
	}
	return where(all, func(p Policy) bool { return p.Network == network && (p.App == "" || p.App == app) })
}

// inherited returns the policies of a container's first external network and of its overlay networks, other than entry.
func (w *World) inherited(container, entry string) (out []Policy) {
	for i, e := range where(w.EndpointsOf(container), func(e Endpoint) bool { return !w.Network(e.Network).Internal }) {
		if e.Network != entry && (i == 0 || w.Network(e.Network).Overlay) {
			out = append(out, w.selecting(container, e.Network)...)
		}
	}
	return out
}

// displaced returns the network that would have a container's default route if no network had one interface.
func (w *World) displaced(container string) string {
	plain := *w
	plain.Networks = slices.Clone(w.Networks)
	for i := range plain.Networks {
		plain.Networks[i].OneInterface = false
	}
	return plain.DefaultRoute(container, false)
}

// guards returns the sets of policies that must each allow a client of a port of the whole container, besides those of entry.
// One interface keeps all that would apply without it.
func (w *World) guards(container, entry string) [][]Policy {
	if !w.Network(entry).OneInterface {
		return [][]Policy{w.inherited(container, entry)}
	}
	if other := w.displaced(container); other != Gateway {
		return [][]Policy{w.selecting(container, other), w.inherited(container, other)}
	}
	return w.displacedGuards(container, entry)
}

// displacedGuards returns the policies of the network that entry has taken the default route from.
func (w *World) displacedGuards(container, entry string) [][]Policy {
	external := where(w.EndpointsOf(container), func(e Endpoint) bool { return !w.Network(e.Network).Internal })
	if !w.Network(entry).OneInterface || len(external) == 1 {
		return nil
	}
	return [][]Policy{w.selecting(container, w.displaced(container))}
}

func (w *World) allAllow(sets [][]Policy, c client, protocol string) bool {
	return !slices.ContainsFunc(sets, func(policies []Policy) bool { return !w.allows(policies, c, protocol) })
}

// allows reports whether one of the policies allows a client, or there are none.
func (w *World) allows(policies []Policy, c client, protocol string) bool {
	return len(policies) == 0 || slices.ContainsFunc(policies, func(p Policy) bool {
		neighbour := c.neighbour != "" && c.subnet == p.Network
		return (len(p.Ports) == 0 || slices.Contains(p.Ports, "80/"+protocol)) && slices.ContainsFunc(p.From, func(from string) bool {
			if name, is := namedNetwork(from); is {
				return (neighbour && w.connected(c.neighbour, name)) || (name == c.subnet && name != p.Network)
			}
			return from == "all" || from == c.in || (neighbour && from == "app="+w.endpoint(c.neighbour, p.Network).App)
		})
	})
}

func judged(container string, allowed bool) Expectation {
	if allowed {
		return Expectation{May: []string{container}, Must: true}
	}
	return Expectation{Policy: true}
}

// stale reports whether one of the hosts has missed a change of an overlay network.
func (w *World) stale(network string, hosts ...int) bool {
	_, changed := w.changed[network]
	return changed && w.Network(network).Overlay && slices.Contains(hosts, w.Outage.Host)
}

func (w *World) expect(p Probe) Expectation {
	routed := p.From.Container == "" || w.DefaultRoute(p.From.Container, p.IPv6) != ""
	switch {
	case p.DNS():
		return w.resolve(p)
	case p.Path == Direct:
		return w.direct(p, p.Name)
	case p.Path == VIP && w.connected(w.sender(p), p.Network):
		return w.balance(p, p.From.Host, func(backend string) (Expectation, bool) { return w.direct(p, backend), true })
	case p.Path == VIP || !routed || !w.Linked(p.From.Host, p.Host):
		return Expectation{}
	case p.Path == Egress:
		return judged(string(Egress), w.leaves(p, Office))
	case p.Path == Named:
		return w.named(p)
	case !w.leaves(p, LAN):
		return Expectation{Policy: true}
	case p.Path == Published:
		return w.published(p)
	}
	return w.ingress(p)
}

// losesFragments is for IPv6 datagrams that cross a narrow router outside a tunnel: br_netfilter fragments them again at the
// MTU of its own link, whatever the container has learned of the path.
func (w *World) losesFragments(p Probe, receivers []string) bool {
	narrow := func(host int) bool { return host != 0 && w.Hosts[host-1].Narrow }
	outsideTunnel := p.Host != 0 || p.Path == Egress || p.Path == Named
	routedDatagram := p.UDP && p.IPv6 && outsideTunnel && p.Host != p.From.Host
	if !routedDatagram || (!narrow(p.Host) && !narrow(p.From.Host)) {
		return false
	}
	return slices.ContainsFunc(append(slices.Clone(receivers), p.From.Container), func(name string) bool {
		c := w.Container(name)
		return c.Name != "" && w.Hosts[c.Host-1].BridgeNetfilter
	})
}

// direct is for a container's own address: its network and its host reach it, but an overlay network needs host access for that,
// or one interface if the container is on that host.
func (w *World) direct(p Probe, container string) Expectation {
	host, from := w.Container(container).Host, w.sender(p)
	if from == "" && w.Network(p.Network).OneInterface && host == p.From.Host {
		return judged(container, w.allows(w.selecting(container, p.Network), ownGateway, p.Protocol()))
	}
	noRoute := (from != "" && !w.connected(from, p.Network)) || (from == "" && w.Network(p.Network).Overlay)
	if noRoute || !w.Linked(p.From.Host, host) {
		return Expectation{}
	}
	out := judged(container, from == container || (w.leavesFor(p, container) && w.allows(w.selecting(container, p.Network), client{Private, p.Network, from}, p.Protocol())))
	out.Must = out.Must && (host == p.From.Host || !w.stale(p.Network, host, p.From.Host))
	return out
}

// balance combines the backends that a host can reach.
func (w *World) balance(p Probe, host int, to func(backend string) (e Expectation, used bool)) Expectation {
	out := Expectation{Must: true}
	for _, b := range w.Backends(p.Name) {
		there := w.Container(b.Container).Host
		if one, used := to(b.Container); used && w.Linked(host, there) {
			out.May, out.Must = append(out.May, one.May...), out.Must && one.Must && !w.stale(p.Network, host, there)
			out.Policy, out.Detour = out.Policy || one.Policy, out.Detour || one.Detour
		}
	}
	out.Must = out.Must && len(out.May) > 0
	return out
}

// seen returns the client of a published port as a container on a host sees it, after SNAT.
func (w *World) seen(p Probe, host int, entry string) client {
	hairpin := p.From.Container != "" && p.From.Host == p.Host && p.Host == host
	switch {
	case p.From.Host == 0:
		return client{in: p.From.Outside}
	case (p.Loopback && p.Path == Published) || hairpin:
		if w.Network(entry).OneInterface {
			return ownGateway
		}
		return client{in: Private, subnet: entry}
	case p.From.Container != "" && p.From.Host == p.Host && p.IPv6: // SNAT towards another host picks a unique local address
		return client{in: Private}
	}
	return client{in: LAN}
}

// enter is for a published port that is forwarded to a container on the network entry. Other policies must allow it too.
func (w *World) enter(p Probe, container, entry string, others [][]Policy) Expectation {
	c := w.seen(p, w.Container(container).Host, entry)
	out := w.enterAs(c, p, container, entry, others)
	if c == (client{in: Private}) && slices.ContainsFunc(w.Networks, func(n Network) bool { return n.OneInterface && n.IPv6 }) {
		return either(out, w.enterAs(ownGateway, p, container, entry, others)) // SNAT may pick such a gateway's address
	}
	return out
}

func (w *World) enterAs(c client, p Probe, container, entry string, others [][]Policy) Expectation {
	host, atBridge := w.Container(container).Host, c
	sameBridge := w.DefaultRoute(p.From.Container, p.IPv6) == entry && (entry == Gateway || p.From.Host == host)
	if (c.in == Private || c == ownGateway) && w.Hosts[host-1].BridgeNetfilter && sameBridge {
		atBridge.in, atBridge.neighbour = Private, p.From.Container
		if c == ownGateway {
			atBridge.subnet = entry
		}
	}
	passes := w.allows(w.selecting(container, entry), atBridge, p.Protocol())
	out := judged(container, passes && w.allAllow(others, c, p.Protocol()))
	out.Detour = passes && len(slices.Concat(others...)) > 0 && entry != Gateway
	return out
}

// Proxied reports whether the userland proxy relays a probe: from ::1, from IPv6 to IPv4, and from the loopback to a service.
func (w *World) Proxied(p Probe) bool {
	if p.Path != Published {
		return p.Loopback
	}
	entry := w.Entry(p, p.Name)
	return p.IPv6 && (p.Loopback || (!w.Network(entry).IPv6 && w.DefaultRoute(p.Name, true) != Gateway))
}

// Entry returns the network by which a published port enters a container; empty if there is none.
func (w *World) Entry(p Probe, container string) string {
	if p.Path == Published && p.Network != "" {
		return p.Network
	}
	return w.DefaultRoute(container, p.IPv6 && p.Path == Ingress)
}

func (w *World) published(p Probe) Expectation {
	entry, others := w.Entry(p, p.Name), [][]Policy(nil)
	if p.Network == "" {
		others = w.guards(p.Name, entry)
	}
	switch {
	case entry == "" || (w.Proxied(p) && w.Has(p.Host, Stopped)):
		return Expectation{}
	case w.Proxied(p) && p.From.Container != "" && p.From.Host == p.Host: // no SNAT comes before the proxy
		c := client{in: Private, subnet: w.DefaultRoute(p.From.Container, true)}
		return judged(p.Name, w.allows(w.selecting(p.Name, entry), c, p.Protocol()) && w.allAllow(others, c, p.Protocol()))
	}
	return w.enter(p, p.Name, entry, others)
}

func (w *World) ingress(p Probe) Expectation {
	if !w.Network(p.Network).On(p.Host) || (p.Loopback && (p.IPv6 || w.Has(p.Host, Stopped))) {
		return Expectation{}
	}
	return w.balance(p, p.Host, func(backend string) (Expectation, bool) {
		entry := w.Entry(p, backend)
		others := w.displacedGuards(backend, entry)
		if entry != p.Network {
			others = append(others, w.selecting(backend, p.Network))
		}
		return w.enter(p, backend, entry, others), entry != ""
	})
}
