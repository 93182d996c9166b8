package placement

import (
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// This file warns of data that the containers of one host shared, and that each of several hosts has for itself.

// checkPerHostCopies warns if a service writes to a volume or directory that is mounted on several hosts, because each
// host then has a separate copy. It asks for consent before it splits data that is in use.
func (p *dataPlanner) checkPerHostCopies(service string, v types.ServiceVolumeConfig) {
	if !p.isSeparateOnEachHost(v) {
		return
	}

	hosts := p.hostsOfServices(p.sharesSource(v))
	data := p.dataLocationOf(v)
	inUse := slices.ContainsFunc(p.listedHosts(), func(h *Facts) bool { return p.usesData(h, data) })
	users := filter(p.Services, func(name string) bool { return p.sharesSource(v)(p.services[name]) })
	getsNewCopy := func(h *Facts) bool {
		needsData := len(p.ServicesOn(h.Name, users)) > 0
		reusesOldVolume := !inUse && p.hasVolume(h, v) // as after down
		return needsData && !p.usesData(h, data) && !reusesOldVolume
	}

	// A script cannot answer, and an unanswered question would fail it, so it gets only the warning below.
	if p.Terminal && inUse && slices.ContainsFunc(p.reachableHostsOf(service), getsNewCopy) {
		p.ask("Service %q writes to %s, which is in use. Each of %s will have its own, "+
			"and none sees what the others write. Go on?",
			service, data.describe(p.localPaths), joinWithCommas(hosts))
	}

	createsCopy := slices.ContainsFunc(p.listedHosts(), getsNewCopy)
	if warning := p.describePerHostCopies(service, v, createsCopy); warning != "" {
		p.warn("%s", warning)
	}
}

// isSeparateOnEachHost reports whether v is a writable volume or directory of which several hosts have their own copy.
func (p *dataPlanner) isSeparateOnEachHost(v types.ServiceVolumeConfig) bool {
	isLocalDataDirectory := p.holdsHostLocalData(v) && p.localPaths[v.Source] != File
	return isLocalDataDirectory && len(p.hostsOfServices(p.sharesSource(v))) > 1
}

// describePerHostCopies returns the warning for a mount that isSeparateOnEachHost, or "" if it deserves
// none. createsCopy is true if some host gets its first copy.
func (p *dataPlanner) describePerHostCopies(service string, v types.ServiceVolumeConfig, createsCopy bool) string {
	data := p.dataLocationOf(v).describe(p.localPaths)

	if readerHosts := p.hostsWithoutWriter(service, v, createsCopy); len(readerHosts) > 0 {
		return fmt.Sprintf("service %q fills %s only on %s, so the containers on %s do not see its files; "+
			"if it may run on each host, add %[1]s to their lines in %[5]s",
			service, data, joinWithCommas(p.hostsByService[service]), joinWithCommas(readerHosts), FileName)
	}
	if !createsCopy || p.hasServiceOption(service, optNamed) { // a named replica is meant to have its own
		return ""
	}

	hosts := p.hostsOfServices(p.sharesSource(v))
	return fmt.Sprintf("service %q writes to %s, and each of %s has its own", service, data, joinWithCommas(hosts))
}

// hostsWithoutWriter returns the hosts on which services mount the source of v, but none writes to it. writer is the
// service that has the mount v. createsCopy is true if the command gives some host its first copy of the data.
func (p *dataPlanner) hostsWithoutWriter(writer string, v types.ServiceVolumeConfig, createsCopy bool) []string {
	writerHosts := p.hostsOfServices(func(s types.ServiceConfig) bool {
		return slices.ContainsFunc(s.Volumes, func(other types.ServiceVolumeConfig) bool {
			return p.dataLocationOf(other) == p.dataLocationOf(v) && !other.ReadOnly
		})
	})
	// Services that only read a job's output often lack ":ro", so assume that only the job writes.
	if createsCopy && p.IsJob(writer) {
		writerHosts = p.hostsByService[writer]
	}

	return filter(p.hostsOfServices(p.sharesSource(v)), func(host string) bool {
		return !slices.Contains(writerHosts, host)
	})
}

// usesData reports whether one of the project's containers on a host mounts a volume or path.
func (p *Placement) usesData(h *Facts, d dataLocation) bool {
	matches := func(m Mount) bool {
		return (d.volume != "" && m.Name == d.volume) || (d.path != "" && m.Source == d.path)
	}
	return slices.ContainsFunc(h.Containers, func(container Container) bool {
		return container.Service(p.project.Name) != "" && slices.ContainsFunc(container.Mounts, matches)
	})
}
