package dns

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// This file derives the DNS records of the names that outlast their containers; see [cnm.Reservation] and [cnm.KeptName].

// idleZone returns the records of those of the IDs that are exited containers, or services without backends which a
// reservation keeps.
func idleZone(d cnm.Directory, network string, ids []string) (out resolver.Zone) {
	awaitsDNSRR := func(r cnm.Reservation) bool { return r.DNSRR }

	for _, id := range ids {
		switch one := d.Get(id); {
		case one == nil:
		case !one.Service:
			out.Records = append(out.Records, blankNames(network, cnm.NamesWithheldFor(one, cnm.BackendExited))...)
		case cnm.IsIdle(d, one) && !slices.ContainsFunc(one.Reservations, awaitsDNSRR):
			out.Records = append(out.Records, namesFor(network, one.Names, one.Addresses)...)
			out.Records = append(out.Records, forwardNames(network, cnm.LinksOfService(one), one.Addresses)...)
		}
	}
	return out
}

// keptZone returns the records of a network's kept names. The network may be nil.
func keptZone(d cnm.Directory, n *cnm.Network) (out resolver.Zone) {
	for _, entry := range cmp.Or(n, &cnm.Network{}).KeptNames {
		var names []string
		for _, name := range entry.Names {
			names = append(names, n.NameClaims.NameFor(entry.Project, name))
		}

		out.Records = append(out.Records, blankNames(n.Name, names)...)
		if len(names) > 0 && !entry.IsTaken(d, n.NameClaims) {
			out.Records = append(out.Records, forwardNames(n.Name, names, entry.Addresses)...)
		}
	}
	return out
}

// blankNames returns records without addresses, which keep the queries for some names from being forwarded.
func blankNames(network string, names []string) (out []resolver.Record) {
	for _, name := range names {
		out = append(out, resolver.Record{Name: name}, resolver.Record{Name: name + "." + network})
	}
	return out
}

// idleNames returns the table of a layer's names that no running container has, or nil.
func (s *dnsScope) idleNames(report *dockerReport, l layer) *resolver.Names {
	if l.ours == nil || s.outside {
		return nil
	}

	t := l.ours.tables.Load()
	return resolver.WithDomain(t.idle, t.name, s.reported(report, l).Network)
}

// withoutLinks returns those names of a container or service that resolve to its own addresses. A starting container may not
// show yet that it is a backend, so none of its names that is a link does.
func (h horizon) withoutLinks(one *cnm.Named, links map[string]*cnm.Named) []string {
	isLink := func(name string) bool {
		return links[name] != nil || (one.Starting && len(slices.Collect(h.ServicesLinkedAs(name))) > 0)
	}
	own, id := one.Names[0], one.Names[len(one.Names)-1]

	names := slices.DeleteFunc(h.names(one), func(name string) bool {
		return isLink(name) || (name != own && cnm.IsFormerLink(h.Directory, one, name))
	})
	if i := slices.Index(names, id); i > 0 && isLink(own) { // a reverse lookup returns the first name
		names[0], names[i] = names[i], names[0]
	}
	return names
}

// isOutOfDate reports whether only containers that are not a service's backends have the name of one of its links.
func (h horizon) isOutOfDate(service *cnm.Named, link string) (isTaken bool) {
	for container := range h.ContainersCalled(link) {
		if isBackend, _ := service.ServedBy(*container); isBackend {
			return false
		}
		isTaken = isTaken || (!container.Starting && !cnm.IsFormerLink(h.Directory, container, link))
	}
	return isTaken
}

// links returns the records of the links of a service, or of those that a backend has. They resolve like the service's name.
func (h horizon) links(one *cnm.Named, links map[string]*cnm.Named) (out []resolver.Record) {
	if one.Service && len(h.names(one)) > 0 {
		current := slices.DeleteFunc(cnm.LinksOfService(one), func(link string) bool { return h.isOutOfDate(one, link) })
		return forwardNames(h.network, current, one.Addresses)
	}

	for alias, service := range links {
		listsBackends := h.outside || h.ResolvesToBackends(service)
		isListed := h.answers(one, service.Names[0]) || h.standsIn(one, service.Names[0])
		if listsBackends && isListed && one.Withheld[alias] != cnm.BackendSuperseded {
			out = append(out, forwardNames(h.network, []string{alias}, one.Addresses)...)
		}
	}
	return out
}

// forwardNames is like namesFor, but leaves reverse lookups to the other names of the addresses.
func forwardNames(network string, names []string, addresses []netip.Addr) []resolver.Record {
	records := namesFor(network, names, addresses)
	for i := range records {
		records[i].Reverse = false
	}
	return records
}

// followsService reports whether the alias of a Docker link is left to a reserved service on a layer's network. Compose
// links a container to one of a service's containers on its own host, which would bypass the VIP.
func (l layer) followsService(v *cnm.View, alias, target string) bool {
	if l.ours == nil {
		return false
	}
	d := cnm.DirectoryOf(v, l.ours.id)

	service := d.Service(alias)
	for linked := range d.ServicesLinkedAs(alias) {
		service = *linked
	}
	if len(service.Reservations) == 0 {
		return false
	}

	// A link to any other container still hides the service. A starting container has its name before its aliases.
	return !slices.ContainsFunc(slices.Collect(d.ContainersCalled(target)), func(container *cnm.Named) bool {
		isBackend, _ := service.ServedBy(*container)
		return !isBackend && !container.Starting
	})
}
