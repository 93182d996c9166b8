package dns

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
)

// alias is a sandbox's private name for an endpoint. network is the index of that endpoint's network in
// dnsScope.networks.
type alias struct {
	alias, name string
	network     int
}

// dnsScope holds the networks whose names a sandbox can resolve, and its link aliases.
type dnsScope struct {
	networks []*networkNames
	// endpoints holds the sandbox's endpoint on each of the networks.
	endpoints []*cnm.Endpoint
	aliases   []alias
	// project is the container's Compose project, or empty.
	project string
	// outside is true if the DNS client cannot reach service VIPs. Service names then resolve to the backends'
	// addresses.
	outside bool
	// namespace is the path of a Docker container's network namespace, and mode says which server gets its queries. If
	// they cannot reach Docker's server, ours also resolves the names that Docker's would.
	namespace string
	mode      netstate.RedirectMode
	// isVisible, if not nil, says which addresses a container with an allow-list may learn.
	isVisible func(netip.Addr) bool
	// view is cached. It was built from report, and from the networks when their versions had this sum.
	view    *resolver.View
	version uint64
	report  *dockerReport
	// expires is when view must be built again in any case; zero means never.
	expires time.Time
}

// currentView returns the names that the sandbox can currently resolve. If nothing has changed, it costs one load
// per network.
func (b *sandboxDNS) currentView() *resolver.View {
	s := b.surroundings.Load()
	if s == nil {
		return nil
	}
	report, version := b.f.docker.Load(), uint64(0)
	for _, n := range s.networks {
		version += n.version.Load()
	}
	isExpired := !s.expires.IsZero() && time.Now().After(s.expires)
	hasLatestReport := s.namespace == "" || s.report == report
	if s.view != nil && !isExpired && hasLatestReport && s.version == version {
		return s.view
	}
	fresh := *s
	fresh.version, fresh.report = version, report
	fresh.expires = bindingEnds(b.f.Core.View().Sandbox(b.id))
	fresh.view = b.f.viewOf(s, report, s.mode == netstate.RedirectAhead)
	// Ignore a failed swap: another query has already refreshed the cache, or the sandbox has joined another network.
	b.surroundings.CompareAndSwap(s, &fresh)
	return fresh.view
}

// viewOf builds the view of a scope. For delegate, see [Feature.namesIn].
func (f *Feature) viewOf(s *dnsScope, report *dockerReport, delegate bool) *resolver.View {
	projects := f.projectNamesOf(s, report)
	names := append(f.dockerLinks(s, report, delegate), projects.undecidedTable(), projects.ownTable())
	for _, l := range s.layers(report) {
		names = append(names, f.namesIn(s, l, report, delegate)...)
	}
	for _, l := range s.layers(report) {
		if idle := s.idleNames(report, l); idle != nil {
			names = append(names, idle.Final(false))
		}
	}
	names = append(names, projects.blankTable())
	if len(s.aliases) == 0 {
		return resolver.NewView(nil, names...).Only(s.isVisible)
	}
	var own []resolver.Record
	found := make(map[string]bool)
	for _, a := range s.aliases {
		if addresses, known := resolver.NewView(nil, f.current(s.networks[a.network], s.outside)).Lookup(a.name); known && !found[a.alias] {
			found[a.alias] = true
			own = append(own, resolver.Record{Name: a.alias, Addrs: addresses})
		}
	}
	return resolver.NewView(resolver.NewNames(own, nil, nil), names...).Only(s.isVisible)
}

// updateScope updates the networks and aliases that the sandbox can resolve, from its endpoints in v.
func (b *sandboxDNS) updateScope(v *cnm.View) {
	sb := v.Sandbox(b.id)
	scope := &dnsScope{mode: redirectMode(v, b.id)}
	if sb != nil {
		scope.project = cnm.ProjectOf(sb.Runtime.Labels)
	}
	if sb != nil && sb.AllowList != nil {
		scope.isVisible = func(address netip.Addr) bool { return b.f.Flows.Egress.Reveals(b.id, address) }
	}
	if isDockerSandbox(sb) {
		scope.namespace = sb.NamespacePath()
	}

	// If our DNS server forwards unknown names to Docker's DNS server, let Docker's server resolve the names in
	// Docker's single-host networks.
	forwardsToDocker := scope.mode == netstate.RedirectAhead

	// Omit the ingress network. Unrelated services share that network, and only their published ports are reachable on it.
	scope.endpoints = slices.DeleteFunc(core.Listed(v, b.id), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		leftToDocker := forwardsToDocker && (ep.DisableResolution || ep.Labels[cnm.LabelLocalNames] != "")
		return (n != nil && n.Ingress) || leftToDocker
	})

	for i, ep := range scope.endpoints {
		n := b.f.network(ep.NetworkID)
		scope.networks = append(scope.networks, n)
		if !b.f.Silent { // a silent engine runs no DNS servers
			b.f.current(n, scope.outside) // build the names before the first query
		}
		for aliasName, name := range ep.Aliases {
			scope.aliases = append(scope.aliases, alias{aliasName, name, i})
		}
	}
	b.surroundings.Store(scope)
}

// Resolution describes how a DNS name resolves in a sandbox.
type Resolution struct {
	// Known is true if the query is answered locally, because it is for a container's name or for an address in one of
	// the sandbox's networks.
	Known bool
	// Addresses is the answer to a forward lookup. Name is the answer to a reverse lookup.
	Addresses []netip.Addr
	Name      string
	// Networks lists, by name, those of the sandbox's networks in which the queried name resolves.
	Networks []string
	// Project is the container's own Compose project, if only that answers although others use the name too.
	Project string
	// Servers lists the upstream DNS servers for names that are not answered locally, in the order they are tried.
	Servers []netip.AddrPort
	// Serving is true if the sandbox has an embedded DNS server. Otherwise the container queries the servers in its
	// resolv.conf directly.
	Serving bool
}

// Resolve reports how a DNS query from the sandbox would be answered; for an IP address, the reverse lookup. It does
// not contact upstream servers.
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
	s, report := b.surroundings.Load(), f.docker.Load()
	if s == nil {
		return out
	}
	view := f.viewOf(s, report, false)
	if address, err := netip.ParseAddr(name); err == nil {
		out.Name, out.Known = view.LookupAddr(address)
		return out
	}
	if out.Addresses, out.Known = view.Lookup(name); !out.Known {
		return out
	}
	found := f.having(s, report, name)
	if _, isOwn := f.projectNamesOf(s, report).findOwnAnswer(name); isOwn && (len(found) == 0 || !found[0].isLink) {
		out.Project = s.project
	}
	for _, l := range found {
		network := l.docker
		if l.ours != nil {
			if rec := f.Core.View().Network(l.ours.id); rec != nil {
				network = rec.Name
			}
		}
		if network != "" && !slices.Contains(out.Networks, network) {
			out.Networks = append(out.Networks, network)
		}
	}
	return out
}

// Sees returns the names that a sandbox's DNS server can resolve, or nil if there is no such sandbox.
func (f *Feature) Sees(sandboxID string) *resolver.View {
	if b := f.known(sandboxID); b != nil {
		return b.currentView()
	}
	return nil
}
