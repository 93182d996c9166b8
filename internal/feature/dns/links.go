package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// Docker looks a name up among a container's link aliases, on all its networks, before any other name. A link stands for
// its target's name on the link's network. It hides the other owners of the alias there, also while the target is stopped.

// reported returns what Docker has reported about the container's endpoint on a layer's network; zero if nothing.
func (s *dnsScope) reported(report *dockerReport, l layer) cnm.DockerEndpoint {
	own := slices.Index(s.networks, l.ours)
	for _, ep := range report.order[s.namespace] {
		if ep.Network == l.docker || (own >= 0 && s.endpoints[own].Name == ep.ID) {
			return ep
		}
	}
	return cnm.DockerEndpoint{}
}

// link returns the name that a name stands for on a layer's network, and whether it is the alias of a link.
func (s *dnsScope) link(report *dockerReport, l layer, name string) (target string, linked bool) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	for _, a := range s.aliases {
		if s.networks[a.network] == l.ours && strings.EqualFold(a.alias, name) {
			return a.name, true
		}
	}
	ep := s.reported(report, l)
	for _, alias := range []string{name, strings.TrimSuffix(name, "."+strings.ToLower(ep.Network))} {
		if target, linked := ep.Links[alias]; linked {
			return target, true
		}
	}
	return name, false
}

// match is a network on which a name resolves.
type match struct {
	layer
	addresses []netip.Addr
}

// having returns those of a scope's networks in which a name resolves, in the order in which they are searched.
func (f *Feature) having(s *dnsScope, report *dockerReport, name string) []match {
	var links, others []match
	for _, l := range s.layers(report) {
		target, linked := s.link(report, l, name)
		switch addresses, known := resolver.NewView(nil, f.namesIn(s, l, report, false)...).Lookup(target); {
		case known && linked:
			links = append(links, match{l, addresses})
		case known:
			others = append(others, match{l, addresses})
		}
	}
	return append(links, others...)
}

// dockerLinks returns the tables that decide a Docker container's link aliases. For delegate, see [Feature.namesIn].
func (f *Feature) dockerLinks(s *dnsScope, report *dockerReport, delegate bool) []*resolver.Names {
	var answered, forwarded []resolver.Record
	for _, ep := range report.order[s.namespace] {
		for alias := range ep.Links {
			for _, name := range []string{alias, alias + "." + ep.Network} {
				if found := f.having(s, report, name); len(found) == 0 || (delegate && found[0].ours == nil) {
					forwarded = append(forwarded, resolver.Record{Name: name})
				} else {
					answered = append(answered, resolver.Record{Name: name, Addrs: found[0].addresses})
				}
			}
		}
	}
	if len(answered)+len(forwarded) == 0 {
		return nil
	}
	return []*resolver.Names{resolver.NewNames(answered, nil, nil).Final(false), resolver.NewNames(forwarded, nil, nil).Final(true)}
}
