package dns

import (
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// networkNames holds the DNS names of one network. They follow its cnm.Directory: each change updates the records that it
// affects, so a query never waits for more than a map lookup.
type networkNames struct {
	id string
	// version is incremented by each change to the network's names.
	version atomic.Uint64
	// tables is nil until the first update.
	tables atomic.Pointer[tables]
	// docker returns the names that Docker's DNS server would resolve in this network. They are nil unless the network is
	// one of Docker's single-host networks.
	docker atomic.Pointer[func() *resolver.Names]

	updating sync.Mutex // guards directory, and serializes updates
	// directory is the version that the tables have.
	directory cnm.Directory
	// kept holds the records that the table idle has for the network's kept names.
	kept resolver.Zone
}

// tables holds a network's records, and what they take from the network's own record.
type tables struct {
	name     string
	prefixes []netip.Prefix
	// inside is served to containers. outside is for clients that cannot reach VIPs: in it, services resolve to their backends.
	inside, outside *resolver.Names
	// idle has the names that outlast their containers. It is searched after all of a container's networks, so that such a
	// name never hides a running container on another network.
	idle *resolver.Names
}

// current returns a network's names. If outside is true, it returns the variant for clients that cannot reach VIPs. A process
// without DNS servers updates them only here.
func (f *Feature) current(n *networkNames, outside bool) *resolver.Names {
	if f.Silent || n.tables.Load() == nil {
		f.update(n)
	}
	if outside {
		return n.tables.Load().outside
	}
	return n.tables.Load().inside
}

// refreshNames updates the names of a network, if a DNS server may be asked for them.
func (f *Feature) refreshNames(networkID string) {
	if f.Outside.IsValid() && f.Core.View().Network(networkID) != nil {
		f.network(networkID)
	}
	f.mu.Lock()
	n := f.networks[networkID]
	f.mu.Unlock()
	if n == nil {
		return
	}
	if !f.Silent {
		f.update(n)
	}
	n.version.Add(1)
}

// update applies what has changed in a network's directory.
func (f *Feature) update(n *networkNames) {
	n.updating.Lock()
	defer n.updating.Unlock()
	v, fresh := f.Core.View(), &tables{name: n.id}
	rec := v.Network(n.id)
	if rec != nil {
		fresh.name = rec.Name
		for _, subnet := range slices.Concat(rec.Subnets4, rec.Subnets6) {
			fresh.prefixes = append(fresh.prefixes, subnet.Pool.Prefix)
		}
	}
	t := n.tables.Load()
	if t == nil || t.name != fresh.name || !slices.Equal(t.prefixes, fresh.prefixes) {
		t, n.directory, n.kept = fresh, cnm.Directory{}, resolver.Zone{}
		t.inside = resolver.OfNetwork(resolver.NewNames(nil, nil, t.prefixes), t.name)
		t.outside = resolver.OfNetwork(resolver.NewNames(nil, nil, t.prefixes), t.name)
		t.idle = resolver.NewNames(nil, nil, nil)
	}
	// Serve no names for the gateway network, because containers of unrelated networks share it. Still list that
	// network's subnets, so that reverse queries for their addresses are not forwarded upstream.
	if rec == nil || !rec.IsGateway() {
		was, is := ranked(n.directory), ranked(cnm.DirectoryOf(v, n.id))
		ids := affected(was, is, t.name)
		resolver.Update(t.inside, horizon{was, t.name, false}.zone(ids), horizon{is, t.name, false}.zone(ids))
		resolver.Update(t.outside, horizon{was, t.name, true}.zone(ids), horizon{is, t.name, true}.zone(ids))
		resolver.Update(t.idle, idleZone(was.Directory, t.name, ids), idleZone(is.Directory, t.name, ids))
		if kept := keptZone(is.Directory, rec); !reflect.DeepEqual(kept, n.kept) {
			resolver.Update(t.idle, n.kept, kept)
			n.kept = kept
		}
		n.directory = is.Directory
	}
	n.docker.Store(new(sync.OnceValue(func() *resolver.Names { return dockerNames(v, n.id) })))
	n.tables.Store(t)
}

// ranking wraps one version of a directory, and caches the best backend rank for each name that has been looked up.
type ranking struct {
	cnm.Directory
	known map[string]cnm.Rank
}

func ranked(d cnm.Directory) ranking { return ranking{d, make(map[string]cnm.Rank)} }

func (r ranking) best(name string) cnm.Rank {
	best, known := r.known[name]
	if !known {
		best = r.BestByName(name)
		r.known[name] = best
	}
	return best
}

// answers reports whether a container belongs in the DNS answer for a name, which is so if no other container with that name
// ranks higher.
func (r ranking) answers(one *cnm.Named, name string) bool {
	rank := cnm.RankByName(one, name)
	return rank != cnm.Unranked && rank == r.best(name)
}

// affected returns the IDs of the containers and services whose records may differ between two versions of a directory.
// This host's come first, so that they win reverse lookups.
func affected(was, is ranking, network string) []string {
	ids, names := make(map[string]bool), make(map[string]bool)
	for p := range is.Since(was.Directory) {
		for _, name := range append(p.Was.AllNames(), p.Is.AllNames()...) {
			names[name] = true
		}
		sameNames := p.Was != nil && p.Is != nil && p.Was.Service == p.Is.Service && p.Was.RoundRobin == p.Is.RoundRobin && slices.Equal(p.Was.Names, p.Is.Names)
		sameNames = sameNames && len(p.Was.Reservations)+len(p.Is.Reservations) == 0 // link aliases resolve to the VIP
		for _, one := range []*cnm.Named{p.Was, p.Is} {
			if one == nil {
				continue
			}
			ids[one.ID] = true
			if !one.Service || !sameNames {
				addDependents(ids, is.Directory, one, network)
			}
		}
	}
	for name := range names {
		for service := range is.ServicesLinkedAs(name) {
			ids[service.ID] = true
		}
		for service := range is.ServicesCalled(name) {
			if was.ResolvesToBackends(service) != is.ResolvesToBackends(service) {
				ids[service.ID] = true
				addDependents(ids, is.Directory, service, network)
			}
			if cnm.IsIdle(was.Directory, service) != cnm.IsIdle(is.Directory, service) {
				ids[service.ID] = true
			}
		}

		if was.best(name) == is.best(name) {
			continue
		}
		for one := range is.ContainersCalled(name) {
			ids[one.ID] = true
		}
	}
	return listLocalFirst(ids, is)
}

// listLocalFirst returns some IDs of a directory, with those of this host before the others.
func listLocalFirst(ids map[string]bool, is ranking) []string {
	var local, others []string
	for id := range ids {
		if one := is.Get(id); one != nil && one.Host == "" {
			local = append(local, id)
		} else {
			others = append(others, id)
		}
	}
	return append(local, others...)
}

// addDependents adds the IDs of those whose records depend on a container or service: a service takes its names and links away
// from containers, and SRV records list backends.
func addDependents(ids map[string]bool, d cnm.Directory, on *cnm.Named, network string) {
	for _, name := range append(on.AllNames(), cnm.LinksOfService(on)...) {
		if !on.Service {
			for service := range d.ServicesCalled(name) {
				if len(service.ServicePorts) > 0 {
					ids[service.ID] = true
				}
			}
			continue
		}
		for _, spelling := range []string{name, name + "." + network} {
			for container := range d.ContainersCalled(spelling) {
				ids[container.ID] = true
			}
		}
	}
}

// allMembers is the prefix that makes a service's name resolve to all of its backends instead of its VIP, as in Docker's
// "tasks.NAME".
const allMembers = resolver.TasksLabel + "."

// horizon derives a network's DNS records for one kind of client.
type horizon struct {
	ranking
	network string
	// outside is true for clients that cannot reach VIPs.
	outside bool
}

func (h horizon) zone(ids []string) (out resolver.Zone) {
	for _, id := range ids {
		if one := h.Get(id); one != nil {
			links := cnm.LinksOf(h.Directory, one)
			out.Records = append(out.Records, namesFor(h.network, h.withoutLinks(one, links), one.Addresses)...)
			out.Records = append(out.Records, h.links(one, links)...)
			out.Records = append(out.Records, h.blanks(one)...)
			out.Services = append(out.Services, h.ports(one)...)
		}
	}
	return out
}

// names returns the names that resolve to a container's or service's addresses. If a service has a VIP that the client can
// reach, its name resolves to the VIP, and only "tasks.NAME" resolves to its backends. A name that several containers share
// resolves only to the containers with the best rank; but see [horizon.standsIn].
func (h horizon) names(one *cnm.Named) (out []string) {
	if one.Service {
		if h.outside || h.ResolvesToBackends(one) || cnm.IsIdle(h.Directory, one) {
			return nil
		}
		return slices.Clone(one.Names)
	}
	if len(cnm.NamesWithheldFor(one, cnm.BackendExited)) > 0 {
		return nil
	}
	for i, name := range one.AllNames() {
		if own := i == 0 && !h.IsService(name); !own && !h.answers(one, name) {
			if h.standsIn(one, name) {
				out = append(out, name)
			}
			continue
		}
		if h.outside || !h.hasVIP(name) {
			out = append(out, name)
		}
		if h.IsService(name) {
			out = append(out, allMembers+name)
		}
	}
	return slices.Compact(out)
}

// blanks returns records without addresses for the names of a container that runs on superseded data, or has exited. If the
// names were unknown, queries would be forwarded to Docker's server, which still knows that container. Containers find the
// names of an exited one in the table idle, beside the addresses that are kept for them.
func (h horizon) blanks(one *cnm.Named) []resolver.Record {
	names := cnm.SupersededNames(one)
	if h.outside {
		names = append(names, cnm.NamesWithheldFor(one, cnm.BackendExited)...)
	}
	return blankNames(h.network, names)
}

// standsIn reports whether a name resolves to a backend that is not ready. That is so if the backend asks for DNS round robin, and
// no backend is ready. Otherwise nginx, which exits if a name does not resolve, could not start before the backends are healthy.
func (h horizon) standsIn(one *cnm.Named, name string) bool {
	return name == one.DNSRRFor && one.Withheld[name] != cnm.BackendExited && h.best(name) == cnm.Unranked && !h.hasVIP(name)
}

// hasVIP reports whether a name, in any spelling, resolves to the VIP of a service. A container's address must not be added to it.
func (h horizon) hasVIP(name string) bool {
	for _, spelling := range []string{name, strings.TrimSuffix(strings.ToLower(name), "."+strings.ToLower(h.network))} {
		for service := range h.ServicesCalled(spelling) {
			if !h.ResolvesToBackends(service) {
				return true
			}
		}
	}
	return false
}

// ports returns the SRV records for a service's named ports. A record normally points to the service's name. It points to
// the backends instead with DNS round robin, or if the client cannot reach the VIP.
func (h horizon) ports(service *cnm.Named) (out []resolver.Service) {
	if !service.Service || len(service.ServicePorts) == 0 {
		return nil
	}
	targets := service.Names[:1]
	if h.ResolvesToBackends(service) || h.outside {
		targets = nil
		chosen, _ := cnm.Best(h.Backends(*service), func(b cnm.Backend) cnm.Rank { return cnm.RankOf(b, false) })
		for _, backend := range chosen {
			targets = append(targets, backend.Names[0])
		}
	}
	for _, p := range service.ServicePorts {
		for _, name := range service.Names {
			record := resolver.Service{Name: name, Port: p.Name, Proto: netstate.Protocol(p.Protocol).String(), Number: p.Port.Port, Targets: targets}
			out = append(out, record)
			record.Name += "." + h.network
			out = append(out, record)
		}
	}
	return out
}

// namesFor returns the records that give each name both as NAME and as NAME.NETWORK. A reverse lookup returns the first.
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
