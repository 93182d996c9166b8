package dns

import (
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// networkNames are what the containers of a network are called. They are made of the records
// when a container asks after a change, and not at each change: a thousand containers that come
// at once are not worth a thousand lists.
type networkNames struct {
	id string
	// version counts the changes.
	version atomic.Uint64
	// made holds the last list, and the version that it is of.
	made   atomic.Pointer[namesOf]
	making sync.Mutex // so that one list is made at a time
}

type namesOf struct {
	version uint64
	// names are for containers, and outside for all who cannot reach services: they find the members instead.
	names, outside *resolver.Names
	// docker stands in for Docker's DNS server on one of Docker's local networks; nil on other networks.
	docker *resolver.Names
}

func (n *namesOf) of(outside bool) *resolver.Names {
	if outside {
		return n.outside
	}
	return n.names
}

// current returns the names as the records have them, for containers or for those outside.
func (f *Feature) current(n *networkNames, outside bool) *resolver.Names {
	if made := n.made.Load(); made != nil && made.version == n.version.Load() {
		return made.of(outside)
	}
	n.making.Lock()
	defer n.making.Unlock()
	version := n.version.Load() // before the records, which may be newer then
	if made := n.made.Load(); made != nil && made.version == version {
		return made.of(outside)
	}
	v, prefixes, name, gateway := f.Core.View(), []netip.Prefix(nil), n.id, false
	if rec := v.Network(n.id); rec != nil {
		name, gateway = rec.Name, rec.IsGateway()
		for _, subnet := range slices.Concat(rec.Subnets4, rec.Subnets6) {
			prefixes = append(prefixes, subnet.Pool.Prefix)
		}
	}
	// Containers of unrelated networks share the gateway network, so it has no names. Its prefixes keep reverse queries
	// from being forwarded.
	var all cnm.Names
	if !gateway {
		all = v.Names(n.id)
	}
	inside := records(all, name)
	made := &namesOf{version: version, names: resolver.NewNames(inside, ports(all, name, false), prefixes)}
	if made.outside = made.names; slices.ContainsFunc(all, func(one cnm.Named) bool { return one.Service }) {
		members := slices.DeleteFunc(slices.Clone(all), func(one cnm.Named) bool { return one.Service })
		tasks := slices.DeleteFunc(inside, func(r resolver.Record) bool { return !strings.HasPrefix(r.Name, allMembers) })
		made.outside = resolver.NewNames(append(records(members, name), tasks...), ports(all, name, true), prefixes)
	}
	made.docker = dockerNames(v, n.id)
	n.made.Store(made)
	return made.of(outside)
}

// allMembers is in front of a service's name where its members are asked for, as with Docker.
const allMembers = "tasks."

// records are those of all that has names, each with the network's name behind it too. The first one is what its
// addresses are called. The name of a service with an address is not that of its members, unless all of them are asked for.
func records(all cnm.Names, networkName string) (out []resolver.Record) {
	services, balanced := make(map[string]bool), make(map[string]bool)
	for _, one := range all {
		for _, name := range one.Names {
			services[name] = services[name] || one.Service
			balanced[name] = balanced[name] || one.Service && !one.RoundRobin
		}
	}
	for _, one := range all {
		var names []string
		for _, name := range one.Names {
			if one.Service || !balanced[name] {
				names = append(names, name)
			}
			if services[name] && !one.Service {
				names = append(names, allMembers+name)
			}
		}
		out = append(out, namesFor(networkName, names, one.Addresses)...)
	}
	return out
}

// ports are the named ports of services. They are at the service's name, or at those of its members where that has no address: for
// those outside none has.
func ports(all cnm.Names, networkName string, outside bool) (out []resolver.Service) {
	for _, service := range all {
		if !service.Service || len(service.ServicePorts) == 0 {
			continue
		}
		targets := service.Names[:1]
		if service.RoundRobin || outside {
			targets = nil
			for _, backend := range all.Backends(service) {
				if backend.Reason == "" {
					targets = append(targets, backend.Names[0])
				}
			}
		}
		for _, p := range service.ServicePorts {
			for _, name := range service.Names {
				record := resolver.Service{Name: name, Port: p.Name, Proto: netstate.Protocol(p.Protocol).String(), Number: p.Port.Port, Targets: targets}
				out = append(out, record)
				record.Name += "." + networkName
				out = append(out, record)
			}
		}
	}
	return out
}

func namesFor(networkName string, names []string, addresses []netip.Addr) (out []resolver.Record) {
	if len(addresses) == 0 {
		return nil
	}
	for i, name := range names {
		out = append(out,
			resolver.Record{Name: name + "." + networkName, Addrs: addresses, Reverse: i == 0},
			resolver.Record{Name: name, Addrs: addresses})
	}
	return out
}

// alias is what a sandbox calls an endpoint in one of its networks, by the place of that in the list.
type alias struct {
	alias, name string
	network     int
}

// surroundings is what a sandbox sees: the networks that it is in, and what it calls others in them.
type surroundings struct {
	networks []*networkNames
	aliases  []alias
	// outside says that the client cannot reach VIPs, and gets the addresses of backends instead.
	outside bool
	// exclusive says that the client is a Docker container that cannot reach Docker's server.
	exclusive bool
	// names are those of the networks that view is made of.
	names []*resolver.Names
	view  *resolver.View
}

// look returns the view as it is now. Between changes it costs a comparison for each network.
func (b *box) look() *resolver.View {
	s := b.surroundings.Load()
	if s == nil {
		return nil
	}
	outdated := func(n *networkNames) bool { return !slices.Contains(s.names, b.f.current(n, s.outside)) }
	if s.view != nil && !slices.ContainsFunc(s.networks, outdated) {
		return s.view
	}
	fresh := &surroundings{networks: s.networks, aliases: s.aliases, outside: s.outside, exclusive: s.exclusive}
	for _, n := range s.networks {
		fresh.names = append(fresh.names, b.f.current(n, s.outside))
	}
	if s.exclusive { // last, as when Docker's server answers
		for _, n := range s.networks {
			fresh.names = append(fresh.names, n.made.Load().docker)
		}
	}
	fresh.view = resolver.NewView(nil, fresh.names...)
	if len(s.aliases) > 0 {
		var own []resolver.Record
		found := make(map[string]bool)
		for _, a := range s.aliases {
			if addresses, known := resolver.NewView(nil, fresh.names[a.network]).Lookup(a.name); known && !found[a.alias] {
				found[a.alias] = true
				own = append(own, resolver.Record{Name: a.alias, Addrs: addresses})
			}
		}
		fresh.view = resolver.NewView(resolver.NewNames(own, nil, nil), fresh.names...)
	}
	// Another question may have been faster, or the sandbox has joined another network.
	b.surroundings.CompareAndSwap(s, fresh)
	return fresh.view
}

// see makes the sandbox see the networks that its endpoints are in.
func (b *box) see(v *cnm.View) {
	sb := v.Sandbox(b.id)
	s := &surroundings{outside: engineNamespace(sb) != "" && sb.NamespacePath() == ""} // VIPs follow Docker's report of the start
	// Docker's server answers for Docker's local networks, if ours passes queries to it.
	mode := redirectMode(v, b.id)
	docker := mode == netstate.RedirectAhead
	s.exclusive = mode == netstate.RedirectExclusive
	// Tasks of unrelated services meet in an ingress network, and reach only published ports there.
	named := slices.DeleteFunc(core.Listed(v, b.id), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && n.Ingress || docker && (ep.DisableResolution || ep.Labels[cnm.LabelLocalNames] != "")
	})
	for i, ep := range named {
		s.networks = append(s.networks, b.f.network(ep.NetworkID))
		for own, name := range ep.Aliases {
			s.aliases = append(s.aliases, alias{own, name, i})
		}
	}
	b.surroundings.Store(s)
}

// Resolution is what answers for a name.
type Resolution struct {
	// Known says that the name is that of a container, or the address in one of the sandbox's
	// networks: then no server outside is asked.
	Known bool
	// Addresses are those of the name, and Name that of the address.
	Addresses []netip.Addr
	Name      string
	// Networks are the names of the sandbox's networks that know the name.
	Networks []string
	// Servers are asked for everything else, in this order.
	Servers []netip.AddrPort
	// Serving says that the sandbox has a DNS server of ours; without one, what is in resolv.conf
	// is asked by the container itself.
	Serving bool
}

// Resolve tells what answers when a process in the sandbox asks for a name or, by its text form,
// an address. It asks no server outside.
func (f *Feature) Resolve(sandboxID, name string) Resolution {
	b := f.known(sandboxID)
	if b == nil {
		return Resolution{}
	}
	out := Resolution{Serving: b.server.Load() != nil}
	upstreams := b.nameServers()
	if b.ahead.Load() != nil && !b.exclusive.Load() {
		upstreams = []resolver.Upstream{{Address: netip.AddrPortFrom(resolverAddress(), dnsPort)}}
	}
	for _, upstream := range upstreams {
		out.Servers = append(out.Servers, upstream.Address)
	}
	view := b.look()
	if view == nil {
		return out
	}
	if address, err := netip.ParseAddr(name); err == nil {
		out.Name, out.Known = view.LookupAddr(address)
		return out
	}
	out.Addresses, out.Known = view.Lookup(name)
	s := b.surroundings.Load()
	for i, n := range s.networks {
		known := name
		for _, a := range s.aliases {
			if a.network == i && strings.EqualFold(a.alias, strings.TrimSuffix(name, ".")) {
				known = a.name
			}
		}
		if _, knows := resolver.NewView(nil, f.current(n, false), n.made.Load().docker).Lookup(known); !knows || !out.Known {
			continue
		}
		if rec := f.Core.View().Network(n.id); rec != nil {
			out.Networks = append(out.Networks, rec.Name)
		}
	}
	return out
}

// Sees returns what a sandbox's DNS server answers from; nil if there is no such sandbox.
func (f *Feature) Sees(sandboxID string) *resolver.View {
	if b := f.known(sandboxID); b != nil {
		return b.look()
	}
	return nil
}
