package placement

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file warns of data that the containers of one host shared, and that each of several hosts has for itself.

// checkPerHostCopies checks a writable mount of a service, if the services that mount its source are on several hosts.
func (p *planner) checkPerHostCopies(service string, v types.ServiceVolumeConfig) {
	hosts := p.hostsOfServices(sharesSource(v))
	if !p.holdsHostLocalData(v) || p.Here[v.Source] == File || len(hosts) < 2 {
		return
	}

	d := p.dataLocationOf(v)
	inUse := slices.ContainsFunc(p.listedHosts(), func(h *Facts) bool { return p.usesData(h, d) })
	users := filter(p.Services, func(name string) bool { return sharesSource(v)(p.services[name]) })
	getsCopy := func(h *Facts) bool {
		returns := !inUse && p.hasVolume(h, v) // as after down
		return len(p.ServicesOn(h.Name, users)) > 0 && !p.usesData(h, d) && !returns
	}

	if p.Terminal && inUse && slices.ContainsFunc(p.reachableHostsOf(service), getsCopy) {
		p.ask("Service %q writes to %s, which is in use. Each of %s will have its own, and none sees what the others write. Go on?",
			service, d.describe(p.Here), joinWithCommas(hosts))
	}

	isFirst := slices.ContainsFunc(p.listedHosts(), getsCopy)
	if unfilled := p.hostsWithoutWriter(service, v, isFirst); len(unfilled) > 0 {
		p.warn("service %q fills %s only on %s, so the containers on %s do not see its files; "+
			"if it may run on each host, add %[1]s to their lines in %[5]s",
			service, d.describe(p.Here), joinWithCommas(p.hostsByService[service]), joinWithCommas(unfilled), FileName)
	} else if isFirst {
		p.warn("service %q writes to %s, and each of %s has its own", service, d.describe(p.Here), joinWithCommas(hosts))
	}
}

// hostsWithoutWriter returns the hosts whose containers mount a writer's data, but cannot write it. Readers often lack
// ":ro", so when a host first gets a job's data, every host without that job counts.
func (p *planner) hostsWithoutWriter(writer string, v types.ServiceVolumeConfig, isFirst bool) []string {
	filled := p.hostsOfServices(func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return other.Source == v.Source && !other.ReadOnly
		})
	})
	if isFirst && p.IsJob(writer) {
		filled = p.hostsByService[writer]
	}

	return filter(p.hostsOfServices(sharesSource(v)), func(host string) bool { return !slices.Contains(filled, host) })
}

// usesData reports whether one of the project's containers on a host mounts a volume or path.
func (p *planner) usesData(h *Facts, d dataLocation) bool {
	matches := func(m Mount) bool {
		return (d.volume != "" && m.Name == d.volume) || (d.path != "" && m.Source == d.path)
	}
	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		return container.Service(p.project.Name) != "" && slices.ContainsFunc(container.Mounts, matches)
	})
}
