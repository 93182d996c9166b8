package cnm

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/internal/util/immutable"
)

// Directory indexes the connected endpoints and the services of one network, on all hosts. DNS, VIPs and published ports
// all read it. It is immutable, and its versions share memory: a reader keeps the last version that it has applied, and
// gets the changes from [Directory.Since]. The zero Directory is empty.
type Directory struct {
	// all and services are keyed by endpoint ID.
	all, services namedSet
	// containersCalled and servicesCalled are keyed by lower-case name, and include the names in Named.Withheld.
	containersCalled, servicesCalled nameIndex
	at                               immutable.Map[netip.Addr, namedSet]
	// askingForDNSRR holds the backends that have Named.DNSRRFor, keyed by that name.
	askingForDNSRR nameIndex
	// linking holds the services whose reservations have links, keyed by the link's alias.
	linking nameIndex
	holds   Holds
}

type (
	namedSet  = immutable.Map[string, *Named]
	nameIndex = immutable.Map[string, namedSet]
)

// Get returns the container or service with an endpoint ID, or nil.
func (d Directory) Get(id string) *Named { return d.all.Get(id) }

// Services iterates over the services.
func (d Directory) Services() iter.Seq[*Named] { return d.services.Values() }

// HasServices reports whether the network has a service.
func (d Directory) HasServices() bool { return d.services.Len() > 0 }

// At iterates over the containers and services that have an address. There are two while it moves between them.
func (d Directory) At(address netip.Addr) iter.Seq[*Named] { return d.at.Get(address).Values() }

// ContainersCalled iterates over the containers that have a name in any letter case, even if it is withheld from them.
func (d Directory) ContainersCalled(name string) iter.Seq[*Named] {
	return d.containersCalled.Get(strings.ToLower(name)).Values()
}

// ServicesCalled iterates over the services that have a name or alias in any letter case.
func (d Directory) ServicesCalled(name string) iter.Seq[*Named] {
	return d.servicesCalled.Get(strings.ToLower(name)).Values()
}

// ServicesLinkedAs iterates over the services whose reservations have a link with exactly this alias.
func (d Directory) ServicesLinkedAs(alias string) iter.Seq[*Named] {
	return d.linking.Get(alias).Values()
}

// IsService reports whether a service has exactly this name or alias.
func (d Directory) IsService(name string) bool { return anyCalled(d.ServicesCalled(name), name) }

// HasBackends reports whether a container has exactly this name, even if it is withheld from it.
func (d Directory) HasBackends(name string) bool { return anyCalled(d.ContainersCalled(name), name) }

// ResolvesToBackends reports whether a service's names resolve to its backends instead of a VIP. That is so if it was
// created without a VIP, or if one of its backends asks for it.
func (d Directory) ResolvesToBackends(service *Named) bool {
	isAskedFor := func(name string) bool { return d.askingForDNSRR.Get(name).Len() > 0 }
	return service.RoundRobin || slices.ContainsFunc(service.Names, isAskedFor)
}

func anyCalled(candidates iter.Seq[*Named], name string) bool {
	for one := range candidates {
		if _, withheld := one.Withheld[name]; withheld || slices.Contains(one.Names, name) {
			return true
		}
	}
	return false
}

// Service is like [Names.Service].
func (d Directory) Service(name string) Named {
	var candidates Names
	for one := range d.ServicesCalled(name) {
		candidates = append(candidates, *one)
	}
	slices.SortFunc(candidates, compareNamed)
	return candidates.Service(name)
}

// Backends returns the backends of a service, ready or not, sorted by name.
func (d Directory) Backends(service Named) []Backend {
	var candidates Names
	seen := make(map[*Named]bool)
	for _, name := range service.Names {
		for one := range d.ContainersCalled(name) {
			if !seen[one] {
				seen[one], candidates = true, append(candidates, *one)
			}
		}
	}
	return candidates.Backends(service)
}

// Since iterates over the containers and services that differ from an earlier version.
func (d Directory) Since(earlier Directory) iter.Seq[Pair[Named]] {
	return func(yield func(Pair[Named]) bool) {
		for _, p := range immutable.Diff(earlier.all, d.all) {
			if (p.Was == nil || p.Is == nil || !p.Was.Equal(*p.Is)) && !yield(Pair[Named](p)) {
				return
			}
		}
	}
}

// with returns a version in which the given endpoint IDs have new entries. A nil entry is a deletion.
func (d Directory) with(changes map[string]*Named) Directory {
	for id, is := range changes {
		if was := d.all.Get(id); was == nil || is == nil || !was.Equal(*is) {
			d.set(id, is)
		}
	}
	return d
}

// set replaces an entry in all indexes.
func (d *Directory) set(id string, is *Named) {
	if was := d.all.Get(id); was != nil {
		d.index(was, func(set namedSet) namedSet { return set.Without(id) })
	}
	if is != nil {
		d.index(is, func(set namedSet) namedSet { return set.With(id, is) })
	}
}

// index edits each set that an entry belongs in.
func (d *Directory) index(one *Named, edit func(namedSet) namedSet) {
	called := &d.containersCalled
	d.all = edit(d.all)
	if one.Service {
		d.services, called = edit(d.services), &d.servicesCalled
	}
	for _, name := range one.AllNames() {
		*called = editSet(*called, strings.ToLower(name), edit)
	}
	for _, address := range one.Addresses {
		d.at = editSet(d.at, address, edit)
	}
	for _, alias := range LinksOfService(one) {
		d.linking = editSet(d.linking, alias, edit)
	}
	if one.DNSRRFor != "" {
		d.askingForDNSRR = editSet(d.askingForDNSRR, one.DNSRRFor, edit)
	}
}

func editSet[K comparable](index immutable.Map[K, namedSet], key K, edit func(namedSet) namedSet) immutable.Map[K, namedSet] {
	if set := edit(index.Get(key)); set.Len() > 0 {
		return index.With(key, set)
	}
	return index.Without(key)
}

// directoryCache keeps a network's Directory up to date. It is created at first use, so that a process that needs no names
// does not pay for them.
type directoryCache struct {
	// stale has the IDs of the local endpoints that have changed since the last update. Records.mu guards it.
	stale map[string]bool

	mu sync.Mutex // guards what follows; taken before Records.mu
	Directory
	// elsewhere is the record of the other hosts' endpoints that the Directory includes.
	elsewhere *RemoteEndpoints
}

// DirectoryOf returns the current Directory of a network. It ignores the view's uncommitted changes. The cost is
// proportional to what has changed since the last call.
func DirectoryOf(v *View, networkID string) Directory {
	r := v.records
	cache := r.directoryCache(networkID)
	cache.mu.Lock()
	defer cache.mu.Unlock()
	r.mu.Lock()
	ids, is := cache.stale, r.elsewhere[networkID]
	cache.stale = make(map[string]bool)
	r.mu.Unlock()
	for id := range changedElsewhere(Pair[RemoteEndpoints]{cache.elsewhere, is}) {
		ids[id] = true
	}
	changes, committed := make(map[string]*Named, len(ids)), r.View()
	for id := range ids {
		changes[id] = named(committed, networkID, id, is)
	}
	cache.Directory, cache.elsewhere = cache.with(changes), is
	cache.holds = is.holds()
	return cache.Directory
}

func (r *Records) directoryCache(networkID string) *directoryCache {
	r.mu.Lock()
	defer r.mu.Unlock()
	cache := r.directories[networkID]
	if cache != nil {
		return cache
	}
	cache = &directoryCache{stale: make(map[string]bool)}
	for _, ep := range r.of[networkID] {
		cache.stale[ep.ID] = true
	}
	if r.networks[networkID] != nil || r.elsewhere[networkID] != nil { // nothing would delete the cache of an unknown network
		r.directories[networkID] = cache
	}
	return cache
}

// changedElsewhere iterates over the IDs of the remote endpoints that have changed, whose host has gone down or come up,
// or which a changed supersession or name claim may select.
func changedElsewhere(p Pair[RemoteEndpoints]) iter.Seq[string] {
	return func(yield func(string) bool) {
		for id := range ChangedRemotes(p) {
			if !yield(id) {
				return
			}
		}
		if p.Was == nil || p.Is == nil || !HostsChanged(p) {
			return
		}
		changesAll := changesNaming(p)
		for id, r := range p.Is.Endpoints.All() {
			hostChanged := p.Was.Down[r.Node] != p.Is.Down[r.Node] || p.Was.Lost[r.Node] != p.Is.Lost[r.Node]
			if (changesAll || hostChanged) && !yield(id) {
				return
			}
		}
	}
}

// named returns the entry for an endpoint ID, or nil if that is neither a service nor connected.
func named(v *View, networkID, id string, remote *RemoteEndpoints) *Named {
	ep := v.Endpoint(id)
	if ep != nil && ep.NetworkID == networkID {
		if one, is := NamesOf(v, ep); is {
			return &one
		}
	}
	r := remote.endpoints().Get(id)
	if r == nil || len(r.Names) == 0 || (r.Service && ep != nil) { // the last is a service that is moving to this host
		return nil
	}
	one := &Named{
		ID: id, Host: r.Node, Names: r.Names, Addresses: r.Addresses, Service: r.Service, ServiceOptions: r.ServiceOptions, Withheld: r.Withheld, Ended: r.Ended,
		Down: !r.Service && remote.Down[r.Node], Lost: !r.Service && remote.Lost[r.Node], Listing: r.Listing, NotListening: r.NotListening,
		Implied: r.Implied, Reservations: r.Reservations, Starting: r.Labels[LabelRuntimeLabels] == LabelsPending,
	}
	if member := ProjectMemberOf(r.Labels, remote.NetworkName); !r.Service && member.Project != "" {
		var publishedService string
		if r.Publishes() {
			publishedService = r.MemberOf
		}
		one.Project = member.Project
		one.applyClaims(member, remote.NameClaims, publishedService)
	}
	if r.DNSRR && slices.Contains(one.AllNames(), r.MemberOf) {
		one.DNSRRFor = r.MemberOf
	}
	if !r.Service && isSuperseded(remote.Superseded, r.Node, r.Labels) {
		one.supersede()
	}
	return one
}

// markStale notes the local endpoints whose entries a change may have altered. The caller holds mu, and has applied the change.
func (r *Records) markStale(c *Change) {
	mark := func(ep *Endpoint) {
		if ep != nil && r.directories[ep.NetworkID] != nil {
			r.directories[ep.NetworkID].stale[ep.ID] = true
		}
	}
	for _, p := range c.Endpoints {
		mark(p.one())
	}
	for _, p := range c.Sandboxes {
		for _, ep := range r.in[p.one().ID] {
			mark(ep)
		}
	}
	for _, p := range c.Health {
		mark(r.endpoints[p.one().EndpointID])
	}
	for _, ep := range c.backends {
		mark(ep)
	}
	for _, id := range append(c.NetworkIDs(), c.Learned()...) {
		if r.networks[id] == nil && r.elsewhere[id] == nil {
			delete(r.directories, id)
		}
	}
}
