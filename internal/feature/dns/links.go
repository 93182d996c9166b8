package dns

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// This file resolves the aliases of Docker links (--link). Docker checks a container's link aliases, on all its networks,
// before any other name. An alias resolves to its target's name on the link's network. It hides other containers that have
// the same name on that network, even while the target is stopped.

// reported returns Docker's report on the container's endpoint on a layer's network, or the zero value if there is none.
func (s *dnsScope) reported(report *dockerReport, l layer) cnm.DockerEndpoint {
	own := slices.Index(s.networks, l.ours)
	for _, ep := range report.order[s.namespace] {
		if ep.Network == l.docker || (own >= 0 && s.endpoints[own].Name == ep.ID) {
			return ep
		}
	}
	return cnm.DockerEndpoint{}
}

// link returns the name to look up for a query on a layer's network: a link's target if the name is a link alias, and
// otherwise the name itself. The second result is true for a link alias.
func (s *dnsScope) link(v *cnm.View, report *dockerReport, l layer, name string) (target string, linked bool) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	for _, a := range s.aliases {
		if s.networks[a.network] == l.ours && strings.EqualFold(a.alias, name) {
			return a.name, true
		}
	}
	ep := s.reported(report, l)
	for _, alias := range []string{name, strings.TrimSuffix(name, "."+strings.ToLower(ep.Network))} {
		if target, linked := ep.Links[alias]; linked {
			if l.followsService(v, alias, target) {
				target = alias
			}
			return target, true
		}
	}
	return name, false
}

// match is a network on which a name resolves.
type match struct {
	layer
	addresses []netip.Addr
	// isLink is true if the name is the alias of a link.
	isLink bool
}

// having returns those of a scope's networks in which a name resolves, in the order in which they are searched.
func (f *Feature) having(s *dnsScope, report *dockerReport, name string) []match {
	var links, others, idle []match
	for _, l := range s.layers(report) {
		target, linked := s.link(f.Core.View(), report, l, name)
		switch addresses, known := resolver.NewView(nil, f.namesIn(s, l, report, false)...).Lookup(target); {
		case known && linked:
			links = append(links, match{layer: l, addresses: addresses, isLink: true})
		case known:
			others = append(others, match{layer: l, addresses: addresses})
		default:
			if addresses, known := resolver.NewView(nil, s.idleNames(report, l)).Lookup(target); known {
				idle = append(idle, match{layer: l, addresses: addresses})
			}
		}
	}
	if own, isOwn := f.projectNamesOf(s, report).findOwnAnswer(name); isOwn {
		return append(links, own.networks...)
	}
	return slices.Concat(links, others, idle)
}

// dockerLinks returns the name tables that answer queries for a Docker container's link aliases. For delegate, see
// [Feature.namesIn].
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
