package dns

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// This file derives the DNS records that follow from a service's reservations; see [cnm.Reservation].

// idleZone returns the records of those of the IDs that are services without backends, which a reservation keeps.
func idleZone(d cnm.Directory, network string, ids []string) (out resolver.Zone) {
	awaitsDNSRR := func(r cnm.Reservation) bool { return r.DNSRR }

	for _, id := range ids {
		if one := d.Get(id); one != nil && cnm.IsIdle(d, one) && !slices.ContainsFunc(one.Reservations, awaitsDNSRR) {
			out.Records = append(out.Records, namesFor(network, one.Names, one.Addresses)...)
		}
	}
	return out
}

// idleNames returns the table of a layer's services without backends, or nil.
func (s *dnsScope) idleNames(report *dockerReport, l layer) *resolver.Names {
	if l.ours == nil || s.outside {
		return nil
	}

	t := l.ours.tables.Load()
	return resolver.WithDomain(t.idle, t.name, s.reported(report, l).Network)
}

// links returns the records of a backend's link aliases, which resolve like the name of its service.
func (h horizon) links(one *cnm.Named, links map[string]*cnm.Named) (out []resolver.Record) {
	for alias, service := range links {
		switch {
		case one.Withheld[alias] == cnm.BackendSuperseded:
		case !h.outside && !h.ResolvesToBackends(service):
			out = append(out, forwardNames(h.network, []string{alias}, service)...)
		case h.answers(one, service.Names[0]) || h.standsIn(one, service.Names[0]):
			out = append(out, forwardNames(h.network, []string{alias}, one)...)
		}
	}
	return out
}

// forwardNames is like namesFor, but leaves reverse lookups to the other names of the addresses.
func forwardNames(network string, names []string, to *cnm.Named) []resolver.Record {
	records := namesFor(network, names, to.Addresses)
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
	for container := range d.ContainersCalled(alias) {
		if linked := cnm.LinksOf(d, container)[alias]; linked != nil {
			service = *linked
			break
		}
	}
	if len(service.Reservations) == 0 {
		return false
	}

	// A link to any other container still hides the service.
	for container := range d.ContainersCalled(target) {
		if isBackend, _ := service.ServedBy(*container); !isBackend {
			return false
		}
	}
	return true
}
